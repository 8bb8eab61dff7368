#include "collections/tree_check.h"

#include <algorithm>

#include "collections/name_hash.h"
#include "collections/stream.h"

namespace armazem {
namespace {

// Shortening keeps the order of two keys or makes them equal. So it can hide a fault, but never invents one.
constexpr std::size_t checked_key_bytes = 48;

std::string shortened_key(std::string_view key) { return std::string(key.substr(0, checked_key_bytes)); }

std::uint64_t digest_of_member(const CollectionId& id, std::string_view score, std::string_view name) {
  return sip_hash(id, std::string(score).append(name));
}

std::optional<StreamState> state_in(const Head& head) {
  const std::optional<StreamMember> member = decode_stream_member({stream_prefix(StreamKind::state), head.state});
  return member ? std::optional(std::get<StreamState>(*member)) : std::nullopt;
}

}  // namespace

// ---- taking records

void TreeCheck::add_head(std::string_view key, std::string_view content_type, std::string_view bytes) {
  ++report_.collections;
  const Shape shape = shape_of(content_type);
  const std::optional<Head> head = Head::decode(bytes);
  if (!head || !fits_shape(*head, shape) || (shape == Shape::stream && !state_in(*head))) {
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
  if (owner->second.shape == Shape::stream) return summarize_stream_leaf(leaf, owner->second.head, summary);
  const bool is_sorted_set = owner->second.shape == Shape::sorted_set;
  summary.has_names = true;
  summary.has_scores = is_sorted_set;
  for (std::size_t i = 0; i < leaf.size(); ++i) {
    const auto [key, value] = leaf.entry(i);
    summary.has_names = summary.has_names && key.size() >= name_hash_bytes && (!is_sorted_set || is_score(value)) &&
                        key == key_of_name(id_, owner->second.shape, key.substr(name_hash_bytes));
    summary.has_scores = summary.has_scores && is_score(key.substr(0, sizeof(ScoreBytes)));
    if (summary.has_names && is_sorted_set) {
      summary.digest_as_names += digest_of_member(id_, value, key.substr(name_hash_bytes));
    }
    if (summary.has_scores) summary.digest_as_scores += digest_of_member(id_, key, {});
  }
}

void TreeCheck::summarize_stream_leaf(const PageView& leaf, const Head& head, Summary& summary) const {
  const StreamId last_id = state_in(head).value_or(StreamState()).last_id;
  summary.has_stream_entries = summary.has_stream_groups = true;
  for (std::size_t i = 0; i < leaf.size(); ++i) {
    const auto [key, value] = leaf.entry(i);
    summary.digest_as_index += sip_hash(id_, key);
    // A state belongs in no tree.
    const StreamMember member = decode_stream_member({key, value}).value_or(StreamState());
    const auto* const entry = std::get_if<StreamEntry>(&member);
    if (entry == nullptr || entry->id > last_id) summary.has_stream_entries = false;
    if (entry != nullptr || std::holds_alternative<StreamState>(member)) summary.has_stream_groups = false;
    if (const auto* const pending = std::get_if<PendingEntry>(&member)) {
      summary.digest_as_groups += sip_hash(id_, Stream::index_name(*pending));
    }
  }
}

TreeReport TreeCheck::finish() {
  end_collection();
  const auto has_pages = [](const TreeRoot& root) { return root.page != 0; };
  for (const auto& [id, owner] : owners_) {
    if (std::ranges::any_of(owner.head.trees, has_pages)) note_damage(owner.key, "all its pages are missing");
  }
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
  const auto& roots = owner.head.trees;
  if (owner.shape == Shape::stream) {
    check_tree(roots[0], Content::stream_entries);
    const Total groups = check_tree(roots[1], Content::stream_groups);
    if (check_tree(roots[2], Content::stream_index).digest != groups.digest) {
      note_fault(roots[1].page, "has other pending entries below it than the index of consumers");
    }
  } else {
    const Total first = check_tree(roots[0], owner.shape == Shape::list ? Content::elements : Content::names);
    const Total second = roots.size() > 1 ? check_tree(roots[1], Content::scores) : first;
    if (first.entries != second.entries || first.digest != second.digest) {
      note_fault(roots[1].page, "has other members or scores below it than the tree of names");
    }
  }
  const std::uint64_t highest = pages_.rbegin()->first;
  if (highest >= owner.head.next_page) note_fault(highest, "has a number that the head has not given out");
  if (!fault_.empty()) note_damage(owner.key, std::exchange(fault_, {}));
}

TreeCheck::Total TreeCheck::check_tree(const TreeRoot& root, Content content) {
  if (root.page == 0) return {};
  const Total total = check_page(root.page, std::nullopt, content, {});
  if (total.entries != root.count) note_fault(root.page, "has another number of members below it than the head says");
  return total;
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
  const auto [fits, digest] = [&]() -> std::pair<bool, std::uint64_t> {
    switch (content) {
      case Content::elements: return {leaf.last_key.empty(), 0};
      case Content::names: return {leaf.has_names, leaf.digest_as_names};
      case Content::scores: return {leaf.has_scores, leaf.digest_as_scores};
      case Content::stream_entries: return {leaf.has_stream_entries, 0};
      case Content::stream_groups: return {leaf.has_stream_groups, leaf.digest_as_groups};
      case Content::stream_index: break;
    }
    return {true, leaf.digest_as_index};
  }();
  if (!fits) note_fault(number, "has an entry that does not fit its tree");
  if (leaf.first_key < bounds.lower || leaf.last_key > bounds.upper.value_or(leaf.last_key)) {
    note_fault(number, "has members that no search would find there");
  }
  return {leaf.entries, digest};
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
