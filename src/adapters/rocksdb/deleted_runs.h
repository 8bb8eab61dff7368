// RocksDB keeps a marker for each deleted key until a compaction reaches it, and a list steps over these markers. So a list
// that meets many notes its range here, and the reclaimer compacts that.
//
// Thread rule: any thread.
#pragma once

#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>

#include <cstdint>
#include <optional>
#include <utility>

#include "core/key_range.h"
#include "core/mutex.h"

namespace armazem::rocks {

// Counts the markers that the iterators of this thread step over while it lives.
class MarkerCount {
 public:
  MarkerCount() { rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount); }
  MarkerCount(const MarkerCount&) = delete;
  MarkerCount& operator=(const MarkerCount&) = delete;
  ~MarkerCount() { rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable); }

  [[nodiscard]] std::uint64_t value() const { return total() - before_; }

 private:
  [[nodiscard]] static std::uint64_t total() { return rocksdb::get_perf_context()->internal_delete_skipped_count; }

  const std::uint64_t before_ = total();
};

class DeletedRuns {
 public:
  // Stepping over this many takes a few milliseconds.
  static constexpr std::uint64_t markers_min = 10'000;

  // It keeps only the latest range. The next list of another one notes that again.
  void note(KeyRange range) {
    const MutexLock lock(mutex_);
    range_ = std::move(range);
  }
  [[nodiscard]] std::optional<KeyRange> take() {
    const MutexLock lock(mutex_);
    return std::exchange(range_, std::nullopt);
  }

 private:
  Mutex mutex_;
  std::optional<KeyRange> range_ GUARDED_BY(mutex_);
};

}  // namespace armazem::rocks
