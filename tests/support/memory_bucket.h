// A bucket in memory. Several threads may read it, but only while none writes.
#pragma once

#include <map>

#include "ports/bucket.h"

namespace armazem::test {

class MemoryBucket final : public Bucket {
 public:
  Result<bool> create(std::uint64_t number, std::string_view bytes) override {
    return objects.emplace(number, bytes).second;
  }
  Result<std::optional<std::string>> read(std::uint64_t number, std::size_t bytes_max) override {
    const auto found = objects.find(number);
    return found == objects.end() ? std::nullopt : std::optional(found->second.substr(0, bytes_max));
  }
  Result<std::optional<std::uint64_t>> first_after(std::uint64_t number) override {
    const auto found = objects.upper_bound(number);
    return found == objects.end() ? std::nullopt : std::optional(found->first);
  }
  Result<void> remove(std::uint64_t number) override {
    objects.erase(number);
    return {};
  }

  std::map<std::uint64_t, std::string> objects;
};

}  // namespace armazem::test
