#include "adapters/rocksdb/sweep/expendables.h"

#include <array>
#include <string_view>
#include <utility>

#include "adapters/rocksdb/sweep/slice.h"
#include "io/log.h"

namespace armazem::rocks {
namespace {

// The internal keys of each kind begin so (docs/internals/formats.md#internal-keys).
constexpr std::array<std::string_view, 3> expendable_kinds = {"receipt ", "cursor ", "poll "};
constexpr std::uint64_t expendable_bytes_min = std::uint64_t{1} << 20;
constexpr std::uint64_t expendable_after_ms = 60'000;
constexpr std::chrono::seconds pause_between_rounds{5};
constexpr std::chrono::hours round_warning_interval{1};

KeyRange range_of_kind(std::string_view kind) {
  KeyRange range{Key::internal(kind).text(), Key::internal(kind).text()};
  ++range.end.back();
  return range;
}

}  // namespace

// A failure loses nothing, and the next round tries again.
bool Expendables::evict_some() {
  if (!committer_.space().disk().is_full()) {
    ranges_.clear();
    return false;
  }
  if (ranges_.empty() && time_.now() >= next_round_at_) begin_round();
  if (ranges_.empty()) return false;
  std::optional<std::string> rest = evict_slice(ranges_.back()).value_or(std::nullopt);
  if (rest) {
    ranges_.back().first = std::move(*rest);
  } else {
    ranges_.pop_back();
  }
  next_round_at_ = time_.now() + pause_between_rounds;
  return !ranges_.empty();
}

void Expendables::begin_round() {
  next_round_at_ = time_.now() + pause_between_rounds;
  const Engine& engine = *committer_.drained().engine();
  for (const std::string_view kind : expendable_kinds) {
    KeyRange keys = range_of_kind(kind);
    const rocksdb::Range range(keys.first, keys.end);
    std::uint64_t bytes = 0;
    engine.db->GetApproximateSizes(engine.records(), &range, 1, &bytes).PermitUncheckedError();
    if (bytes > expendable_bytes_min) ranges_.push_back(std::move(keys));
  }
  if (ranges_.empty() || time_.now() < warns_again_at_) return;
  warns_again_at_ = time_.now() + round_warning_interval;
  log::warn("the disk is full, so receipts, cursors or times of polls are kept for only a minute");
}

Result<std::optional<std::string>> Expendables::evict_slice(const KeyRange& range) {
  if (auto begun = stager_.begin_clean_up(); !begun) return fail(std::move(begun.error()));
  const std::uint64_t now_ms = time_.wall_ms();
  std::uint64_t freed_bytes = 0;
  const auto remove_if_old = [&](std::string_view key, const StoredRecord& stored) {
    if (stored.record.version.ms() + expendable_after_ms > now_ms) return true;
    stager_.stage_internal_deletion(key, Before(key, stored));
    committer_.batch().garbage_bytes += stored.value.size();
    freed_bytes += key.size() + stored.value.size();
    return true;
  };
  Result<std::optional<std::string>> rest = walk_slice(committer_, range, remove_if_old);
  if (!rest) return rest;
  if (auto committed = stager_.commit_clean_up(freed_bytes); !committed) return fail(std::move(committed.error()));
  return rest;
}

}  // namespace armazem::rocks
