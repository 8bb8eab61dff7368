// Writes batches, sweeps and purges: the only code that changes records, and that adds to the change log.
//
// Thread rule: the store's strand only. That is why read, decide, write needs no lock.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "adapters/common/local_feed.h"
#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/commit/batch_clock.h"
#include "adapters/rocksdb/database.h"
#include "adapters/rocksdb/record_codec.h"
#include "adapters/rocksdb/record_reads.h"
#include "adapters/rocksdb/write/reserve_pass.h"
#include "adapters/rocksdb/write/stored_keys.h"
#include "adapters/rocksdb/sweep/sweep_debt.h"
#include "adapters/rocksdb/write/writer_pages.h"

namespace armazem::rocks {

class RecordWriter final : private ChangeSink {
 public:
  // The references must outlive the writer.
  RecordWriter(Database& database, BatchClock& batch_clock, const TimeSource& time, const RocksdbOptions& options);

  // As in ports/store.h. A step of the sweep is done in slices, and batches go between them.
  Task<Result<BatchResult>> write(Batch batch, ApplyGuard guard, Deadline deadline);
  Task<Result<ExpireReport>> expire(ExpireRequest request, Deadline deadline);
  Task<Result<PurgeReport>> purge(PurgeRequest request, Deadline deadline);

  // Call it when the database is open. Until then, each read has to look for removed ranges.
  [[nodiscard]] Result<void> load_removals();

  // Any thread may use it.
  [[nodiscard]] Feed& feed() noexcept { return feed_; }

 private:
  // A slot as it was stored.
  struct Before {
    Before() = default;
    Before(std::string_view key, const StoredRecord& stored) noexcept;

    std::optional<std::uint64_t> place;
    std::uint64_t lead_ms = 0;
    std::size_t value_bytes = 0;
  };
  struct StepRequest {
    const Batch& batch;
    std::span<const std::uint32_t> items;
    ApplyGuard guard;
    Deadline deadline;
  };
  class Source;
  struct Sweeping {
    SweepTime time;
    std::size_t records_left = 0;
    std::size_t bytes_read = 0;
    ExpireReport report;
    std::uint64_t freed_bytes = 0;  // of live keys, values and pages
  };
  struct Burying {
    std::vector<KeyRange> ranges;
    std::size_t records = 0;
    std::size_t read_bytes = 0;
    std::uint64_t freed_bytes = 0;
    rocksdb::Status status;
  };

  [[nodiscard]] const Engine& engine() const noexcept { return *database_.engine(); }
  [[nodiscard]] Result<void> begin();
  // Returns false if the disk has no room for it. Then it has had no effect.
  [[nodiscard]] Result<bool> write_step(const StepRequest& request, BatchResult& result);
  [[nodiscard]] Result<void> load(WriteStep& step, std::size_t bytes_max);
  void skip_unwanted_records(WriteStep& step);
  [[nodiscard]] Result<void> load(std::span<const WriteStep::Load> loads, std::size_t& room);
  [[nodiscard]] Result<void> load(WriteStep::Load one, std::size_t& room);
  void take(WriteStep::Load load, std::string_view stored, std::size_t& room);

  // These are in reserve_writes.cc.
  [[nodiscard]] Result<BatchResult> write_in_reserve(const Batch& batch, ApplyGuard guard, Deadline deadline);
  // Returns false if no item was admitted.
  [[nodiscard]] Result<bool> write_admitted(StepRequest request, BatchResult& result);
  [[nodiscard]] bool claim_room();

  // These are in burial.cc.
  void stage_removals();
  void bury(std::string_view key, const StoredRecord& hidden, const Record& tombstone);
  // Returns true if it should be called again at once.
  bool bury_some();
  [[nodiscard]] Result<void> bury_slice();
  // Returns the key at which to go on, or nullopt at the end of the range.
  [[nodiscard]] std::optional<std::string> bury_range(const KeyRange& range, Burying& burying);

