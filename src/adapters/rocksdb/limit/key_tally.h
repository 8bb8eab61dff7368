// Counts the keys of each database and their bytes, in memory (docs/design/eviction.md#counting).
//
// It *covers* the keys before a position, which slices move forward. Each write of a covered key reports what it replaces,
// so it must read that. When these reads have cost more than counting again would, and nobody has asked meanwhile, the tally
// stops. A value counts until it is stored as deleted, or until its whole database is flushed.
//
// Thread rule: the store's strand.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "adapters/rocksdb/commit/committer.h"
#include "adapters/rocksdb/range_removals.h"
#include "ports/key_ledger.h"

namespace armazem::rocks {

// What one key adds to the counts. It has no bytes if it adds nothing.
struct Weight {
  std::uint64_t bytes = 0;
  std::optional<std::uint64_t> expires_at_ms = {};
};
// `bytes` are those of the record's value.
[[nodiscard]] Weight weight_of(std::string_view key, const Record& record, std::string_view bytes);

class KeyTally {
 public:
  // Both must outlive it.
  KeyTally(Committer& committer, const RangeRemovals& removals) noexcept : committer_(committer), removals_(removals) {}

  // Call it before each batch and each use. It takes back what was reported for a batch that was not committed.
  void settle();

  // ---- writes

  [[nodiscard]] bool covers(std::string_view key) const noexcept { return key < covered_until_; }
  [[nodiscard]] Weight weigh(std::string_view key, const StoredRecord& stored) const;
  // The key must be covered, unless both weigh nothing.
  void replace(std::string_view key, const Weight& before, const Weight& after);
  // The records that these ranges hide weigh nothing afterwards, if they are whole databases.
  void note_removed(std::span<const RemovedRange> ranges);
  // Call it when a write reads a record only for the tally.
  void note_extra_read() noexcept { ++extra_reads_; }

  // ---- counting

  // Covers further keys, unless it has all.
  [[nodiscard]] Result<void> count_slice();
  [[nodiscard]] bool is_complete() const noexcept { return covered_until_ == end_of_client_keys; }
  // These include the staged batch.
  [[nodiscard]] const KeyCount& total() const noexcept { return counts_.back(); }
  [[nodiscard]] KeyCounts counts() const;
  // Takes a value out of counts that `counts` has returned.
  static void leave_out(KeyCounts& counts, std::string_view key, const Weight& weight);

  bool is_needed = false;  // While this is set, it never stops.

 private:
  static constexpr std::string_view end_of_client_keys = "\xFF";
  // The databases are followed by the keys that belong to none, and by the sum of all.
  static constexpr std::size_t without_database = redis_databases;
  static constexpr std::size_t of_all = redis_databases + 1;

  [[nodiscard]] static std::size_t index_of(std::string_view key);
  KeyCount& edit(std::size_t index);
  void stop() noexcept;

  Committer& committer_;
  const RangeRemovals& removals_;
  std::string covered_until_;
  std::array<KeyCount, of_all + 1> counts_{};
  std::vector<std::pair<std::size_t, KeyCount>> saved_;  // These are the counts before the staged batch.
  std::uint64_t recoveries_ = 0;
  std::uint64_t extra_reads_ = 0;  // It counts since somebody has asked.
};

}  // namespace armazem::rocks
