// Changing a tree.
#include <algorithm>
#include <utility>

#include "collections/tree.h"
#include "core/limits.h"

namespace armazem {
namespace {

// An inner page with long separators may be of any size, but the tree must still branch.
constexpr std::size_t split_children_min = 4;

// Returns the shortest beginning of `right` that is greater than `left`.
std::string separator_of(std::string_view left, std::string_view right) {
  const auto common = static_cast<std::size_t>(std::ranges::mismatch(left, right).in2 - right.begin());
  return std::string(right.substr(0, common + 1));
}

std::string leaf_of(PageEntry entry) {
  std::string leaf = empty_page(0);
  insert_entry(leaf, 0, entry);
  return leaf;
}

}  // namespace

// ---- sizes

std::size_t Tree::flat_bytes_of(PageEntry entry) const noexcept {
  if (!sized_as_) return 0;
  if (order_ == Order::by_position) return flat_size_of({entry.value}, *sized_as_);
  if (order_ == Order::by_key) entry.key.remove_prefix(std::min(entry.key.size(), name_hash_bytes));
  return flat_size_of({entry.key, entry.value}, *sized_as_);
}

void Tree::subtract_entries(const PageView& leaf, RankRange range) noexcept {
  for (std::size_t i = range.first; sized_as_ && i < range.first + range.count; ++i) {
    root_.flat_bytes -= std::min<std::uint64_t>(root_.flat_bytes, flat_bytes_of(leaf.entry(i)));
  }
}

// A pop has just read its element, so looking at that again costs nothing.
void Tree::subtract_child(const PageView& parent, std::size_t index, bool is_whole_range) {
  if (!sized_as_) return;
  if (!is_whole_range || parent.child(index).count > 1) {
    erased_unread_ += parent.child(index).count;
    return;
  }
  const PageSlot* below = load_child(parent, index);
  while (below != nullptr && !PageView(below->bytes).is_leaf()) below = load_child(PageView(below->bytes), 0);
  if (below != nullptr) subtract_entries(PageView(below->bytes), {0, 1});
}

// ---- inserting

bool Tree::put(PageEntry entry) {
  Path path;
  if (!descend_to_key(entry.key, path) && root_.page != 0) return false;
  const bool is_new = path.empty() || !is_at(path, entry.key);
  is_new ? insert_at(path, entry) : replace_at(path, entry);
  return is_new;
}

// `put` begins each leaf, and the following entries fill it.
void Tree::append(std::span<const PageEntry> entries) {
  while (!entries.empty()) {
    Path path;
    put(entries.front());
    if (workspace_.obstacle() != Obstacle::none || !descend_to_key(entries.front().key, path)) return;
    entries = entries.subspan(1);
    PageSlot& leaf = *path.back().page;
    std::size_t count = 0;
    std::size_t growth = 0;
    for (; count < entries.size() && leaf.bytes.size() + growth + stored_bytes(entries[count]) <= page_bytes_;
         ++count) {
      growth += stored_bytes(entries[count]);
    }
    if (count == 0) continue;
    add_to_counts(path, static_cast<std::int64_t>(count));
    std::string& bytes = workspace_.edit(leaf, growth);
    bytes.reserve(bytes.size() + growth);
    for (const PageEntry& entry : entries.first(count)) {
      root_.flat_bytes += flat_bytes_of(entry);
      insert_entry(bytes, PageView(bytes).size(), entry);
    }
    entries = entries.subspan(count);
  }
}

void Tree::insert(std::uint64_t rank, std::string_view value) {
  Path path;
  if (descend_to_rank(rank, path) || root_.page == 0) insert_at(path, {{}, value});
}

void Tree::replace(std::uint64_t rank, std::string_view value) {
  Path path;
  if (!descend_to_rank(rank, path)) return;
  if (path.back().index == PageView(path.back().page->bytes).size()) return workspace_.note(Obstacle::damaged);
  replace_at(path, {{}, value});
}

PageSlot& Tree::add_page(std::string bytes) {
  return workspace_.add_page({head_.id, head_.next_page++}, std::move(bytes));
}

PageChild Tree::child_of(const PageSlot& slot) const noexcept {
  return {slot.name.number, has_ranks() ? PageView(slot.bytes).total() : 0};
}

Tree::End Tree::end_at(const Path& path) noexcept {
  const auto is_last = [](const Step& step) {
    const PageView page(step.page->bytes);
    return step.index == page.size() - (page.is_leaf() ? 0 : 1);
  };
  if (std::ranges::all_of(path, is_last)) return End::back;
  return std::ranges::all_of(path, [](const Step& step) { return step.index == 0; }) ? End::front : End::none;
}

void Tree::add_to_counts(const Path& path, std::int64_t difference) {
  const auto added = static_cast<std::uint64_t>(difference);
  root_.count += added;
  for (std::size_t depth = 0; has_ranks() && depth + 1 < path.size(); ++depth) {
    std::string& bytes = workspace_.edit(*path[depth].page);
    const PageChild child = PageView(bytes).child(path[depth].index);
    set_child(bytes, path[depth].index, {child.number, child.count + added});
  }
}

void Tree::insert_at(Path& path, PageEntry entry) {
  if (workspace_.obstacle() != Obstacle::none) return;
  add_to_counts(path, 1);
  root_.flat_bytes += flat_bytes_of(entry);
  if (path.empty()) {
    root_.page = add_page(leaf_of(entry)).name.number;
    return;
  }
  PageSlot& leaf = *path.back().page;
  const bool fits = leaf.bytes.size() + stored_bytes(entry) <= page_bytes_;
  const End end = fits ? End::none : end_at(path);
  if (end != End::none) return link(path, add_leaf_beside(leaf, entry, end), end);
  if (std::max(leaf.bytes.size(), stored_bytes(entry)) > limits::page_bytes_max) {
    return link(path, add_leaf_within(leaf, path.back().index, entry), End::none);
  }
  insert_entry(workspace_.edit(leaf, stored_bytes(entry)), path.back().index, entry);
  if (!fits) link(path, split(leaf, End::none), End::none);
}

void Tree::replace_at(Path& path, PageEntry entry) {
  PageSlot& leaf = *path.back().page;
  const std::string_view old = PageView(leaf.bytes).entry(path.back().index).value;
  if (old == entry.value || workspace_.obstacle() != Obstacle::none) return;
  subtract_entries(PageView(leaf.bytes), {path.back().index, 1});
  root_.flat_bytes += flat_bytes_of(entry);
  std::string& bytes = workspace_.edit(leaf, entry.value.size() - std::min(entry.value.size(), old.size()));
  erase_entries(bytes, path.back().index, 1);
  insert_entry(bytes, path.back().index, entry);
  link(path, split(leaf, End::none), End::none);
}

// ---- splitting

// The full leaf stays as it is, so it is not written again.
std::vector<Tree::Piece> Tree::add_leaf_beside(const PageSlot& leaf, PageEntry entry, End end) {
  const PageView full(leaf.bytes);
  const PageChild added = child_of(add_page(leaf_of(entry)));
  if (end == End::front) return {{{}, added}, {separator_of(entry.key, full.entry(0).key), child_of(leaf)}};
  return {{{}, child_of(leaf)}, {separator_of(full.entry(full.size() - 1).key, entry.key), added}};
}

// A large entry is alone in its leaf. Inserting and then splitting would copy and write it, or its neighbour, again.
std::vector<Tree::Piece> Tree::add_leaf_within(PageSlot& leaf, std::size_t index, PageEntry entry) {
  const PageView page(leaf.bytes);
  if (index == 0 || index == page.size()) return add_leaf_beside(leaf, entry, index == 0 ? End::front : End::back);
  Piece after{separator_of(entry.key, page.entry(index).key), child_of(add_page(page.part(index, page.size())))};
  workspace_.edit(leaf) = page.part(0, index);
  std::vector<Piece> pieces = add_leaf_beside(leaf, entry, End::back);
  pieces.push_back(std::move(after));
  return pieces;
}

// Halves the entries by their bytes until each part fits or has too few of them.
// NOLINTNEXTLINE(misc-no-recursion): Each call has fewer entries, and only one of them can be very large.
void Tree::find_cuts(const PageView& page, std::size_t first, std::size_t end, std::vector<std::size_t>& cuts) const {
  const std::size_t entries_min = page.is_leaf() ? 1 : split_children_min;
  const std::size_t bytes = page.bytes_of(first, end);
  if (bytes <= page_bytes_ || end - first < 2 * entries_min) return;
  std::size_t middle = first + entries_min;
  while (middle < end - entries_min && page.bytes_of(first, middle + 1) <= bytes / 2) ++middle;
  find_cuts(page, first, middle, cuts);
  cuts.push_back(middle);
  find_cuts(page, middle, end, cuts);
}

// Returns nothing if the page can stay as it is.
std::vector<Tree::Piece> Tree::split(PageSlot& slot, End end) {
  const PageView page(slot.bytes);
  std::vector<std::size_t> cuts;
  find_cuts(page, 0, page.size(), cuts);
  if (cuts.empty()) return {};
  if (end != End::none) cuts.assign(1, end == End::front ? 1 : page.size() - 1);
  cuts.push_back(page.size());
  std::vector<Piece> pieces(1);
  for (std::size_t i = 0; i + 1 < cuts.size(); ++i) {
    const std::string_view first_key = page.entry(cuts[i]).key;
    pieces.push_back({page.is_leaf() ? separator_of(page.entry(cuts[i] - 1).key, first_key) : std::string(first_key),
                      child_of(add_page(page.part(cuts[i], cuts[i + 1])))});
  }
  workspace_.edit(slot) = page.part(0, cuts.front());
  pieces.front().child = child_of(slot);
  return pieces;
}

// Puts the pieces into the place of the path's last page, and goes on while that splits a parent.
void Tree::link(Path& path, std::vector<Piece> pieces, End end) {
  while (!pieces.empty()) {
    const unsigned level = PageView(path.back().page->bytes).level();
    path.pop_back();
    if (path.empty()) {
      std::string root = empty_page(level + 1);
      insert_child(root, 0, {}, {});
      path.push_back({&add_page(std::move(root)), 0});
      root_.page = path.back().page->name.number;
    }
    const Step parent = path.back();
    set_child(workspace_.edit(*parent.page), parent.index, pieces.front().child);
    for (std::size_t i = 1; i < pieces.size(); ++i) {
      std::string& bytes = workspace_.edit(*parent.page, pieces[i].separator.size() + sizeof(PageChild));
      insert_child(bytes, parent.index + i, pieces[i].separator, pieces[i].child);
    }
    pieces = split(*parent.page, end);
  }
}

// ---- erasing

bool Tree::erase(std::string_view key) {
  Path path;
  if (!descend_to_key(key, path) || !is_at(path, key)) return false;
  add_to_counts(path, -1);
  subtract_entries(PageView(path.back().page->bytes), {path.back().index, 1});
  for (; !path.empty() && PageView(path.back().page->bytes).size() == 1; path.pop_back()) {
    workspace_.remove(*path.back().page);
  }
  if (path.empty() != (root_.count == 0)) workspace_.note(Obstacle::damaged);
  if (path.empty()) {
    root_ = {};
    return true;
  }
  erase_entries(workspace_.edit(*path.back().page), path.back().index, 1);
  collapse(*path.front().page);
  return true;
}

void Tree::clear() {
  if (root_.page != 0) workspace_.drop({head_.id, root_.page});
  root_ = {};
}

void Tree::erase(RankRange range) {
  range = cut(range);
  if (range.count == 0) return;
  if (range.count == root_.count) return clear();
  PageSlot* const root = load_root();
  if (root == nullptr) return;
  root_.count -= erase_below(*root, range, root_.count);
  if (const std::uint64_t unread = std::exchange(erased_unread_, 0); unread > 0) {
    // These are taken to be of the mean size.
    root_.flat_bytes =
        static_cast<std::uint64_t>(__uint128_t{root_.flat_bytes} * root_.count / (__uint128_t{root_.count} + unread));
  }
  collapse(*root);
}

// The range leaves some of the page's `total`. Returns how many entries it has erased; a missing page keeps its own.
// NOLINTNEXTLINE(misc-no-recursion): Each call is one level lower.
std::uint64_t Tree::erase_below(PageSlot& slot, RankRange range, std::uint64_t total) {
  std::string& bytes = workspace_.edit(slot);
  const PageView page(bytes);
  if (page.is_leaf()) {
    if (page.size() != total) {
      workspace_.note(Obstacle::damaged);
      return 0;
    }
    subtract_entries(page, range);
    erase_entries(bytes, range.first, range.count);
    return range.count;
  }
  const Position first = locate(page, range.first, total);
  const Position last = range.count == 1 ? first : locate(page, range.first + range.count - 1, total);
  std::uint64_t erased = 0;
  RankRange dropped;  // These are indexes of children.
  for (std::size_t i = first.index; i <= last.index; ++i) {
    const PageChild child = page.child(i);
    const std::uint64_t begin = i == first.index ? first.rank : 0;
    const std::uint64_t end = i == last.index ? last.rank + 1 : child.count;
    if (begin >= end || end > child.count) {
      workspace_.note(Obstacle::damaged);
    } else if (end - begin == child.count) {
      subtract_child(page, i, child.count == range.count);
      workspace_.drop({head_.id, child.number});
      dropped = {dropped.count == 0 ? i : dropped.first, dropped.count + 1};
      erased += child.count;
    } else if (PageSlot* const below = load_child_by_rank(page, i)) {
      const std::uint64_t count = erase_below(*below, {begin, end - begin}, child.count);
      set_child(bytes, i, {child.number, child.count - count});
      erased += count;
    }
  }
  if (dropped.count == page.size()) {
    workspace_.note(Obstacle::damaged);
  } else if (dropped.count > 0) {
    erase_entries(bytes, dropped.first, dropped.count);
  }
  return erased;
}

// It takes away one level. The next erasure looks at the new root, which need not be loaded now.
void Tree::collapse(PageSlot& root) {
  const PageView page(root.bytes);
  if (page.is_leaf() || page.size() > 1) return;
  root_.page = page.child(0).number;
  workspace_.remove(root);
}

}  // namespace armazem
