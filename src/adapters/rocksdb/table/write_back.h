// Keeps the table and RocksDB one store for all readers.
//
// A batch that is durable is applied to the table, and becomes visible as a whole when the position advances. To *spill* a
// part of the table is to put its dirty entries into RocksDB's write buffers, without RocksDB's log. That happens at a
// checkpoint, and before anybody iterates or takes a snapshot. RocksDB may write them to its tables at any time,
// but only after our log has synced them (engine.cc). So the tables may be ahead of the last checkpoint, but never of the log.
//
// Once it has *stopped*, nothing is applied or spilled any more, and reads go on (overlay.h).
//
// Thread rule: any thread, but only one applies.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/snapshot.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <span>

#include "adapters/rocksdb/log/batch.h"
#include "adapters/rocksdb/table/overlay.h"
#include "core/mutex.h"

namespace armazem::rocks {

struct Engine;

class FixedMoment;

// The state after one batch, as a reader wants to see it.
struct Moment {
  std::uint64_t position = 0;
  // With a snapshot, RocksDB has all of it, and the table is not asked.
  const rocksdb::Snapshot* snapshot = nullptr;
  const FixedMoment* fixed = nullptr;  // With this, it is never overtaken, and can be iterated.
  // A read sets these when it gives up, because a later batch has written its key, or because it needs an iterator.
  mutable bool is_overtaken = false;
  mutable bool needs_fixing = false;
};

// It is right only for the parts of the table for which it was fixed.
class FixedMoment {
 public:
  // The results must not outlive this.
  [[nodiscard]] Moment moment() const noexcept {
    return {position_, snapshot_ ? snapshot_->snapshot() : nullptr, this};
  }
  // The iterator only moves forward.
  [[nodiscard]] std::unique_ptr<rocksdb::Iterator> iterate(FamilyIndex family, rocksdb::ReadOptions read = {}) const;

 private:
  friend class WriteBack;
  FixedMoment(const Engine& engine, std::uint64_t position, const Overlay* overlay);

  const Engine* engine_;
  std::uint64_t position_;
  const Overlay* overlay_;
  std::unique_ptr<rocksdb::ManagedSnapshot> snapshot_;
};

// A read of keys and their collections needs these.
inline constexpr std::array record_parts = {TablePart::keys, TablePart::pages};

class WriteBack {
 public:
  using Parts = std::span<const TablePart>;

  // `engine` must outlive it.
  explicit WriteBack(const Engine& engine) noexcept : engine_(engine) {}

  // ---- opening

  void replay(const Operation& operation, std::uint64_t position);
  void set_position(std::uint64_t position) noexcept { position_ = position; }
  // It is called once, with the cause of the stop.
  std::function<void(const rocksdb::Status&)> on_stop;

  // ---- writing

  // Returns false if it has stopped.
  [[nodiscard]] bool apply(std::span<LogBatch* const> batches);
  // When it succeeds, RocksDB has all that these parts had before the call.
  [[nodiscard]] rocksdb::Status spill(Parts parts);
  // Returns when the table is not full, or when it has stopped. Somebody else must spill.
  void wait_for_room();

  // Returns `cause`.
  rocksdb::Status stop(const rocksdb::Status& cause);
  [[nodiscard]] bool has_stopped() const noexcept { return has_stopped_; }
  [[nodiscard]] rocksdb::Status failure() const;

  // ---- reading

  [[nodiscard]] Moment now() const noexcept { return {position_.load(std::memory_order_acquire)}; }
  // No batch is applied while the result owns its lock. It gives up if a large one is being applied.
  [[nodiscard]] std::shared_lock<std::shared_mutex> try_pause();
  // Waits for the batch that is being applied.
  void let_batch_end() { const std::shared_lock lock(applying_); }
  // It may wait for the disk.
  [[nodiscard]] FixedMoment fix(Parts parts);
  [[nodiscard]] FixedMoment fix(TablePart part) { return fix({&part, 1}); }

 private:
  using PartLocks = std::array<std::unique_lock<std::mutex>, all_parts.size()>;

  // The parts must be in the order of `all_parts`.
  [[nodiscard]] PartLocks lock_parts(Parts parts);
  // The caller has their locks. RocksDB then has these parts exactly as of `position`.
  [[nodiscard]] rocksdb::Status spill_together(Parts parts, std::uint64_t& position);
  [[nodiscard]] rocksdb::Status write_frozen(TablePart part);

  const Engine& engine_;
  std::atomic<std::uint64_t> position_{0};
  std::shared_mutex applying_;  // Applying and freezing hold it alone.
  std::array<std::mutex, all_parts.size()> spilling_;
  std::optional<Overlay> overlay_;  // All of `spilling_` guard it.

  mutable Mutex mutex_;
  ConditionVariable room_came_;
  std::atomic<bool> has_stopped_{false};
  rocksdb::Status failure_ GUARDED_BY(mutex_);
};

}  // namespace armazem::rocks
