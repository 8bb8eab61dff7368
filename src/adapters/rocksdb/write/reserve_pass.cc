#include "adapters/rocksdb/write/reserve_pass.h"

#include <algorithm>

namespace armazem::rocks {
namespace {

// A taking leaves at least the room for its own job, and this much for what else its worker writes.
constexpr std::uint64_t workers_bytes = std::uint64_t{2} << 20;

}  // namespace

ReservePass::ReservePass(WriteSpace& space, ReserveRules& rules, const Batch& batch, BatchResult& result,
                         Deadline deadline, MonotonicTime now)
    : space_(space), rules_(rules), batch_(batch), result_(result), deadline_(deadline), now_(now) {}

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
  rules_.charge(meter_.measure(workspace).value_or(Footprint()).growth());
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
  ReserveClaim& claim = transaction_at(item)->reserve;
  const ReserveRules::Admission admission = rules_.judge(footprint, claim, space_.disk().writable_bytes(), now_);
  if (admission == ReserveRules::Admission::refused) return Room::refused;
  const bool is_delete = footprint.kind() == Footprint::Kind::removal && footprint.growth() <= 0;
  std::uint64_t kept_free_bytes = is_delete ? 0 : deletes_bytes;
  if (ReserveRules::is_taking(footprint, claim)) {
    const std::uint64_t own_bytes = workers_bytes + copies_on_disk * claim.popped_bytes;
    kept_free_bytes = deletes_bytes + std::max(own_bytes, rules_.room_for_jobs_out(claim));
  }
  const auto growth = static_cast<std::uint64_t>(std::max<std::int64_t>(footprint.growth(), 0));
  const Room room = find_room(item, copies_on_disk * growth + kept_free_bytes);
  if (room != Room::granted) return room;
  rules_.charge(footprint, admission);
  claim.has_overdrawn = admission == ReserveRules::Admission::overdrawn;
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
    if (room != Room::refused) return;
    if (transaction_at(item)->reserve.pop != ReserveClaim::Pop::none) {
      ++refused_pops_;
    } else {
      space_.note_refusal(space_.disk().writable_bytes());
    }
  }
}

}  // namespace armazem::rocks
