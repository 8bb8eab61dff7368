#include "adapters/rocksdb/limit/eviction.h"

#include <algorithm>
#include <utility>

#include "adapters/rocksdb/sweep/slice.h"
#include "core/running_flushes.h"
#include "io/log.h"

namespace armazem::rocks {
namespace {

constexpr std::chrono::seconds eviction_wait_max{1};  // A batch waits at most this long.
constexpr std::chrono::seconds pause_after_failed_eviction{10};

// Batches wait from this size on.
constexpr std::uint64_t usual_ceiling(std::uint64_t limit) noexcept { return limit + limit / 16; }
// The first round, which only takes a sample, begins at this size.
constexpr std::uint64_t sampled_from(std::uint64_t limit) noexcept { return limit - limit / 8; }

}  // namespace

DataLimit Eviction::limit() const {
  const MutexLock lock(mutex_);
  return wanted_;
}

void Eviction::set_limit(DataLimit limit) {
  const MutexLock lock(mutex_);
  if (std::exchange(wanted_, limit) != limit) is_limit_new_ = true;
}

void Eviction::prepare() {
  if (is_limit_new_.load(std::memory_order_relaxed) && is_limit_new_.exchange(false)) {
    const DataLimit before = std::exchange(limit_, limit());
    stager_.tally.is_needed = is_on();
    if (!before.evicts() || before.policy != limit_.policy) {
      order_.begin(limit_.policy);
      hand_.clear();
    }
    ceiling_bytes_ = std::numeric_limits<std::uint64_t>::max();
    limited_bytes_.set(0);
  }
  committer_.obey(limit_);
  if (!is_on()) return;
  stager_.tally.settle();
  if (!stager_.tally.is_complete() && time_.now() >= tries_again_at_) {
    ceiling_bytes_ = std::numeric_limits<std::uint64_t>::max();
    if (report(stager_.load_removals())) report(stager_.tally.count_slice());
  }
  const std::uint64_t bytes = stager_.tally.total().bytes;
  ceiling_bytes_ = std::max(usual_ceiling(limit_.bytes_max), std::min(ceiling_bytes_, bytes));
  limited_bytes_.set(static_cast<std::int64_t>(bytes));
}

bool Eviction::has_room(const KeyCount& before, std::uint64_t largest_bytes, bool drains) const noexcept {
  const std::uint64_t bytes = stager_.tally.total().bytes;
  if (drains) return bytes <= before.bytes + limit_.bytes_max;
  if (largest_bytes > limit_.bytes_max) return false;
  return bytes <= before.bytes || bytes - evictable_bytes(before) <= limit_.bytes_max;
}

bool Eviction::can_evict_above(std::uint64_t bytes) const noexcept {
  const KeyCount& total = stager_.tally.total();
  return stager_.tally.is_complete() && total.bytes > bytes && evictable_bytes(total) > 0 &&
         time_.now() >= tries_again_at_;
}

void Eviction::keep_up() {
  if (!is_on()) return;
  stager_.tally.settle();
  const KeyCount& total = stager_.tally.total();
  if (total.bytes - evictable_bytes(total) > ceiling_bytes_) return;  // No wait could bring the data below it.
  const MonotonicTime until = MonotonicClock::now() + eviction_wait_max;
  // A round that only takes a sample frees nothing, so a batch waits for just one of its slices.
  for (bool goes_on = true; goes_on && can_evict_above(ceiling_bytes_);) {
    goes_on = report(evict_slice()) && order_.has_cutoff() && MonotonicClock::now() < until;
  }
}

bool Eviction::evict_some() {
  prepare();
  if (!is_on()) return false;
  const auto has_work = [this] {
    return can_evict_above(order_.has_cutoff() ? limit_.bytes_max : sampled_from(limit_.bytes_max));
  };
  if (has_work() && !report(evict_slice())) return false;
  return has_work() || (!stager_.tally.is_complete() && time_.now() >= tries_again_at_);
}

// A failure loses nothing, so it must not stop the sweep or fail a batch.
bool Eviction::report(const Result<void>& done) {
  if (done) return true;
  // The store itself reports a full disk and a failed write, and they may end at any moment.
  const ErrorCode code = done.error().code;
  if (code != ErrorCode::data_damaged && code != ErrorCode::internal) return false;
  log::warn("keys cannot be evicted now; run 'armazem doctor'", {{"error", done.error().message}});
  tries_again_at_ = time_.now() + pause_after_failed_eviction;
  return false;
}

Result<void> Eviction::evict_slice() {
  if (auto begun = stager_.begin_clean_up(); !begun || !stager_.tally.is_complete()) return begun;
  const RecentUses& uses = committer_.uses();
  const KeyCount& total = stager_.tally.total();
  const std::uint64_t bytes_before = total.bytes;
  const std::uint64_t now_ms = time_.wall_ms();
  std::uint64_t evicted = 0;
  const auto visit = [&](std::string_view key, const StoredRecord& stored) {
    const Record& record = stored.record;
    if (record.tombstone || stager_.removals.hides(key, stored)) return true;
    const EvictionOrder::Candidate one{key, record.version.ms(), record.expires_at_ms};
    if (!order_.pass(one, uses, now_ms, total.bytes > limit_.bytes_max)) return true;
    stager_.bury(key, stored, tombstone_of_flushed(record, Tick::from_ms(now_ms)), Cause::eviction);
    evicted += record.live_at(now_ms) ? 1U : 0U;
    return total.bytes > limit_.bytes_max;
  };
  const Result<std::optional<std::string>> rest = walk_slice(committer_, client_keys_from(hand_), visit);
  if (!rest) return fail(rest.error());
  const DiskSpace& disk = committer_.space().disk();
  if (!disk.has_room_for(copies_on_disk * committer_.batch().operations.bytes())) return fail(disk.full_error());
  stager_.charge_sweep();
  if (auto committed = stager_.commit_clean_up(bytes_before - total.bytes); !committed) return committed;
  evicted_.add(evicted);
  limited_bytes_.set(static_cast<std::int64_t>(total.bytes));
  hand_ = rest->value_or("");
  if (*rest) return {};
  const std::uint64_t excess = total.bytes - std::min(total.bytes, limit_.bytes_max);
  order_.end_round(static_cast<double>(excess) /
                   static_cast<double>(std::max(evictable_bytes(total), std::uint64_t{1})));
  return {};
}

}  // namespace armazem::rocks
