#include "adapters/rocksdb/range_removals.h"

#include <algorithm>
#include <utility>

#include "core/redis_names.h"
#include "core/running_flushes.h"

namespace armazem::rocks {

std::optional<int> database_flushed_by(const KeyRange& range) {
  const std::optional<int> database = redis_database_of_key(range.first);
  return database && range.end == range_of_redis_keys(redis_database_prefix(*database)).end ? database : std::nullopt;
}

Result<RangeRemovals> RangeRemovals::decode(std::string_view bytes) {
  RangeRemovals found;
  ByteReader in(bytes);
  found.newest_number_ = in.varint();
  bool is_valid = in.ok();
  while (is_valid && !in.rest().empty()) {
    Range& range = found.ranges_.emplace_back();
    range.number = in.varint();
    range.tick = Tick(in.varint());
    range.keys.first = in.text(bytes.size());
    range.keys.end = in.text(bytes.size());
    is_valid = in.ok() && range.number <= found.newest_number_ && range.keys.end <= "\xFF";
  }
  if (!is_valid) return fail(ErrorCode::data_damaged, "the record of removed ranges has a wrong form");
  return found;
}

std::string RangeRemovals::encode() const {
  std::string out;
  put_varint(out, newest_number_);
  for (const Range& range : ranges_) {
    put_varint(out, range.number);
    put_varint(out, range.tick.bits());
    put_text(out, range.keys.first);
    put_text(out, range.keys.end);
  }
  return out;
}

// The newest range counts, so that the tombstone does not depend on whose turn it is.
const RangeRemovals::Range* RangeRemovals::hider_of(std::string_view key, const StoredRecord& stored) const noexcept {
  const Range* newest = nullptr;
  for (const Range& range : ranges_) {
    if (range.number > (newest != nullptr ? newest->number : stored.removal) && range.keys.contains(key))
      newest = &range;
  }
  return stored.record.tombstone ? nullptr : newest;
}

std::optional<Record> RangeRemovals::tombstone_for(std::string_view key, const StoredRecord& stored) const {
  const Range* const range = hider_of(key, stored);
  if (range == nullptr) return std::nullopt;
  return tombstone_of_flushed(stored.record, range->tick);
}

bool RangeRemovals::hides_with_its_database(std::string_view key, const StoredRecord& stored) const {
  return std::ranges::any_of(ranges_, [&](const Range& range) {
    return range.number > stored.removal && range.keys.contains(key) && database_flushed_by(range.keys);
  });
}

bool RangeRemovals::has_prefixes() const {
  return std::ranges::any_of(ranges_, [](const Range& range) { return !database_flushed_by(range.keys); });
}

std::uint64_t RangeRemovals::number_for(std::string_view key) const noexcept {
  const bool is_inside = std::ranges::any_of(ranges_, [key](const Range& range) { return range.keys.contains(key); });
  return is_inside ? newest_number_ : 0;
}

// A new range replaces what is left of its earlier removals. But the one that has come furthest goes on, or frequent
// removals would never reach the end of the range.
void RangeRemovals::add(std::span<const RemovedRange> removed) {
  ++newest_number_;
  for (const RemovedRange& one : removed) {
    const auto is_rest = [&one](const Range& range) {
      return range.keys.end == one.keys.end && range.keys.first >= one.keys.first;
    };
    Range furthest{one};
    for (const Range& range : ranges_) {
      if (is_rest(range) && range.keys.first > furthest.keys.first) furthest = range;
    }
    std::erase_if(ranges_, [&](const Range& range) { return is_rest(range) && range.number != furthest.number; });
    ranges_.push_back({one, newest_number_});
  }
}

void RangeRemovals::end_turn(std::optional<std::string> rest) {
  if (!rest) return ranges_.pop_back();
  ranges_.back().keys.first = std::move(*rest);
  std::ranges::rotate(ranges_, ranges_.end() - 1);
}

}  // namespace armazem::rocks