  // These are in record_sweep.cc.
  [[nodiscard]] Result<ExpireReport> sweep_slice(const ExpireRequest& request);
  [[nodiscard]] Result<void> sweep_lane(Lane lane, const std::string& start, Sweeping& sweeping);
  [[nodiscard]] Result<void> sweep_entry(std::string_view entry, Sweeping& sweeping);
  void sweep_pages(const Swept& swept, Sweeping& sweeping);
  [[nodiscard]] rocksdb::Status read_record(std::string_view key, std::string& stored) const;
  [[nodiscard]] Result<void> move_on(std::string_view key, const StoredRecord& stored, std::uint64_t place);
  [[nodiscard]] Result<std::uint64_t> noted_time();

  void add_change(std::string_view key, const Record& record, std::string_view bytes) override;
  void add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) override;
  void add_message(const ChannelMessage& message) override;
  void stage_write(std::string_view key, const Record& record, std::string_view bytes, const Before& before,
                   std::uint64_t now_ms);
  void stage_pages(Workspace& workspace, std::uint64_t now_ms);
  void stage_parts(FamilyIndex family, std::string_view key, std::string_view head, std::string_view bytes);
  void stage_record(std::string_view key, const Record& record, std::string_view bytes, std::uint64_t lead_ms = 0);
  void stage_deletion(std::string_view key);
  void stage_removal(std::string_view key);
  void stage_place(std::string_view key, std::uint64_t place);
  [[nodiscard]] Result<void> commit();
  [[nodiscard]] Result<void> write_staged();

  Database& database_;
  BatchClock& batch_clock_;
  const TimeSource& time_;
  StoredKeys stored_keys_;
  const bool checks_absent_keys_;
  WriterPages pages_;
  const SeededHash hash_;
  // These three are kept between calls for their memory.
  rocksdb::WriteBatch batch_;
  std::string head_;
  std::string swept_record_;
  std::vector<Before> before_;  // by Slot::index
  ReserveRules reserve_;
  ReservePass* reserve_pass_ = nullptr;  // It is set during a step that uses the reserve.
  bool uses_reserve_ = false;  // It holds for the latest step, as does the next one.
  std::uint64_t garbage_bytes_ = 0;
  std::string purge_from_;  // where the next purge step continues; empty: at the front
  // By lane: no entry of the index lies before this one. Otherwise each sweep would step over all that earlier ones
  // deleted.
  std::array<std::string, 3> sweep_from_;
  std::size_t entries_added_ = 0;  // The batch that is being staged adds this number to the index.
  SweepDebt sweep_debt_;
  RangeRemovals removals_;  // It includes what the batch that is being staged does.
  MonotonicTime buries_again_at_ = MonotonicTime::min();
  std::optional<std::uint64_t> noted_ms_;
  ChangeChunk chunk_;  // of the batch that is being staged
  // Position of the newest change in the database. nullopt: must be looked up, because a write has failed and may still
  // be there once the database is open again.
  std::optional<std::uint64_t> newest_change_;
  std::uint64_t newest_staged_ = 0;
  FeedEvents events_;  // They belong to the batch that is being staged.
  LocalFeed feed_;
  bool has_lost_events_ = false;  // A write has failed, and may still be there once the database is open again.

  OutcomeMetrics outcomes_;
  Counter batches_{"armazem_store_batches_total", "Batches written, one sync each."};
  Gauge removed_ranges_{"armazem_store_flushed_ranges",
                        "Flushed ranges of keys whose records are still being deleted."};
  Counter reads_skipped_{"armazem_store_blind_writes_total", "Records that were replaced without being read."};
  Counter absent_keys_{"armazem_store_absent_keys_total", "Keys that a write knew to be absent without reading them."};
  static constexpr std::array<double, 12> sync_bounds_seconds = {0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005,
                                                                 0.01,   0.025,   0.05,   0.1,   0.25,   1.0};
  DurationHistogram sync_time_{"armazem_store_sync_seconds", "Time to write and sync one batch.", sync_bounds_seconds};
};

}  // namespace armazem::rocks
