#include "adapters/rocksdb/write/reserve_rules.h"

#include <algorithm>
#include <utility>

namespace armazem::rocks {
namespace {

// Beside a flood of rewrites, this leaves room for many smaller ones, such as heartbeats and the last page of a queue.
constexpr std::int64_t margin_per_replaced_byte = 128;
// A job that is out may be stored by its worker, and then return through the log and a table.
constexpr std::uint64_t copies_of_job_out = 3;
// Threads that share a connection hide their jobs, so a taking also leaves room for a few hundred like its largest.
constexpr std::uint64_t room_per_job_byte = 1024;
// The estimate also counts the finished jobs of idle workers. With this bound, those stop no queue while 25 MiB are free.
constexpr std::int64_t room_for_jobs_out_max = std::int64_t{16} << 20;

}  // namespace

// In a pipeline, the other commands could hide a taking. Its sender divides it after a refusal.
bool ReserveRules::is_taking(const Footprint& footprint, const ReserveClaim& claim) noexcept {
  using Pop = ReserveClaim::Pop;
  return claim.pop == Pop::in_pipeline || (claim.pop != Pop::none && !footprint.keeps_track());
}

std::uint64_t ReserveRules::room_for_jobs_out(const ReserveClaim& claim) const noexcept {
  const auto bytes_max = static_cast<std::uint64_t>(std::min(reserve_ / 8, room_for_jobs_out_max));
  const std::uint64_t seen_bytes = copies_of_job_out * (claim.jobs_out_bytes + claim.popped_bytes);
  return std::min(std::max(seen_bytes, room_per_job_byte * claim.largest_job_bytes), bytes_max);
}

ReserveRules::Admission ReserveRules::judge(const Footprint& footprint, const ReserveClaim& claim,
                                            std::uint64_t writable_bytes, MonotonicTime now) noexcept {
  using Sender = ReserveClaim::Sender;
  const bool blocks = claim.pop == ReserveClaim::Pop::blocking;
  const auto writable = static_cast<std::int64_t>(std::min(writable_bytes, static_cast<std::uint64_t>(reserve_)));
  full_room_ = std::max(full_room_, std::min(reserve_ / 16 * 3, writable / 5));
  if (now >= period_end_) {
    period_end_ = now + pause;
    period_base_ = used_overdraft() - credit();
  }
  if (claim.pop != ReserveClaim::Pop::none) note_pop(now);
  // A member of a sorted set returns to one, which needs no overdraft while its share is almost unused. Workers also wait
  // for signals in this way, while their jobs stay in the store.
  const bool can_return = blocks && footprint.shrinks_sorted_set() && used_shares() <= reserve_ / 32;
  if (is_taking(footprint, claim) && !can_return) {
    if (is_paused(now)) return Admission::refused;
    room_base_ = used_overdraft();
  }
  // A blocking pop grows only by the frame of its copy in the hand-over.
  if (blocks || claim.sender == Sender::hand_over) return Admission::admitted;
  const Footprint whole = counts_old_versions() ? footprint.with_old_versions() : footprint;
  const std::int64_t growth = whole.growth();
  if (growth <= 0) return Admission::admitted;
  const std::int64_t margin = std::min(margin_per_replaced_byte * (growth - footprint.growth()), full_room_ / 8);
  const Footprint::Kind kind = whole.kind();
  // A worker cannot start without its scripts, and storing one has no overdraft. So old versions must not prevent that.
  const std::int64_t used = footprint.has_keys() ? used_shares() + margin : sums.shares;
  if (kind != Footprint::Kind::push && used + growth <= share_of(kind, claim.sender)) return Admission::admitted;
  if (claim.sender == Sender::other) return Admission::refused;
  const auto jobs_out_bytes = static_cast<std::int64_t>(claim.jobs_out_bytes);
  // What adds no data needs the overdraft only until the next compaction, so it needs no pop.
  const bool is_open = now < open_until_ || jobs_out_bytes > 0 || footprint.growth() <= 0;
  return admits_overdraft(growth, jobs_out_bytes - margin, is_open, now) ? Admission::overdrawn : Admission::refused;
}

// Old versions count twice, so that they leave room for their compaction even if they also fill the overdraft.
std::int64_t ReserveRules::used_shares() const noexcept {
  return std::max<std::int64_t>(sums.shares, 0) + 2 * std::max<std::int64_t>(sums.old_in_shares, 0) - credit();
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

bool ReserveRules::admits_overdraft(std::int64_t growth, std::int64_t extra_room, bool is_open,
                                    MonotonicTime now) noexcept {
  const std::int64_t wanted = used_overdraft() - credit() + growth;
  // Compactions need the other half of the reserve.
  const bool is_admitted =
      is_open && wanted <= std::min(room_base_ + room_above(room_base_) + extra_room, reserve_ / 2);
  if (!is_admitted && growth > full_room_) return false;  // No room will ever hold it, so it says nothing of the pace.
  const std::int64_t needed = std::min(full_room_ / 4 * 3, (wanted - period_base_) * (job_time_max / pause));
  if (needed > room_above(is_admitted ? wanted : wanted - growth)) paused_until_ = now + pause;
  if (!is_admitted) period_base_ -= growth;
  return is_admitted;
}

// The disk is measured only between batches, and one batch can be large.
void ReserveRules::charge(const Footprint& footprint, Admission admission) noexcept {
  const std::int64_t rewritten = footprint.with_old_versions().growth() - std::max<std::int64_t>(footprint.growth(), 0);
  const bool is_in_overdraft = admission == Admission::overdrawn && counts_old_versions();
  (is_in_overdraft ? sums.old_in_overdraft : sums.old_in_shares) += std::max<std::int64_t>(rewritten, 0);
  charge(footprint.growth(), admission);
}

void ReserveRules::charge(std::int64_t growth, Admission admission) noexcept {
  (admission == Admission::overdrawn && growth > 0 ? sums.overdraft : sums.shares) += growth;
  const std::int64_t repaid = std::clamp<std::int64_t>(-sums.shares, 0, sums.overdraft);
  sums.shares += repaid;
  sums.overdraft -= repaid;
  if (counts_old_versions()) sums.old_in_overdraft += repaid;
}

void ReserveRules::note_disk(std::uint64_t used_reserve_bytes, std::uint64_t grown_bytes) noexcept {
  const std::int64_t added = std::max<std::int64_t>(sums.shares + sums.overdraft, 0);
  const std::int64_t excess = static_cast<std::int64_t>(grown_bytes) - added - reserve_ / 8;
  sums.old_in_overdraft = std::clamp<std::int64_t>(excess, 0, sums.old_in_overdraft);
  sums.old_in_shares = excess - sums.old_in_overdraft;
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
