// The ranges that were removed in one step, but whose records are still stored (docs/design/collections.md).
//
// Each removal has the next number. A record that is written into such a range notes the newest number. So the rule is:
// a range hides a value whose number is lower than its own. Everybody sees a tombstone in its place, and the writer
// stores that same tombstone later (burial.cc).
//
// All this is the value of one internal record, so snapshots, backups and the archive have it with the records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "adapters/rocksdb/record_codec.h"
#include "core/key_range.h"

namespace armazem::rocks {

inline constexpr std::string_view range_removals_key = "\xFFremoved ranges";

// Returns the Redis database whose end the range has. A flush of a prefix has another end.
[[nodiscard]] std::optional<int> database_flushed_by(const KeyRange& range);

class RangeRemovals {
 public:
  [[nodiscard]] static Result<RangeRemovals> decode(std::string_view bytes);
  [[nodiscard]] std::string encode() const;

  [[nodiscard]] bool empty() const noexcept { return ranges_.empty(); }
  [[nodiscard]] std::size_t size() const noexcept { return ranges_.size(); }
  // Returns nullopt unless the record is hidden.
  [[nodiscard]] std::optional<Record> tombstone_for(std::string_view key, const StoredRecord& stored) const;
  [[nodiscard]] bool hides(std::string_view key, const StoredRecord& stored) const noexcept {
    return hider_of(key, stored) != nullptr;
  }
  // These two tell a flush of a whole Redis database from that of a prefix.
  [[nodiscard]] bool hides_with_its_database(std::string_view key, const StoredRecord& stored) const;
  [[nodiscard]] bool has_prefixes() const;
  // Returns what a value must note if it is written now. That is 0 outside of the ranges.
  [[nodiscard]] std::uint64_t number_for(std::string_view key) const noexcept;

  // Removing a range again and again keeps at most two entries for it.
  void add(std::span<const RemovedRange> removed);

  // The ranges take turns, and a new one goes first. So a small one does not wait for a large one.
  [[nodiscard]] const KeyRange& next() const noexcept { return ranges_.back().keys; }
  // The next range hides no record before `rest` any more. With nullopt, it hides none at all.
  void end_turn(std::optional<std::string> rest);

 private:
  struct Range : RemovedRange {
    std::uint64_t number = 0;
  };
  [[nodiscard]] const Range* hider_of(std::string_view key, const StoredRecord& stored) const noexcept;

  std::uint64_t newest_number_ = 0;
  std::vector<Range> ranges_;
};

}  // namespace armazem::rocks
