// Puts records and pages into the committer's batch, with their entries in the index of what is due (record_codec.h).
// The writer, the sweep and the burial share it, and with it what they know about the stored data.
//
// Thread rule: the store's strand.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "adapters/rocksdb/commit/committer.h"
#include "adapters/rocksdb/limit/key_tally.h"
#include "adapters/rocksdb/record_codec.h"
#include "adapters/rocksdb/sweep/sweep_debt.h"
#include "adapters/rocksdb/write/reserve_rules.h"
#include "adapters/rocksdb/write/stored_keys.h"

namespace armazem::rocks {

// A record as it was stored before a write.
struct Before {
  Before() = default;
  Before(std::string_view key, const StoredRecord& stored) noexcept;

  std::optional<std::uint64_t> place;
  std::uint64_t lead_ms = 0;
  std::size_t value_bytes = 0;
  Weight weight;  // The caller sets it, with KeyTally::weigh.
};

class Stager {
 public:
  // It points to Slot::overwritten, and is null if the value was replaced.
  using EditedParts = const std::vector<ValuePart>*;

  // `committer` and `time` must outlive it.
  Stager(Committer& committer, const TimeSource& time, const RocksdbOptions& options);

  // Call it when the database is open. Until then, each read has to look for removed ranges.
  [[nodiscard]] Result<void> load_removals();
  // Begins a batch, after Committer::admit.
  [[nodiscard]] Result<void> begin();
  // Admits and begins a batch that frees space. It needs only room for a flush.
  [[nodiscard]] Result<void> begin_clean_up();
  // `freed_bytes` counts live keys, values and pages.
  [[nodiscard]] Result<void> commit_clean_up(std::uint64_t freed_bytes);

  // Returns whether the sweep has announced the expiry of this stored value.
  [[nodiscard]] bool is_expiry_announced(std::string_view key, const Record& record) const;

  // These keep the index and the tally right.
  void stage_write(std::string_view key, const Record& record, std::string_view bytes, const Before& before,
                   std::uint64_t now_ms, EditedParts edited = nullptr);
  // The slot must stay as it is until the commit.
  void stage_slot(const Slot& slot, const Before& before, std::uint64_t now_ms);
  void stage_internal_deletion(std::string_view key, const Before& before);
  void stage_pages(Workspace& workspace, std::uint64_t now_ms);
  // Turns a record that is evicted, or that a removed range hides, into its tombstone.
  void bury(std::string_view key, const StoredRecord& stored, const Record& tombstone, Cause cause = Cause::client);
  // Call it before the commit, so that the sweep keeps up with the entries that these have added.
  void charge_sweep() noexcept { sweep_debt.add_batch(std::exchange(entries_added_, 0)); }

  // These leave both to the caller.
  void stage_record(std::string_view key, const Record& record, std::string_view bytes, std::uint64_t lead_ms = 0,
                    EditedParts edited = nullptr);
  void stage_removal(std::string_view key);
  void stage_place(std::string_view key, std::uint64_t place);
  // Takes a value out of the tally. Call it before its end is staged.
  void note_end(std::string_view key, const Weight& weight);
  // Stages the value of `removals`.
  void stage_removals();

  StoredKeys stored_keys;
  RangeRemovals removals;  // It includes what the batch that is being staged does.
  KeyTally tally;
  // By lane: no entry of the index lies before this one. Otherwise each sweep would step over all that earlier ones
  // deleted.
  std::array<std::string, 3> sweep_from;
  SweepDebt sweep_debt;
  ReserveRules reserve;
  bool uses_reserve = false;  // It holds for the writer's latest step.

 private:
  [[nodiscard]] StagedBatch& batch() noexcept { return committer_.batch(); }
  // Stages a page or a large value, as an edit if that pays.
  void stage_large(std::string_view key, std::string_view head, std::string_view bytes, bool is_page,
                   EditedParts edited = nullptr);

  Committer& committer_;
  const TimeSource& time_;
  const bool logs_edits_;
  // These two are kept for their memory.
  std::string head_;
  std::string edit_;
  std::size_t entries_added_ = 0;
  Gauge removed_ranges_{"armazem_store_flushed_ranges",
                        "Flushed ranges of keys whose records are still being deleted."};
};

}  // namespace armazem::rocks
