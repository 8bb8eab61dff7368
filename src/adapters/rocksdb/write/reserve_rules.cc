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
  const auto writable = static_cast<std::int64_t>(std::min(writable_bytes, static_cast<std::uint64_t>(reserve_)));
  full_room_ = std::max(full_room_, std::min(reserve_ / 16 * 3, writable / 5));
  if (now >= period_end_) {
    period_end_ = now + pause;
    period_base_ = sums.overdraft - credit();
  }
  if (claim.pop != ReserveClaim::Pop::none) note_pop(now);
  // A member of a sorted set returns to one, which needs no overdraft while its share is almost unused. Workers also wait
  // for signals in this way, while their jobs stay in the store.
  const bool can_return = blocks && footprint.shrinks_sorted_set() && sums.shares <= reserve_ / 32;
  if (is_taking(footprint, claim) && !can_return) {
    if (is_paused(now)) return Admission::refused;
    room_base_ = sums.overdraft;
  }
  // A blocking pop grows only by the frame of its copy in the hand-over.
  if (blocks || claim.sender == Sender::hand_over) return Admission::admitted;
  if (footprint.is_large_overwrite() && old_version_bytes_ > reserve_ / 4) return Admission::refused;
  if (growth <= 0) return Admission::admitted;
  const Footprint::Kind kind = footprint.kind();
  if (kind != Footprint::Kind::push && sums.shares + growth <= share_of(kind, claim.sender)) return Admission::admitted;
  const bool overdraws =
      claim.sender != Sender::other && admits_overdraft(growth, static_cast<std::int64_t>(claim.jobs_out_bytes), now);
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

std::int64_t ReserveRules::room_above(std::int64_t overdraft) const noexcept {
  return std::min(full_room_, (full_room_ / 3 * 8 - overdraft) / 2);
}

bool ReserveRules::admits_overdraft(std::int64_t growth, std::int64_t jobs_out_bytes, MonotonicTime now) noexcept {
  const std::int64_t wanted = sums.overdraft - credit() + growth;
  const bool is_open = now < open_until_ || jobs_out_bytes > 0;
  // Compactions need the other half of the reserve.
  const bool is_admitted =
      is_open && wanted <= std::min(room_base_ + room_above(room_base_) + jobs_out_bytes, reserve_ / 2);
  if (!is_admitted && growth > full_room_) return false;  // No room will ever hold it, so it says nothing of the pace.
  const std::int64_t needed = std::min(full_room_ / 4 * 3, (wanted - period_base_) * (job_time_max / pause));
  if (needed > room_above(is_admitted ? wanted : wanted - growth)) paused_until_ = now + pause;
  if (!is_admitted) period_base_ -= growth;
  return is_admitted;
}

void ReserveRules::charge(std::int64_t growth, Admission admission) noexcept {
  (admission == Admission::overdrawn ? sums.overdraft : sums.shares) += growth;
  const std::int64_t repaid = std::min(credit(), sums.overdraft);
  sums.shares += repaid;
  sums.overdraft -= repaid;
}

void ReserveRules::note_disk(std::uint64_t used_reserve_bytes, std::uint64_t grown_bytes) noexcept {
  const std::int64_t added = std::max<std::int64_t>(sums.shares + sums.overdraft, 0);
  old_version_bytes_ = static_cast<std::int64_t>(grown_bytes) - added;
  for (std::int64_t* const sum : {&sums.shares, &sums.overdraft}) {
    *sum = std::min(*sum, static_cast<std::int64_t>(used_reserve_bytes));
  }
}

void ReserveRules::reset() noexcept {
  sums = {};
  full_room_ = room_base_ = 0;
  paused_until_ = period_end_ = MonotonicTime::min();
}

}  // namespace armazem::rocks
