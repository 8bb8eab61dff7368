#include "adapters/rocksdb/reserve_rules.h"

namespace armazem::rocks {
namespace {

constexpr std::int64_t lock_bytes_max = 256;

}  // namespace

void Footprint::add_key(const std::optional<ValueOutline>& before, const std::optional<ValueOutline>& after) noexcept {
  const std::uint64_t old_members = before ? before->members : 0;
  removes_ = removes_ || (before && (!after || after->members < old_members));
  if (!after) return;
  const bool has_more = after->members > old_members;
  const bool is_set = after->shape == Shape::string && !after->is_edit;
  pushes_ = pushes_ || (after->shape == Shape::list && has_more) || (is_set && !after->expires);
  sets_string_ = sets_string_ || is_set;
  creates_key_ = creates_key_ || !before;
  adds_to_stream_ = adds_to_stream_ || (after->shape == Shape::stream && has_more);
  changes_hash_ = changes_hash_ || after->shape == Shape::hash;
}

Footprint::Kind Footprint::kind() const noexcept {
  if (removes_) return Kind::removal;
  // BullMQ reports the progress of a job in its hash and in a stream of events.
  const bool reports_event = changes_hash_ && !creates_key_;
  if (pushes_ || (adds_to_stream_ && !reports_event)) return Kind::push;
  return sets_string_ && growth_ > lock_bytes_max ? Kind::cached_string : Kind::bookkeeping;
}

// Compactions need the rest of the reserve.
bool ReserveRules::admits(const Footprint& footprint) const noexcept {
  if (footprint.growth() <= 0) return true;
  const std::int64_t growth = growth_ + footprint.growth();
  switch (footprint.kind()) {
    case Footprint::Kind::cached_string: return growth <= reserve_ / 32;
    case Footprint::Kind::bookkeeping: return growth <= reserve_ / 8;
    case Footprint::Kind::removal: return growth <= reserve_ / 4;
    case Footprint::Kind::push: break;
  }
  return false;
}

}  // namespace armazem::rocks
