// The sweep and the purge. They follow the index of what is due (record_codec.h).
//
// Thread rule: the store's strand.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "adapters/rocksdb/limit/eviction.h"
#include "adapters/rocksdb/sweep/burial.h"
#include "adapters/rocksdb/sweep/expendables.h"
#include "core/sweep.h"

namespace armazem::rocks {

class RecordSweep {
 public:
  // All must outlive it.
  RecordSweep(Committer& committer, Stager& stager, Burial& burial, Eviction& eviction, const TimeSource& time) noexcept
      : committer_(committer), stager_(stager), burial_(burial), eviction_(eviction), time_(time) {}

  // As in ports/store.h. A step of the sweep is done in slices, and batches go between them.
  Task<Result<ExpireReport>> expire(ExpireRequest request, Deadline deadline);
  Task<Result<PurgeReport>> purge(PurgeRequest request, Deadline deadline);

 private:
  struct Sweeping {
    SweepTime time;
    std::size_t records_left = 0;
    std::size_t bytes_read = 0;
    ExpireReport report;
    std::uint64_t freed_bytes = 0;
  };

  [[nodiscard]] const Engine& engine() const { return *committer_.drained().engine(); }
  [[nodiscard]] StagedBatch& batch() noexcept { return committer_.batch(); }
  [[nodiscard]] Result<ExpireReport> sweep_slice(const ExpireRequest& request);
  [[nodiscard]] Result<void> sweep_lane(const FixedMoment& moment, Lane lane, const std::string& start,
                                        Sweeping& sweeping);
  [[nodiscard]] Result<void> sweep_entry(std::string_view entry, Sweeping& sweeping);
  void sweep_pages(const Swept& swept, Sweeping& sweeping);
  [[nodiscard]] rocksdb::Status read_record(std::string_view key, std::string& stored) const;
  [[nodiscard]] Result<void> move_on(std::string_view key, const StoredRecord& stored, std::uint64_t place);
  [[nodiscard]] Result<std::uint64_t> noted_time();
  [[nodiscard]] Result<PurgeReport> purge_slice(std::uint64_t before_ms, std::size_t limit);
  // Returns true if it should be called again at once.
  bool purge_evicted(std::uint64_t trusted_ms);

  Committer& committer_;
  Stager& stager_;
  Burial& burial_;
  Eviction& eviction_;
  const TimeSource& time_;
  Expendables expendables_{committer_, stager_, time_};
  std::uint64_t evicted_before_ms_ = 0;  // The index may still have entries of the tombstones before this time.
  std::string swept_record_;  // It is kept for its memory.
  std::string purge_from_;  // The next step of the purge continues here.
  std::optional<std::uint64_t> noted_ms_;
};

}  // namespace armazem::rocks
