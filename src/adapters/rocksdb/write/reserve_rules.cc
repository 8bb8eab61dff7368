#include "adapters/rocksdb/write/reserve_rules.h"

#include <algorithm>

namespace armazem::rocks {
namespace {

constexpr std::int64_t lock_bytes_max = 256;
constexpr std::int64_t worker_script_bytes_max = std::int64_t{128} << 10;
constexpr std::int64_t jobs_out_bytes_max = std::int64_t{16} << 20;

bool is_queue(Shape shape) noexcept { return shape == Shape::list || shape == Shape::sorted_set; }

}  // namespace

void Footprint::add_key(const std::optional<ValueOutline>& before, const std::optional<ValueOutline>& after) noexcept {
  has_keys_ = true;
  const std::uint64_t old_members = before ? before->members : 0;
  if (before && (!after || after->members < old_members)) {
    removes_ = true;
    leaves_queue_ = leaves_queue_ || is_queue(before->shape) || before->shape == Shape::set;
    shrinks_hash_ = shrinks_hash_ || before->shape == Shape::hash;
  }
  if (!after) return;
  const bool has_more = after->members > old_members;
  const bool is_set = after->shape == Shape::string && !after->is_edit;
  enters_queue_ = enters_queue_ || (is_queue(after->shape) && has_more);
  pushes_ = pushes_ || (after->shape == Shape::list && has_more) || (is_set && !after->expires);
  sets_string_ = sets_string_ || is_set;
  creates_key_ = creates_key_ || !before;
  adds_to_stream_ = adds_to_stream_ || (after->shape == Shape::stream && has_more);
  changes_hash_ = changes_hash_ || after->shape == Shape::hash;
}

Footprint::Kind Footprint::kind() const noexcept {
  if (removes_ || (!has_keys_ && growth_ <= worker_script_bytes_max)) return Kind::removal;
  // BullMQ reports the progress of a job in its hash and in a stream of events.
  const bool reports_event = changes_hash_ && !creates_key_;
  if (pushes_ || (adds_to_stream_ && !reports_event)) return Kind::push;
  return sets_string_ && growth_ > lock_bytes_max ? Kind::cached_string : Kind::bookkeeping;
}

// A library that keeps its jobs in hashes has only their ids in its queues.
Taken Footprint::taken() const noexcept {
  if (!leaves_queue_) return Taken::nothing;
  return enters_queue_ || shrinks_hash_ ? Taken::within_store : Taken::out_of_store;
}

// Compactions need the other half of the reserve.
bool ReserveRules::admits(const Footprint& footprint, PutsBack puts_back) const noexcept {
  if (footprint.growth() <= 0) return true;
  const std::int64_t growth = growth_ + footprint.growth();
  switch (puts_back) {
    case PutsBack::yes: return growth <= reserve_ / 2;
    case PutsBack::perhaps: return growth <= part_of(footprint.kind()) + reserve_ / 16;
    case PutsBack::no: break;
  }
  return footprint.kind() != Footprint::Kind::push && growth <= part_of(footprint.kind());
}

void ReserveRules::limit_growth(std::uint64_t used_reserve_bytes) noexcept {
  growth_ = std::min(growth_, static_cast<std::int64_t>(used_reserve_bytes));
}

// A job is written twice, to the log and to a table.
std::uint64_t ReserveRules::room_to_put_back(std::uint64_t job_bytes) const noexcept {
  return 2 * job_bytes + static_cast<std::uint64_t>(std::min(reserve_ / 8, jobs_out_bytes_max));
}

std::int64_t ReserveRules::part_of(Footprint::Kind kind) const noexcept {
  switch (kind) {
    case Footprint::Kind::cached_string: return reserve_ / 32;
    case Footprint::Kind::bookkeeping: return reserve_ / 8;
    case Footprint::Kind::removal: return reserve_ / 4;
    case Footprint::Kind::push: break;
  }
  return 0;
}

}  // namespace armazem::rocks
