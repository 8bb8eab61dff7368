#include "collections/members.h"

#include <utility>

#include "collections/name_hash.h"

namespace armazem {

std::optional<std::string_view> Members::find(std::string_view name) {
  if (is_paged()) return names().find(key_of(name));
  const CollectionMember* const found = find_member(flat_, name);
  return found != nullptr ? std::optional(found->value) : std::nullopt;
}

// The hashes are spread evenly, so a random one meets a leaf about in proportion to its members.
Collection Members::pick(std::int64_t count) {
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
  changed_ = changed_ || added > 0 || (has_any && !is_set_);
  return added;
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
