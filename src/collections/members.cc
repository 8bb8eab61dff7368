#include "collections/members.h"

#include <tuple>
#include <utility>

#include "collections/name_hash.h"
#include "core/limits.h"

namespace armazem {
namespace {

// Fewer than half of all members can have more than twice the mean size, and the tree has them in random order. So if
// this many at its beginning are all above twice some size, the mean is above that size. The chance of an error is 2^-64.
constexpr std::size_t telling_sample_members = 64;

}  // namespace

std::optional<std::string_view> Members::find(std::string_view name) {
  if (is_paged()) return names().find(key_of(name));
  const CollectionMember* const found = find_member(flat_, name);
  return found != nullptr ? std::optional(found->value) : std::nullopt;
}

Collection Members::in_order(Collection members) {
  Workspace& workspace = view_->workspace();
  if (!is_paged() || workspace.is_void() || workspace.obstacle() != Obstacle::none) return members;
  std::size_t bytes = 0;
  for (const CollectionMember& member : members) {
    bytes += flat_size_of(member, shape());
    if (bytes > limits::ordered_collection_bytes_max) return members;
  }
  workspace.work += members.size() * sorted_member_work;
  sort_by_name(members);
  return members;
}

std::optional<Collection> Members::all_within(std::size_t bytes_max) {
  if (!is_paged()) return flat_;
  if (size() > bytes_max || head().flat_size() > bytes_max) return std::nullopt;
  Collection members;
  std::size_t bytes = 0;
  bool are_all_large = true;
  bool may_fit = true;
  names().walk_from({}, Extent::may_stop_early, [&](PageEntry entry) {
    const std::size_t member_bytes = flat_size_of(members.emplace_back(named_member(entry)), shape());
    bytes += member_bytes;
    are_all_large = are_all_large && member_bytes * size() > 2 * bytes_max;
    may_fit = bytes <= bytes_max && (!are_all_large || members.size() < telling_sample_members);
    return may_fit;
  });
  if (!may_fit) return std::nullopt;
  if (!view_->workspace().is_void() && members.size() != size()) view_->workspace().note(Obstacle::damaged);
  return in_order(std::move(members));
}

// The hashes are spread evenly, so a random one meets a leaf about in proportion to its members.
Collection Members::pick(std::int64_t count) {
  if (std::cmp_greater_equal(count, size())) return in_order(all_names());
  return pick_names(count, [this](std::uint64_t random) {
    const auto entry = names().pick_near(key_of_name_hash(random % name_hash_end), random / name_hash_end);
    return entry ? std::optional(named_member(*entry)) : std::nullopt;
  });
}

std::size_t Members::put(Collection members) {
  const bool has_any = !members.empty();
  std::size_t added = 0;
  if (is_paged()) {
    Tree by_name = names();
    for (const CollectionMember& member : members) added += by_name.put({key_of(member.name), member.value}) ? 1 : 0;
  } else {
    added = merge_members(flat_, std::move(members));
  }
  // As in Redis, setting a field counts as a change even if its value stays the same.
  changed_ = changed_ || added > 0 || (has_any && shape() == Shape::hash);
  return added;
}

void Members::fill(Collection members) {
  if (is_too_many_for_flat(members.size())) {
    std::ignore = begin_pages();
    if (add_names(members)) return;
  }
  put(std::move(members));
}

std::size_t Members::erase(std::span<const std::string_view> erased_names) {
  std::size_t erased = 0;
  if (is_paged()) {
    Tree by_name = names();
    for (const std::string_view name : erased_names) erased += by_name.erase(key_of(name)) ? 1 : 0;
  } else {
    erased = erase_members(flat_, erased_names);
  }
  changed_ = changed_ || erased > 0;
  return erased;
}

void Members::save() {
  if (should_be_paged()) add_names(begin_pages());
  store();
}

}  // namespace armazem
