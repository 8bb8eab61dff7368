#include "adapters/rocksdb/write/reserve_pass.h"

#include <algorithm>

namespace armazem::rocks {
namespace {

// A blocking pop keeps a copy of its job, and adds at most this much to it.
constexpr std::int64_t hand_over_bytes_max = 4096;
// Other writes leave the room that the jobs that are out need, and that for handing out one of this size.
constexpr std::uint64_t next_job_bytes = std::uint64_t{2} << 20;
// Workers need small writes, such as locks and the pending entries of streams. These leave only a quarter of that room.
constexpr std::int64_t lock_or_claim_bytes_max = 8192;

}  // namespace

ReservePass::ReservePass(WriteSpace& space, ReserveRules rules, const Batch& batch, BatchResult& result,
                         Deadline deadline)
    : space_(space), rules_(rules), batch_(batch), result_(result), deadline_(deadline) {
  rules_.limit_growth(space.disk().used_reserve_bytes());
}

Transaction* ReservePass::transaction_at(std::uint32_t item) const noexcept {
  return item < batch_.mutations.size() ? nullptr : batch_.transactions[item - batch_.mutations.size()].get();
}

void ReservePass::judge_transaction(std::uint32_t item, Workspace& workspace) {
  const std::optional<Footprint> footprint = meter_.measure(workspace);
  const Room room = footprint ? claim_room(item, *footprint) : Room::granted;
  if (room != Room::granted) return turn_away(item, room);
  admitted_.push_back(item);
}

void ReservePass::judge_deletes(std::span<const std::uint32_t> items, Workspace& workspace) {
  rules_.charge(meter_.measure(workspace).value_or(Footprint()));
  admitted_.assign(items.begin(), items.end());
}

void ReservePass::judge_size(std::uint64_t batch_bytes) {
  if (admitted_.empty()) {
    is_dropped_ = true;
    return;
  }
  const Room room = find_room(admitted_.front(), copies_on_disk * batch_bytes + kept_free_bytes_);
  if (room == Room::granted) return;
  // Nobody knows whose bytes these are. So half of the transactions make way, until one is alone.
  const std::size_t kept = transaction_at(admitted_.front()) != nullptr ? admitted_.size() / 2 : 0;
  for (const std::uint32_t item : std::span(admitted_).subspan(kept)) turn_away(item, kept > 0 ? Room::coming : room);
  admitted_.resize(kept);
}

Room ReservePass::claim_room(std::uint32_t item, const Footprint& footprint) {
  auto* const job = dynamic_cast<JobTransaction*>(transaction_at(item));
  if (job != nullptr && job->taking.bytes > 0 && !job->taking.is_certain) job->taking.taken = footprint.taken();
  PutsBack puts_back = job != nullptr ? job->puts_back : PutsBack::no;
  const std::int64_t growth = std::max<std::int64_t>(footprint.growth(), 0);
  std::uint64_t handed_out_bytes = handed_out_bytes_;
  std::uint64_t kept_free_bytes = 0;
  if (job != nullptr && job->taking.hands_out()) {
    if (!rules_.admits_handing_out()) return Room::refused;
    handed_out_bytes += job->taking.bytes;
    kept_free_bytes = rules_.room_to_put_back(handed_out_bytes);
    if (growth <= hand_over_bytes_max) puts_back = PutsBack::yes;
  } else if (puts_back != PutsBack::yes && growth > 0 && footprint.kind() != Footprint::Kind::removal) {
    kept_free_bytes = rules_.room_to_put_back(next_job_bytes) / (growth <= lock_or_claim_bytes_max ? 4 : 1);
  }
  if (!rules_.admits(footprint, puts_back)) return Room::refused;
  const Room room = find_room(item, copies_on_disk * static_cast<std::uint64_t>(growth) + kept_free_bytes);
  if (room != Room::granted) return room;
  rules_.charge(footprint);
  handed_out_bytes_ = handed_out_bytes;
  kept_free_bytes_ = std::max(kept_free_bytes_, kept_free_bytes);
  return room;
}

// All writes would wait with this one. So it makes way for them if it is cheap to decide again.
Room ReservePass::find_room(std::uint32_t item, std::uint64_t bytes) {
  const Transaction* const transaction = transaction_at(item);
  if (transaction != nullptr && !transaction->is_large) return space_.room_for(bytes);
  return space_.wait_for_room(bytes, deadline_) ? Room::granted : Room::refused;
}

void ReservePass::turn_away(std::uint32_t item, Room room) {
  is_dropped_ = true;
  if (item < batch_.mutations.size()) {
    result_.outcomes[item] = refused_outcome();
  } else {
    result_.endings[item - batch_.mutations.size()] = room == Room::coming ? Ending::postponed : Ending::refused;
  }
}

}  // namespace armazem::rocks
