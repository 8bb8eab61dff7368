#include "collections/tree_check.h"

#include <algorithm>

#include "collections/name_hash.h"

namespace armazem {
namespace {

// Shortening keeps the order of two keys or makes them equal. So it can hide a fault, but never invents one.
constexpr std::size_t checked_key_bytes = 48;

std::string shortened_key(std::string_view key) { return std::string(key.substr(0, checked_key_bytes)); }

std::uint64_t digest_of_member(const CollectionId& id, std::string_view score, std::string_view name) {
  return sip_hash(id, std::string(score).append(name));
}

}  // namespace

// ---- taking records

void TreeCheck::add_head(std::string_view key, std::string_view content_type, std::string_view bytes) {
  ++report_.collections;
  const Shape shape = shape_of(content_type);
  const std::optional<Head> head = Head::decode(bytes);
  if (!head || head->trees.size() != row_of(shape).trees || head->count() == 0) {
    return note_damage(key, "its head is malformed");
  }
  if (!owners_.emplace(head->id, Owner{std::string(key), shape, *head}).second) {
    note_damage(key, "another key has the same pages");
  }
}

void TreeCheck::add_place(std::string_view key) {
  if (const std::optional<PageName> name = PageName::of_key(key)) places_.emplace(name->collection, name->number);
}

void TreeCheck::add_page(std::string_view key, std::string_view bytes) {
  ++report_.pages;
  const std::optional<PageName> name = PageName::of_key(key);
  if (!name) {
    ++report_.pages_without_owner;
    return;
  }
  if (name->collection != id_) end_collection();
  id_ = name->collection;
  Summary& summary = pages_[name->number];
  summary.is_dropped = places_.erase({id_, name->number}) > 0;
  summary.is_well_formed = is_well_formed_page(bytes);
  if (!summary.is_well_formed) return;
  const PageView page(bytes);
  summary.level = page.level();
  if (page.is_leaf()) return summarize_leaf(page, summary);
  for (std::size_t i = 0; i < page.size(); ++i) {
    summary.children.push_back({page.child(i), shortened_key(page.entry(i).key)});
  }
}

// It is not yet known to which tree the leaf belongs.
void TreeCheck::summarize_leaf(const PageView& leaf, Summary& summary) const {
  summary.entries = leaf.size();
  summary.first_key = shortened_key(leaf.entry(0).key);
  summary.last_key = shortened_key(leaf.entry(leaf.size() - 1).key);
  const auto owner = owners_.find(id_);
  if (owner == owners_.end() || owner->second.shape == Shape::list) return;
  const bool is_sorted_set = owner->second.shape == Shape::sorted_set;
  summary.has_names = true;
  summary.has_scores = is_sorted_set;
  for (std::size_t i = 0; i < leaf.size(); ++i) {
    const auto [key, value] = leaf.entry(i);
    summary.has_names = summary.has_names && key.size() >= name_hash_bytes && (!is_sorted_set || is_score(value)) &&
                        key == key_of_name(id_, key.substr(name_hash_bytes));
    summary.has_scores = summary.has_scores && is_score(key.substr(0, sizeof(ScoreBytes)));
    if (summary.has_names && is_sorted_set) {
      summary.digest_as_names += digest_of_member(id_, value, key.substr(name_hash_bytes));
    }
    if (summary.has_scores) summary.digest_as_scores += digest_of_member(id_, key, {});
  }
}

TreeReport TreeCheck::finish() {
  end_collection();
  for (const auto& [id, owner] : owners_) note_damage(owner.key, "all its pages are missing");
  owners_.clear();
  return report_;
}

// ---- one collection

void TreeCheck::end_collection() {
  if (pages_.empty()) return;
  if (const auto owner = owners_.extract(id_)) check_collection(owner.mapped());
  for (const auto& [number, page] : pages_) {
    if (page.is_dropped) mark_dropped(number, std::nullopt);
  }
  for (const auto& [number, page] : pages_) report_.pages_without_owner += page.is_reached ? 0 : 1;
  pages_.clear();
}

void TreeCheck::check_collection(const Owner& owner) {
  std::optional<Total> first;
  for (const TreeRoot& root : owner.head.trees) {
    const Content first_content = owner.shape == Shape::list ? Content::elements : Content::names;
    const Total total = check_page(root.page, std::nullopt, first ? Content::scores : first_content, {});
    if (total.entries != root.count) note_fault(root.page, "has another number of members below it than the head says");
    if (first && (first->entries != total.entries || first->digest != total.digest)) {
      note_fault(root.page, "has other members or scores below it than the tree of names");
    }
    first = total;
  }
  const std::uint64_t highest = pages_.rbegin()->first;
  if (highest >= owner.head.next_page) note_fault(highest, "has a number that the head has not given out");
  if (!fault_.empty()) note_damage(owner.key, std::exchange(fault_, {}));
}

// NOLINTNEXTLINE(misc-no-recursion): Each call is one level lower.
TreeCheck::Total TreeCheck::check_page(std::uint64_t number, std::optional<unsigned> level, Content content,
                                       Bounds bounds) {
  const auto found = pages_.find(number);
  if (found == pages_.end()) {
    note_fault(number, "is missing");
    return {};
  }
  Summary& page = found->second;
  const bool has_two_parents = std::exchange(page.is_reached, true);
  if (has_two_parents || !page.is_well_formed || level.value_or(page.level) != page.level) {
    note_fault(number, has_two_parents       ? "has two parents"
                       : page.is_well_formed ? "is on the wrong level"
                                             : "is malformed");
    return {};
  }
  if (page.is_dropped) note_fault(number, "is in use, and the sweep will remove it");
  if (page.level == 0) return check_leaf(number, page, content, bounds);
  Total total;
  for (std::size_t i = 0; i < page.children.size(); ++i) {
    const Child& child = page.children[i];
    Bounds inner = bounds;
    if (i > 0) inner.lower = std::max<std::string_view>(bounds.lower, child.lower_bound);
    if (i + 1 < page.children.size()) {
      const std::string_view next = page.children[i + 1].lower_bound;
      inner.upper = std::min(bounds.upper.value_or(next), next);
    }
    const Total below = check_page(child.page.number, page.level - 1, content, inner);
    if (content != Content::names && below.entries != child.page.count) note_fault(number, "has a wrong count");
    total = {total.entries + below.entries, total.digest + below.digest};
  }
  return total;
}

TreeCheck::Total TreeCheck::check_leaf(std::uint64_t number, const Summary& leaf, Content content, Bounds bounds) {
  const bool fits = content == Content::elements ? leaf.last_key.empty()
                    : content == Content::names  ? leaf.has_names
                                                 : leaf.has_scores;
  if (!fits) note_fault(number, "has an entry that does not fit its tree");
  if (leaf.first_key < bounds.lower || leaf.last_key > bounds.upper.value_or(leaf.last_key)) {
    note_fault(number, "has members that no search would find there");
  }
  return {leaf.entries, content == Content::scores ? leaf.digest_as_scores : leaf.digest_as_names};
}

// NOLINTNEXTLINE(misc-no-recursion): Each call is one level lower.
void TreeCheck::mark_dropped(std::uint64_t number, std::optional<unsigned> level) {
  const auto found = pages_.find(number);
  if (found == pages_.end()) return;
  Summary& page = found->second;
  if (level.value_or(page.level) != page.level || std::exchange(page.is_reached, true)) return;
  ++report_.dropped_pages;
  for (const Child& child : page.children) mark_dropped(child.page.number, page.level - 1);
}

void TreeCheck::note_fault(std::uint64_t page, std::string_view what) {
  if (fault_.empty()) fault_ = "page " + std::to_string(page) + " " + std::string(what);
}

void TreeCheck::note_damage(std::string_view key, std::string what) {
  if (++report_.damaged_collections > TreeReport::named_max) return;
  report_.damage.push_back({std::string(key), std::move(what)});
}

}  // namespace armazem
