#include "collections/list.h"

namespace armazem {

void List::walk(RankRange range, Direction direction, Extent extent, const MemberVisitor& visit, Passed passed) {
  if (!is_paged()) return walk_flat(range, direction, visit);
  elements().walk(range, direction, extent, [&visit](PageEntry entry) { return visit({entry.value}); }, passed);
}

Collection List::read(RankRange range, Direction direction) {
  Collection found;
  walk(range, direction, Extent::whole, [&found](CollectionMember element) {
    found.push_back(element);
    return true;
  });
  return found;
}

void List::insert(std::uint64_t index, std::string_view element) {
  changed_ = true;
  if (has_too_many_flat_members()) move_to_pages();
  if (is_paged()) return elements().insert(index, element);
  flat_.insert(flat_.begin() + static_cast<std::ptrdiff_t>(index), {element});
}

void List::replace(std::uint64_t index, std::string_view element) {
  changed_ = true;
  if (is_paged()) return elements().replace(index, element);
  flat_[index] = {element};
}

void List::erase(RankRange range) {
  if (range.count == 0) return;
  changed_ = true;
  if (has_too_many_flat_members() && range.count < flat_.size() / 2) move_to_pages();
  if (is_paged()) return elements().erase(range);
  erase_flat(range);
}

void List::save() {
  if (should_be_paged()) move_to_pages();
  store();
}

void List::move_to_pages() {
  const Collection flat = begin_pages();
  const std::size_t work = work_after_paging(flat);
  Tree pages = elements();
  for (const CollectionMember& element : flat) pages.insert(pages.size(), element.name);
  view_->workspace().work = work;
}

}  // namespace armazem
