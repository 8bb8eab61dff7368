// A bucket in memory. Several threads may read it, but only while none writes.
#pragma once

#include <map>

#include "ports/bucket.h"

namespace armazem::test {

class MemoryBucket : public Bucket {
 public:
  Result<bool> create(std::uint64_t number, std::string_view bytes) override {
    return objects.emplace(number, bytes).second;
  }
  Result<void> replace(std::uint64_t number, std::string_view bytes) override {
    if (forbids_overwriting) return fail(ErrorCode::unavailable, "access denied");
    objects[number] = bytes;
    return {};
  }
  Result<std::optional<std::string>> read(std::uint64_t number, std::size_t bytes_max) override {
    const auto found = objects.find(number);
    return found == objects.end() ? std::nullopt : std::optional(found->second.substr(0, bytes_max));
  }
  Result<std::vector<Listed>> list(std::uint64_t after, std::size_t count_max) override {
    std::vector<Listed> page;
    for (auto at = objects.upper_bound(after); at != objects.end() && page.size() < count_max; ++at) {
      page.push_back({at->first, at->second.size()});
    }
    return page;
  }
  Result<void> remove(std::uint64_t number) override {
    objects.erase(number);
    return {};
  }
  Result<std::string> read_note(std::string_view name) override {
    const auto found = notes.find(name);
    return found == notes.end() ? "" : found->second;
  }
  Result<bool> write_note(std::string_view name, std::string_view text) override {
    if (!forbids_overwriting) notes[std::string(name)] = text;
    return !forbids_overwriting;
  }
  Result<bool> create_note(std::string_view name, std::string_view text) override {
    return notes.emplace(name, text).second;
  }
  Result<std::string> first_note(std::string_view prefix) override {
    const auto found = notes.lower_bound(prefix);
    return found != notes.end() && found->first.starts_with(prefix) ? found->first.substr(prefix.size()) : "";
  }

  bool forbids_overwriting = false;
  std::map<std::uint64_t, std::string> objects;
  std::map<std::string, std::string, std::less<>> notes;
};

}  // namespace armazem::test
