// Gives one pass of a batch its rows as they are after the running flushes (core/running_flushes.h). A doomed value becomes
// a tombstone when it is loaded, and the batch writes that with its own changes. For transactions, a held key counts as locked.
//
// Thread rule: one thread at a time.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/running_flushes.h"
#include "core/write_step.h"

namespace armazem {

class FlushedRows final : public RecordSource {
 public:
  // All three must outlive it.
  FlushedRows(const RunningFlushes& flushes, RecordSource& stored, ChangeSink& changes) noexcept
      : flushes_(flushes), stored_(stored), changes_(changes) {}

  // Does WriteStep::decide.
  bool decide(WriteStep& step, ApplyGuard guard, BatchResult& result);

  void load_record(Slot& slot) override;
  void load_page(PageSlot& page) override { stored_.load_page(page); }
  std::optional<KeyListing> list_keys(const KeyQuery& query) override { return stored_.list_keys(query); }
  [[nodiscard]] std::optional<std::uint64_t> clock_us() const noexcept override { return stored_.clock_us(); }

 private:
  void apply_flushes(Slot& slot);

  const RunningFlushes& flushes_;
  RecordSource& stored_;
  ChangeSink& changes_;
  std::vector<std::string> buried_heads_;
};

// Returns the indexes of the slots that have just got a doomed value, although its write may have begun after the flush.
// An import does that, because it keeps old versions. Such a write must wait.
[[nodiscard]] std::vector<std::size_t> doomed_writes(const RunningFlushes& flushes, const Batch& batch,
                                                     std::span<const Slot> slots);

}  // namespace armazem
