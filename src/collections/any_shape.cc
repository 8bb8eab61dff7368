#include "collections/any_shape.h"

#include <algorithm>
#include <utility>

#include "collections/list.h"
#include "collections/members.h"
#include "collections/sorted_set.h"
#include "collections/stream.h"

namespace armazem {
namespace {

template <class Kind>
bool put_and_save(Kind collection, Collection&& members) {
  if (collection.problem() != Container::Problem::none) return false;
  if (collection.empty()) {
    collection.fill(std::move(members));
  } else {
    collection.put(std::move(members));
  }
  collection.save();
  return true;
}

Collection all_of_stream(Stream stream) {
  Collection members;
  stream.walk_members(0, Extent::whole, [&members](CollectionMember member) {
    members.push_back(member);
    return true;
  });
  return members;
}

bool add_to_stream(Stream stream, const Collection& members) {
  if (stream.problem() != Container::Problem::none || !stream.add_members(members)) return false;
  stream.save();
  return true;
}

}  // namespace

std::optional<std::uint64_t> count_of_members(std::string_view bytes, std::string_view content_type, ValueForm form) {
  const Shape shape = shape_of(content_type);
  if (shape == Shape::string) return std::nullopt;
  if (form == ValueForm::paged) {
    const std::optional<Head> head = Head::decode(bytes);
    return head ? std::optional(head->count()) : std::nullopt;
  }
  const std::optional<Collection> members = decode_collection(bytes, shape);
  return members ? std::optional<std::uint64_t>(count_of(*members, shape)) : std::nullopt;
}

std::optional<std::uint64_t> count_of_page_entries(std::string_view head_bytes) {
  const std::optional<Head> head = Head::decode(head_bytes);
  if (!head) return std::nullopt;
  std::uint64_t count = 0;
  for (const TreeRoot& tree : head->trees) count += tree.count;
  return count;
}

Collection all_members(TransactionView& view, std::size_t key) {
  const Shape shape = shape_of(view.get(key).content_type);
  if (shape == Shape::list) {
    List list(view, key);
    return list.read({0, list.size()});
  }
  if (shape == Shape::sorted_set) {
    SortedSet set(view, key);
    return set.read({0, set.size()});
  }
  if (shape == Shape::stream) return all_of_stream(Stream(view, key));
  Collection members = Members(view, key, shape).all();
  if (view.get(key).form == ValueForm::paged) sort_by_name(members);
  return members;
}

bool add_members(TransactionView& view, std::size_t key, Shape shape, Collection members, Container::Start start) {
  if (shape == Shape::sorted_set) return put_and_save(SortedSet(view, key, start), std::move(members));
  if (shape == Shape::stream) return add_to_stream(Stream(view, key, start), members);
  if (shape != Shape::list) return put_and_save(Members(view, key, shape, start), std::move(members));
  List list(view, key, start);
  if (list.problem() != Container::Problem::none) return false;
  for (const CollectionMember& element : members) list.insert(list.size(), element.name);
  list.save();
  return true;
}

}  // namespace armazem
