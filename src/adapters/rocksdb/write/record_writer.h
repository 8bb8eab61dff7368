// Decides batches: it loads their records, runs the write step, and gives what has changed to the committer.
//
// Thread rule: the store's strand only. That is why read, decide, write needs no lock.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/limit/eviction.h"
#include "adapters/rocksdb/sweep/burial.h"
#include "adapters/rocksdb/write/reserve_pass.h"
#include "adapters/rocksdb/write/spare_values.h"
#include "adapters/rocksdb/write/stager.h"
#include "ports/overwrites.h"

namespace armazem::rocks {

class RecordWriter {
 public:
  // The references must outlive the writer.
  RecordWriter(Committer& committer, Stager& stager, Burial& burial, Eviction& eviction, BatchClock& batch_clock,
               const TimeSource& time, const RocksdbOptions& options);

  // As in ports/store.h.
  Task<Result<BatchResult>> write(Batch batch, ApplyGuard guard, Deadline deadline);

 private:
  struct StepRequest {
    const Batch& batch;
    std::span<const std::uint32_t> items;
    ApplyGuard guard;
    Deadline deadline;
    bool may_defer = true;
  };
  // Unless it is written, a step has had no effect.
  enum class StepEnd : std::uint8_t { written, lacks_room, exceeds_limit };
  class Source;

  [[nodiscard]] Result<BatchResult> write_now(const Batch& batch, ApplyGuard guard, Deadline deadline);
  [[nodiscard]] Result<StepEnd> write_step(const StepRequest& request, BatchResult& result);
  // Returns false if that exceeds the limit on the data.
  [[nodiscard]] bool stage_changes(const StepRequest& request, Workspace& workspace, std::uint64_t now_ms);
  [[nodiscard]] Result<void> commit(const StepRequest& request, BatchResult& result);
  [[nodiscard]] Result<void> load(WriteStep& step, std::size_t bytes_max);
  // Returns the bound for the key's version, or nullopt if its record must be read.
  [[nodiscard]] std::optional<Tick> allow_blind_write(std::string_view key, std::uint64_t now_ms) noexcept;
  void skip_unwanted_records(WriteStep& step);
  void stage_overwrites(const StepRequest& request, const BatchResult& result, std::uint64_t now_ms);
  void stage_overwrites(OverwritingTransaction& transaction, std::uint64_t now_ms);
  [[nodiscard]] Result<void> load(std::span<const WriteStep::Load> loads, std::size_t& room);
  [[nodiscard]] Result<void> load(WriteStep::Load one, std::size_t& room);
  void take(WriteStep::Load load, std::string_view stored, std::size_t& room);

  // These are in limit_writes.cc.
  [[nodiscard]] static bool only_drains(const StepRequest& request);
  [[nodiscard]] Result<BatchResult> write_singly(const Batch& batch, ApplyGuard guard, Deadline deadline);

  // These are in reserve_writes.cc.
  [[nodiscard]] Result<BatchResult> write_in_reserve(const Batch& batch, ApplyGuard guard, Deadline deadline);
  // Returns false if no item was admitted.
  [[nodiscard]] Result<bool> write_admitted(StepRequest request, BatchResult& result);
  [[nodiscard]] bool claim_room();
  [[nodiscard]] Error refusal();
  void note_pops(const Batch& batch);
  void report_paused_pops(std::uint64_t count);

  Committer& committer_;
  Stager& stager_;
  Burial& burial_;
  Eviction& eviction_;
  BatchClock& batch_clock_;
  const TimeSource& time_;
  const bool checks_absent_keys_;
  const SeededHash hash_;
  SpareValues spare_values_;
  std::vector<Before> before_;  // by Slot::index
  ReservePass* reserve_pass_ = nullptr;  // It is set during a step that uses the reserve.
  const std::string pop_mark_;  // This file exists if the store has ever served a pop.
  bool has_pop_mark_ = false;
  MonotonicTime next_pause_warning_ = MonotonicTime::min();

  OutcomeMetrics outcomes_;
  Counter paused_pops_{"armazem_store_paused_pops_total", "Tries of pops that a full disk has refused."};
  Counter reads_skipped_{"armazem_store_blind_writes_total", "Records that were replaced without being read."};
  Counter absent_keys_{"armazem_store_absent_keys_total", "Keys that a write knew to be absent without reading them."};
};

}  // namespace armazem::rocks
