// The sections of a stream, as ordered maps that hide whether they are flat or paged.
#include <algorithm>
#include <utility>

#include "collections/stream.h"

namespace armazem {
namespace {

Collection::iterator flat_place(Collection& members, std::string_view name) noexcept {
  return std::ranges::lower_bound(members, name, {}, &CollectionMember::name);
}

// Returns the least text above all that begin with the prefix. Each prefix here has a byte that is not 0xFF.
std::string after_prefix(std::string_view prefix) {
  std::string after(prefix.substr(0, prefix.find_last_not_of('\xFF') + 1));
  ++after.back();
  return after;
}

RankRange ranks_between(std::uint64_t first, std::uint64_t end) noexcept { return {first, end - std::min(first, end)}; }

}  // namespace

Collection& Stream::flat_of(Section section) noexcept { return flat_sections_[static_cast<std::size_t>(section)]; }

Tree Stream::tree_of(Section section) noexcept {
  return tree(static_cast<std::size_t>(section), Tree::Order::by_key_with_ranks);
}

// ---- reading

std::uint64_t Stream::size_of(Section section) {
  return is_paged() ? tree_of(section).size() : flat_of(section).size();
}

std::optional<std::string_view> Stream::find_value(Section section, std::string_view name) {
  if (is_paged()) return tree_of(section).find(name);
  const CollectionMember* const found = find_member(flat_of(section), name);
  return found != nullptr ? std::optional(found->value) : std::nullopt;
}

std::uint64_t Stream::rank_of(Section section, std::string_view name) {
  if (is_paged()) return tree_of(section).rank_of(name);
  Collection& members = flat_of(section);
  return static_cast<std::uint64_t>(flat_place(members, name) - members.begin());
}

RankRange Stream::ranks_with(Section section, std::string_view prefix) {
  const std::uint64_t first = rank_of(section, prefix);
  return ranks_between(first, rank_of(section, after_prefix(prefix)));
}

RankRange Stream::ranks_with(Section section, std::string_view prefix, IdRange ids) {
  std::string from(prefix);
  std::string to(prefix);
  ids.first.append_to(from);
  ids.last.append_to(to);
  const std::uint64_t first = rank_of(section, from);
  return ranks_between(first, rank_of(section, to + '\0'));
}

void Stream::walk(Section section, RankRange ranks, Direction direction, Extent extent, const MemberVisitor& visit) {
  if (is_paged()) {
    return tree_of(section).walk(ranks, direction, extent,
                                 [&visit](PageEntry entry) { return visit({entry.key, entry.value}); });
  }
  const Collection& members = flat_of(section);
  const std::uint64_t count = std::min(ranks.count, members.size() - std::min(ranks.first, members.size()));
  for (std::uint64_t i = 0; i < count; ++i) {
    if (!visit(members[ranks.first + (direction == Direction::forward ? i : count - 1 - i)])) return;
  }
}

// ---- writing

void Stream::begin_change() {
  exists_ = changed_ = true;
  if (is_paged()) return;
  if (is_too_many_for_flat(size_of(Section::entries) + size_of(Section::groups))) move_to_pages();
}

void Stream::move_to_pages() {
  (void)begin_pages();
  for (const Section section : {Section::entries, Section::groups, Section::index}) {
    const Collection members = std::exchange(flat_of(section), {});
    const std::size_t work = work_after_paging(members);
    Tree pages = tree_of(section);
    for (const CollectionMember& member : members) pages.put({member.name, member.value});
    view_->workspace().work = work;
  }
}

bool Stream::put(Section section, EncodedMember member) {
  begin_change();
  if (is_paged()) return tree_of(section).put({member.name, member.value});
  const EncodedMember& kept = texts_.emplace_front(std::move(member));
  Collection& members = flat_of(section);
  const auto place = flat_place(members, kept.name);
  if (place != members.end() && place->name == kept.name) {
    place->value = kept.value;
    return false;
  }
  members.insert(place, {kept.name, kept.value});
  return true;
}

bool Stream::erase(Section section, std::string_view name) {
  if (!find_value(section, name)) return false;
  begin_change();
  if (is_paged()) return tree_of(section).erase(name);
  flat_of(section).erase(flat_place(flat_of(section), name));
  return true;
}

void Stream::erase(Section section, RankRange ranks) {
  if (ranks.count == 0) return;
  changed_ = true;
  if (is_paged()) return tree_of(section).erase(ranks);
  const auto first = flat_of(section).begin() + static_cast<std::ptrdiff_t>(ranks.first);
  flat_of(section).erase(first, first + static_cast<std::ptrdiff_t>(ranks.count));
}

}  // namespace armazem
