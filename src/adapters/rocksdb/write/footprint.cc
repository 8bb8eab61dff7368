#include "adapters/rocksdb/write/footprint.h"

namespace armazem::rocks {
namespace {

constexpr std::int64_t lock_bytes_max = 256;
constexpr std::int64_t worker_script_bytes_max = std::int64_t{128} << 10;

}  // namespace

void Footprint::add_key(const std::optional<ValueOutline>& before, const std::optional<ValueOutline>& after) noexcept {
  has_keys_ = true;
  const std::uint64_t old_members = before ? before->members : 0;
  if (before && (!after || after->members < old_members)) {
    removes_ = true;
    shrinks_sorted_set_ = shrinks_sorted_set_ || before->shape == Shape::sorted_set;
    deletes_hash_ = deletes_hash_ || (before->shape == Shape::hash && !after);
  }
  if (!after) return;
  const bool has_more = after->members > old_members;
  const bool is_set = after->shape == Shape::string && !after->is_edit;
  enters_queue_ = enters_queue_ || (has_more && (after->shape == Shape::list || after->shape == Shape::sorted_set));
  pushes_ = pushes_ || (after->shape == Shape::list && has_more) || (is_set && !after->expires);
  sets_string_ = sets_string_ || is_set;
  creates_key_ = creates_key_ || !before;
  adds_to_stream_ = adds_to_stream_ || (after->shape == Shape::stream && has_more);
  changes_hash_ = changes_hash_ || after->shape == Shape::hash;
}

Footprint Footprint::with_old_versions() const noexcept {
  Footprint whole = *this;
  whole.growth_ = written_bytes_;
  return whole;
}

Footprint::Kind Footprint::kind() const noexcept {
  if (removes_ || (!has_keys_ && growth_ <= worker_script_bytes_max)) return Kind::removal;
  // An entry of a stream that comes with the change of an existing hash is an event, and no new job.
  const bool reports_event = changes_hash_ && !creates_key_;
  if (pushes_ || (adds_to_stream_ && !reports_event)) return Kind::push;
  return sets_string_ && growth_ > lock_bytes_max ? Kind::cached_string : Kind::bookkeeping;
}

}  // namespace armazem::rocks
