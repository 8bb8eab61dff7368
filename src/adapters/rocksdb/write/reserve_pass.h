// Judges the items of one step on a full disk (docs/design/full-disk.md).
//
// What a transaction does is known only after it has run, and by then the next ones see it. So if one is turned away, the
// whole pass is dropped, and the writer runs the others again. They still share one sync.
//
// Thread rule: the writer's strand.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "adapters/rocksdb/write/footprint_meter.h"
#include "adapters/rocksdb/write/reserve_rules.h"
#include "adapters/rocksdb/write_space.h"
#include "core/write_step.h"

namespace armazem::rocks {

[[nodiscard]] inline Outcome refused_outcome() { return {Verdict::refused, {}, {}, {}, false}; }

class ReservePass {
 public:
  // The references must outlive it. It notes in `result` what it refuses or postpones.
  ReservePass(WriteSpace& space, ReserveRules& rules, const Batch& batch, BatchResult& result, Deadline deadline,
              MonotonicTime now);

  [[nodiscard]] FootprintMeter& meter() noexcept { return meter_; }
  // Call the first after each transaction, or the second once for a step that has only deletes.
  void judge_transaction(std::uint32_t item, Workspace& workspace);
  void judge_deletes(std::span<const std::uint32_t> items, Workspace& workspace);
  // Call it last, with the size of the staged batch.
  void judge_size(std::uint64_t batch_bytes);

  [[nodiscard]] bool is_dropped() const noexcept { return is_dropped_; }
  // Returns the items to run again if the pass is dropped. They are fewer than before.
  [[nodiscard]] const std::vector<std::uint32_t>& admitted() const noexcept { return admitted_; }
  [[nodiscard]] std::uint64_t refused_pops() const noexcept { return refused_pops_; }

 private:
  // Returns null for a delete.
  [[nodiscard]] Transaction* transaction_at(std::uint32_t item) const noexcept;
  [[nodiscard]] Room claim_room(std::uint32_t item, const Footprint& footprint);
  [[nodiscard]] Room find_room(std::uint32_t item, std::uint64_t bytes);
  void turn_away(std::uint32_t item, Room room);

  WriteSpace& space_;
  ReserveRules& rules_;
  const Batch& batch_;
  BatchResult& result_;
  const Deadline deadline_;
  const MonotonicTime now_;
  FootprintMeter meter_;
  std::vector<std::uint32_t> admitted_;
  std::uint64_t refused_pops_ = 0;
  std::uint64_t kept_free_bytes_ = 0;  // This much must be left after the batch.
  bool is_dropped_ = false;
};

}  // namespace armazem::rocks
