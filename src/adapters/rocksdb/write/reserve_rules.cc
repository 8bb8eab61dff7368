#include "adapters/rocksdb/write/reserve_rules.h"

#include <algorithm>
#include <utility>

namespace armazem::rocks {

// In a pipeline, the other commands could hide a taking. Its sender divides it after a refusal.
bool ReserveRules::is_taking(const Footprint& footprint, const ReserveClaim& claim) noexcept {
  using Pop = ReserveClaim::Pop;
  return claim.pop == Pop::in_pipeline || (claim.pop != Pop::none && !footprint.keeps_track());
}

ReserveRules::Admission ReserveRules::judge(const Footprint& footprint, const ReserveClaim& claim,
                                            std::uint64_t writable_bytes, MonotonicTime now) noexcept {
  using Sender = ReserveClaim::Sender;
  const std::int64_t growth = footprint.growth();
  const bool blocks = claim.pop == ReserveClaim::Pop::blocking;
  if (claim.pop != ReserveClaim::Pop::none) note_pop(now);
  // A member of a sorted set returns to one, which needs no overdraft while its share is almost unused. Workers also wait
  // for signals in this way, while their jobs stay in the store.
  const bool can_return = blocks && footprint.shrinks_sorted_set() && sums.shares <= reserve_ / 32;
  if (is_taking(footprint, claim) && !can_return && !resume_takings(now)) return Admission::refused;
  // A blocking pop grows only by the frame of its copy in the hand-over.
  if (growth <= 0 || blocks || claim.sender == Sender::hand_over) return Admission::admitted;
  const Footprint::Kind kind = footprint.kind();
  if (kind != Footprint::Kind::push && sums.shares + growth <= share_of(kind, claim.sender)) return Admission::admitted;
  const auto writable = static_cast<std::int64_t>(std::min(writable_bytes, static_cast<std::uint64_t>(reserve_)));
  const bool overdraws = claim.sender != Sender::other &&
                         admits_overdraft(growth, static_cast<std::int64_t>(claim.jobs_out_bytes), writable, now);
  return overdraws ? Admission::overdrawn : Admission::refused;
}

// A new connection gets a little more, so that a worker can register although others have used up the share.
std::int64_t ReserveRules::share_of(Footprint::Kind kind, ReserveClaim::Sender sender) const noexcept {
  switch (kind) {
    case Footprint::Kind::cached_string: return reserve_ / 32;
    case Footprint::Kind::bookkeeping: return reserve_ / 32 * (sender == ReserveClaim::Sender::new_connection ? 5 : 4);
    case Footprint::Kind::removal: return reserve_ / 4;
    case Footprint::Kind::push: break;
  }
  return 0;
}

bool ReserveRules::resume_takings(MonotonicTime now) noexcept {
  const bool needs_new_room = sums.overdraft - sums.base > room_above(sums.base) / 4;
  const std::int64_t base = needs_new_room ? sums.overdraft : sums.base;
  if (is_paused(now) || (room_above(base) < reserve_ / 32 && now < asked_at_ + long_pause)) return false;
  sums.base = base;
  return true;
}

// This is a leaky bucket that holds `quarter_bytes`, and empties within a pause.
bool ReserveRules::is_fast(std::int64_t growth, std::int64_t quarter_bytes, MonotonicTime now) noexcept {
  const double leaked = std::chrono::duration<double>(now - std::exchange(asked_at_, now)) / pause;
  bucket_ = std::max(std::min(bucket_, 1.0) - leaked, 0.0) +
            static_cast<double>(growth) / static_cast<double>(std::max<std::int64_t>(quarter_bytes, 1));
  return bucket_ > 1;
}

// Fast producers pause the takings also while the overdraft is closed. So they show their speed before a job is out.
bool ReserveRules::admits_overdraft(std::int64_t growth, std::int64_t jobs_out_bytes, std::int64_t writable_bytes,
                                    MonotonicTime now) noexcept {
  const std::int64_t room = room_above(sums.base);
  std::int64_t used = sums.overdraft + std::min<std::int64_t>(sums.shares, 0) - sums.base;
  const bool is_open = now < open_until_ || jobs_out_bytes > 0;
  // Large jobs need more than the room to return. Compactions need the other half of the reserve.
  const bool is_admitted = is_open && used + growth <= std::min(room + jobs_out_bytes, reserve_ / 2 - sums.base);
  if (is_admitted) used += growth;
  const std::int64_t quarter = std::min(room, writable_bytes) / 4;
  const bool is_ahead = is_fast(growth, quarter, now) || sums.overdraft > room_above(0);
  if (is_ahead && (!is_open || used > quarter)) paused_until_ = now + pause;
  return is_admitted;
}

void ReserveRules::charge(std::int64_t growth, Admission admission) noexcept {
  (admission == Admission::overdrawn ? sums.overdraft : sums.shares) += growth;
  const std::int64_t repaid = std::clamp<std::int64_t>(-sums.shares, 0, sums.overdraft);
  sums.shares += repaid;
  sums.overdraft -= repaid;
  sums.base = std::min(sums.base, sums.overdraft);
}

void ReserveRules::limit_growth(std::uint64_t used_reserve_bytes) noexcept {
  for (std::int64_t* const sum : {&sums.shares, &sums.overdraft, &sums.base}) {
    *sum = std::min(*sum, static_cast<std::int64_t>(used_reserve_bytes));
  }
}

void ReserveRules::reset() noexcept {
  sums = {};
  paused_until_ = MonotonicTime::min();
}

}  // namespace armazem::rocks
