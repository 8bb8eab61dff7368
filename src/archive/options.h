// The settings and bounds of an archive. Only tests change the bounds.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace armazem::archive {

struct Options {
  std::chrono::milliseconds every{1000};
  std::chrono::milliseconds keep = std::chrono::days(7);
  bool is_keep_given = false;  // Otherwise a longer retention that the archive remembers counts.

  // These two bound the memory for one object, except that a batch or a value is never split.
  std::size_t change_bytes_max = std::size_t{16} << 20;
  std::size_t slice_bytes_max = std::size_t{8} << 20;
  // A pass begins when the changes exceed both the last pass and this. For a restore, a request costs as much as
  // `object_bytes_min`, so many small objects also cause a pass (Packer::wants_pass).
  std::uint64_t pass_after_bytes_min = std::uint64_t{256} << 20;
  std::uint64_t object_bytes_min = std::uint64_t{64} << 10;
  std::uint64_t outbox_bytes_max = std::uint64_t{1} << 30;
  // This close to the disk's reserve, no pass runs, and the outbox shrinks to `change_bytes_max`.
  std::uint64_t room_bytes_min = std::uint64_t{64} << 20;

  // Returns the retention that is in force.
  [[nodiscard]] std::uint64_t keep_ms(std::uint64_t remembered_ms) const noexcept {
    return std::max(static_cast<std::uint64_t>(keep.count()), is_keep_given ? 0 : remembered_ms);
  }
};

}  // namespace armazem::archive
