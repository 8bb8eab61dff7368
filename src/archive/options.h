// The settings and bounds of an archive. Only tests change the bounds.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace armazem::archive {

struct Options {
  std::chrono::milliseconds every{1000};
  std::chrono::milliseconds keep = std::chrono::days(7);

  // These two bound the memory for one object, except that a batch or a value is never split.
  std::size_t change_bytes_max = std::size_t{16} << 20;
  std::size_t slice_bytes_max = std::size_t{8} << 20;
  // A pass begins when the changes exceed both the last pass and this. Each object counts as at least
  // `object_bytes_min`, so the restore of a small store reads about 4,096 objects at most.
  std::uint64_t pass_after_bytes_min = std::uint64_t{256} << 20;
  std::uint64_t object_bytes_min = std::uint64_t{64} << 10;
  std::uint64_t outbox_bytes_max = std::uint64_t{1} << 30;
  // This close to the disk's reserve, no pass runs, and the outbox shrinks to `change_bytes_max`.
  std::uint64_t room_bytes_min = std::uint64_t{64} << 20;
};

}  // namespace armazem::archive
