// The free space of the data disk, and how much of it RocksDB needs for its own work (docs/design/full-disk.md).
//
// Thread rule: `measure` on the writer's strand, the rest on any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "adapters/rocksdb/engine.h"

namespace armazem::rocks {

struct TableOutline {
  std::string first_key;
  std::string last_key;
  std::uint64_t bytes = 0;
};
using TableLevel = std::vector<TableOutline>;  // From level 1 on, the tables are in order and do not overlap.

// Returns the input of the largest compaction that RocksDB cannot divide, whatever `max_compaction_bytes` says. There must
// be at least two levels.
[[nodiscard]] std::uint64_t largest_compaction_bytes(const std::vector<TableLevel>& levels);

// All other writes leave this much free, so that keys can still be deleted.
inline constexpr std::uint64_t deletes_bytes = std::uint64_t{4} << 20;

class DiskSpace {
 public:
  // Both must outlive it.
  DiskSpace(const RocksdbOptions& options, const TimeSource& time) noexcept : options_(options), time_(time) {}

  // Learns what the next flush and the next compaction will write.
  void measure(const Engine& engine);

  // It asks the system at most every 100 ms while there is plenty.
  [[nodiscard]] std::uint64_t free_bytes() const;
  // Returns the reserve, and what the next flush will write.
  [[nodiscard]] std::uint64_t kept_bytes() const noexcept;
  // Returns whether this much can be written without using the reserve.
  [[nodiscard]] bool has_spare(std::uint64_t bytes) const;
  [[nodiscard]] bool is_full() const { return !has_spare(0); }
  [[nodiscard]] std::uint64_t used_reserve_bytes() const;
  // Returns by how much the tables of records and the write buffers have grown since the disk became full. That includes old
  // versions, but no tombstones, which outlast compactions. It is never more than the part of the reserve that is in use.
  [[nodiscard]] std::uint64_t grown_bytes() const noexcept { return grown_bytes_; }
  // Returns whether this much can be written, with the reserve, and the write buffers can still be flushed.
  [[nodiscard]] bool has_room_for(std::uint64_t bytes) const;
  // Returns by how much the data can grow.
  [[nodiscard]] std::uint64_t writable_bytes() const;
  [[nodiscard]] Error full_error() const;

 private:
  const RocksdbOptions& options_;
  const TimeSource& time_;
  mutable std::atomic<std::uint64_t> free_bytes_{0};
  mutable std::atomic<MonotonicTime> next_look_{MonotonicTime::min()};
  std::atomic<std::uint64_t> flush_bytes_{0};
  std::atomic<std::uint64_t> compaction_bytes_{0};
  std::atomic<std::uint64_t> grown_bytes_{0};
  std::uint64_t table_bytes_ = 0;
  std::optional<std::uint64_t> base_size_;  // It is set while the disk is full.
  std::uint64_t measured_version_ = 0;  // RocksDB counts it up when its tables change.
};

}  // namespace armazem::rocks
