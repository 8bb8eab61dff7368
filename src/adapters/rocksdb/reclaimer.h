// Frees the space of deleted data. RocksDB alone does that only while writes keep coming (docs/design/full-disk.md).
//
// It compacts when enough was deleted, which also removes the markers of deleted keys that lists would step over. In a
// large store that may take long, so it also compacts a range in which a list has met many (deleted_runs.h). When
// the disk is nearly full, it keeps the log short, and compactions small. It then also
// evicts the older half of the tombstones, again and again, until there is room or they are few.
//
// Thread rule: the writer's strand. Compactions run on a thread of its own.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <thread>

#include "adapters/rocksdb/disk_space.h"
#include "adapters/rocksdb/engine.h"

namespace armazem::rocks {

class Reclaimer {
 public:
  // All must outlive it.
  Reclaimer(const Engine& engine, const DiskSpace& disk, const RocksdbOptions& options, const TimeSource& time);
  Reclaimer(const Reclaimer&) = delete;
  Reclaimer& operator=(const Reclaimer&) = delete;
  // Cancels its compaction.
  ~Reclaimer();

  // Call it after each batch. `garbage_bytes` is what the batch has deleted from `records`.
  void note_batch(std::uint64_t batch_bytes, std::uint64_t garbage_bytes);
  // Call it a few times per second.
  void tick();
  // Lets compactions remove the tombstones before this time, and begins one a few times per retention.
  void purge_tombstones(std::uint64_t before_ms, std::uint64_t retention_ms);
  // Returns the time before which tombstones were evicted since the last call, or 0. Their index entries are still there.
  [[nodiscard]] std::uint64_t take_evicted_before_ms() noexcept { return evicted_before_ms_.exchange(0); }
  [[nodiscard]] bool is_flushing() const;
  // Merges the newest tables among themselves, and waits for that. Call it when a write finds no room.
  void merge_newest_tables(FamilyIndex family);
  // Returns true while merged tables keep their space. RocksDB deletes them only after its pause for a failed compaction.
  [[nodiscard]] bool holds_merged_tables() const;

 private:
  void shorten_logs();
  // Returns false if a further flush could make RocksDB stop all writes.
  bool limit_waiting_tables();
  void checkpoint();
  [[nodiscard]] bool is_worth_compacting(bool is_quiet) const;
  [[nodiscard]] bool is_room_short() const;
  [[nodiscard]] bool is_worth_evicting() const;
  void begin_eviction();
  void compact_deleted_run();
  void begin_in_background(std::function<void()> work);

  // These run on its thread.
  void evict_tombstones();
  bool compact(FamilyIndex family);  // Returns false if it has not finished.
  void compact_range(const KeyRange& range);
  bool push_tables_down(FamilyIndex family);

  const Engine& engine_;
  const DiskSpace& disk_;
  const RocksdbOptions& options_;
  const TimeSource& time_;

  std::uint64_t logged_bytes_ = 0;  // It counts since the last `checkpoint`.
  // These two count since the last compaction of `records` began.
  std::uint64_t garbage_bytes_ = 0;
  std::uint64_t written_bytes_ = 0;
  bool has_compacted_ = false;  // Before that, the garbage of earlier processes is unknown.
  bool was_quiet_ = false;  // The store was quiet at that compaction.
  bool is_saving_room_ = false;
  std::array<std::string, meta_at + 1> merged_up_to_;  // These were the newest tables after the last merges.
  std::array<std::string, meta_at + 1> merged_paths_;  // These are the newest inputs of those merges.
  std::uint64_t tombstones_purged_before_ms_ = 0;
  std::uint64_t activity_bytes_ = 0;  // It counts since `active_at_`.
  MonotonicTime active_at_ = time_.now();
  MonotonicTime compacted_at_ = MonotonicTime::min();
  bool has_just_evicted_ = false;  // Evictions and compactions of `records` take turns.
  MonotonicTime warns_again_at_ = MonotonicTime::min();

  std::atomic<MonotonicTime> evicts_again_at_{MonotonicTime::min()};
  std::atomic<MonotonicTime> compacts_range_again_at_{MonotonicTime::min()};
  std::atomic<std::uint64_t> evicted_before_ms_{0};
  std::atomic<bool> is_compacting_{false};
  std::atomic<bool> is_cancelled_{false};
  std::thread thread_;
};

}  // namespace armazem::rocks
