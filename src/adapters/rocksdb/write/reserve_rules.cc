#include "adapters/rocksdb/write/reserve_rules.h"

#include <algorithm>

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
  if (claim.pop != ReserveClaim::Pop::none) note_pop(now, blocks ? static_cast<std::int64_t>(claim.popped_bytes) : 0);
  // A member of a sorted set returns to one, which needs no overdraft while its share is almost unused. Workers also wait
  // for signals in this way, while their jobs stay in the store.
  const bool can_return = blocks && footprint.shrinks_sorted_set() && sums.shares <= reserve_ / 32;
  if (is_taking(footprint, claim) && !can_return && !resume_takings(now)) return Admission::refused;
  // A blocking pop grows only by the frame of its copy in the hand-over.
  if (growth <= 0 || blocks || claim.sender == Sender::hand_over) return Admission::admitted;
  const Footprint::Kind kind = footprint.kind();
  if (kind != Footprint::Kind::push && sums.shares + growth <= share_of(kind, claim.sender)) return Admission::admitted;
  const auto writable = static_cast<std::int64_t>(std::min(writable_bytes, static_cast<std::uint64_t>(reserve_)));
  const bool overdraws = claim.sender != Sender::other && admits_overdraft(growth, writable, now);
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
  if (is_paused(now) || room_above(base) < reserve_ / 32) return false;
  sums.base = base;
  return true;
}

// What a closed overdraft refuses counts as used. So fast producers show their speed before the first job is out.
bool ReserveRules::admits_overdraft(std::int64_t growth, std::int64_t writable_bytes, MonotonicTime now) noexcept {
  const std::int64_t room = room_above(sums.base);
  std::int64_t used = sums.overdraft + std::min<std::int64_t>(sums.shares, 0) - sums.base;
  const bool is_open = now < open_until_;
  const bool is_admitted = is_open && used + growth <= room + kept_bytes_;
  if (is_admitted) used += growth;
  if (!is_open) {
    refused_bytes_ = growth + (now < refused_at_ + pause ? refused_bytes_ : 0);
    refused_at_ = now;
    used += refused_bytes_;
  }
  if (used > std::min(room, writable_bytes) / 4) paused_until_ = now + pause;
  return is_admitted;
}

void ReserveRules::charge(std::int64_t growth, Admission admission) noexcept {
  (admission == Admission::overdrawn ? sums.overdraft : sums.shares) += growth;
  const std::int64_t repaid = std::clamp<std::int64_t>(-sums.shares, 0, sums.overdraft);
  sums.shares += repaid;
  sums.overdraft -= repaid;
  sums.base = std::min(sums.base, sums.overdraft);
}

void ReserveRules::note_pop(MonotonicTime now, std::int64_t kept_bytes) noexcept {
  kept_bytes_ = std::max(kept_bytes, now < open_until_ ? kept_bytes_ : 0);
  open_until_ = now + job_time_max;
}

void ReserveRules::limit_growth(std::uint64_t used_reserve_bytes) noexcept {
  for (std::int64_t* const sum : {&sums.shares, &sums.overdraft, &sums.base}) {
    *sum = std::min(*sum, static_cast<std::int64_t>(used_reserve_bytes));
  }
}

void ReserveRules::reset() noexcept {
  sums = {};
  refused_bytes_ = 0;
  paused_until_ = MonotonicTime::min();
}

}  // namespace armazem::rocks
