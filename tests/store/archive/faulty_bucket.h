// A bucket in memory with the faults of real storage, for the simulation of the archive.
#pragma once

#include <functional>
#include <iterator>
#include <set>

#include "support/memory_bucket.h"

namespace armazem::test {

class FaultyBucket final : public Bucket {
 public:
  Result<bool> create(std::uint64_t number, std::string_view bytes) override {
    return attempt([&]() -> Result<bool> {
      if (mounted().objects.size() >= quota) return fail(ErrorCode::unavailable, "quota exceeded");
      if (std::exchange(drops_next_upload, false)) return true;
      if (!tears || !fails()) return mounted().create(number, bytes);
      mounted().objects.emplace(number, bytes.substr(0, number % 2 == 0 ? bytes.size() / 2 : bytes.size() - 1));
      return fail(ErrorCode::unavailable, "torn upload");
    });
  }
  Result<void> replace(std::uint64_t number, std::string_view bytes) override {
    return attempt([&] { return mounted().replace(number, bytes); });
  }
  Result<std::optional<std::string>> read(std::uint64_t number, std::size_t bytes_max) override {
    if (unreadable.contains(number)) return fail(unreadable.at(number), "unreadable");
    return attempt([&] { return mounted().read(number, bytes_max); });
  }
  Result<std::vector<Listed>> list(std::uint64_t after, std::size_t count_max) override {
    const std::uint64_t next = stored.first_after(after).value().value_or(object_number_max);
    crossed_markers += std::distance(delete_markers.upper_bound(after), delete_markers.upper_bound(next));
    return attempt([&] { return mounted().list(after, count_max); });
  }
  Result<void> remove(std::uint64_t number) override {
    return attempt([&] {
      if (is_versioned) delete_markers.insert(number);
      unreadable.erase(number);
      return mounted().remove(number);
    });
  }
  Result<std::string> read_note(std::string_view name) override {
    return attempt([&] { return mounted().read_note(name); });
  }
  Result<bool> write_note(std::string_view name, std::string_view text) override {
    return attempt([&] { return mounted().write_note(name, text); });
  }
  Result<bool> create_note(std::string_view name, std::string_view text) override {
    return attempt([&] { return mounted().create_note(name, text); });
  }
  Result<std::string> first_note(std::string_view prefix) override {
    return attempt([&] { return mounted().first_note(prefix); });
  }

  MemoryBucket stored;
  std::function<bool()> fails = [] { return false; };  // A call may fail before or after its effect.
  bool tears = false;
  bool drops_next_upload = false;  // It reports success, like an error inside a 200 that nobody has noticed.
  std::size_t quota = whole;  // It counts objects.
  std::map<std::uint64_t, ErrorCode> unreadable;
  std::optional<MemoryBucket> bare_mount_point;  // While it exists, it gets all calls.
  bool is_versioned = false;
  std::set<std::uint64_t> delete_markers;
  std::ptrdiff_t crossed_markers = 0;

 private:
  MemoryBucket& mounted() { return bare_mount_point ? *bare_mount_point : stored; }

  template <class Call>
  std::invoke_result_t<Call> attempt(Call call) {
    if (fails()) return fail(ErrorCode::unavailable, "no connection");
    auto result = call();
    if (fails()) return fail(ErrorCode::unavailable, "no answer");
    return result;
  }
};

}  // namespace armazem::test
