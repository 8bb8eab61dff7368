// Loading, searching and walking a tree.
#include "collections/tree.h"

#include <algorithm>
#include <bit>

namespace armazem {
namespace {

constexpr std::size_t visit_work = 24;

}  // namespace

struct Tree::Walk {
  const Visitor& visit;
  Direction direction;
  Extent extent;
  Passed passed = Passed::kept;
  std::size_t leaves = 0;
  std::size_t misses = 0;

  // A walk that may stop early asks for about as many pages as it has read, so it needs few passes and wastes little.
  [[nodiscard]] bool goes_on_after_miss(const Workspace& workspace) noexcept {
    return workspace.obstacle() == Obstacle::none && (extent == Extent::whole || ++misses <= leaves + 1);
  }
};

// ---- loading

// A page is checked against its parent before either is changed.
PageSlot* Tree::load(PageChild child, std::optional<unsigned> level) {
  PageSlot& slot = workspace_.page({head_.id, child.number});
  if (!slot.is_usable()) return nullptr;
  if (!slot.is_checked && is_well_formed_page(slot.bytes)) {
    const PageView page(slot.bytes);
    const bool keys_fit = page.fits_tree(order_ != Order::by_position);
    slot.is_checked = keys_fit && child.number < head_.next_page && (!has_ranks() || page.total() == child.count);
    workspace_.work += slot.bytes.size();
  }
  if (slot.is_checked && (!level || PageView(slot.bytes).level() == *level)) return &slot;
  workspace_.note(Obstacle::damaged);
  return nullptr;
}

PageSlot* Tree::load_root() {
  workspace_.work += operation_work;
  return root_.page == 0 ? nullptr : load({root_.page, root_.count}, std::nullopt);
}

PageSlot* Tree::load_child(const PageView& parent, std::size_t index) {
  return load(parent.child(index), parent.level() - 1);
}

// Fifty pops of a void pass all miss the same leaf. The next pass will need the leaves of fifty entries.
PageSlot* Tree::load_child_by_rank(const PageView& parent, std::size_t index) {
  PageSlot* const child = load_child(parent, index);
  if (child != nullptr || workspace_.obstacle() != Obstacle::none) return child;
  const std::uint32_t misses = workspace_.misses_of({head_.id, parent.child(index).number});
  if (std::has_single_bit(misses)) read_ahead(parent, index, misses);
  return nullptr;
}

void Tree::read_ahead(const PageView& parent, std::size_t index, std::uint64_t entries) {
  const std::uint64_t own = parent.child(index).count;
  for (std::uint64_t i = index + 1, sum = own; i < parent.size() && sum < 2 * entries; sum += parent.child(i++).count) {
    workspace_.read_ahead({head_.id, parent.child(i).number});
  }
  for (std::uint64_t i = index, sum = own; i > 0 && sum < 2 * entries; sum += parent.child(--i).count) {
    workspace_.read_ahead({head_.id, parent.child(i - 1).number});
  }
}

// ---- searching

RankRange Tree::cut(RankRange range) const noexcept {
  const std::uint64_t first = std::min(range.first, root_.count);
  return {first, std::min(range.count, root_.count - first)};
}

bool Tree::descend_to_key(std::string_view key, Path& path) {
  for (PageSlot* slot = load_root(); slot != nullptr;) {
    const PageView page(slot->bytes);
    path.push_back({slot, page.is_leaf() ? page.lower_bound(key) : page.child_for(key)});
    if (page.is_leaf()) return true;
    slot = load_child(page, path.back().index);
  }
  return false;
}

bool Tree::descend_to_rank(std::uint64_t rank, Path& path) {
  std::uint64_t total = root_.count;
  for (PageSlot* slot = load_root(); slot != nullptr;) {
    const PageView page(slot->bytes);
    if (page.is_leaf()) {
      path.push_back({slot, std::min<std::size_t>(rank, page.size())});
      return true;
    }
    const Position position = locate(page, rank, total);
    path.push_back({slot, position.index});
    rank = position.rank;
    total = page.child(position.index).count;
    slot = load_child_by_rank(page, position.index);
  }
  return false;
}

bool Tree::is_at(const Path& path, std::string_view key) noexcept {
  const PageView leaf(path.back().page->bytes);
  return path.back().index < leaf.size() && leaf.entry(path.back().index).key == key;
}

// It counts from the nearer end, so both ends of a queue are found at once.
Tree::Position Tree::locate(const PageView& page, std::uint64_t rank, std::uint64_t total) noexcept {
  if (rank < total / 2) {
    std::size_t index = 0;
    for (; index + 1 < page.size() && rank >= page.child(index).count; ++index) rank -= page.child(index).count;
    return {index, rank};
  }
  std::size_t index = page.size() - 1;
  std::uint64_t first = total - page.child(index).count;
  while (index > 0 && rank < first) first -= page.child(--index).count;
  return {index, rank - first};
}

std::optional<std::string_view> Tree::find(std::string_view key) {
  Path path;
  if (!descend_to_key(key, path) || !is_at(path, key)) return std::nullopt;
  return PageView(path.back().page->bytes).entry(path.back().index).value;
}

std::uint64_t Tree::rank_of(std::string_view key) {
  Path path;
  const bool is_complete = descend_to_key(key, path);
  std::uint64_t rank = is_complete ? path.back().index : 0;
  if (is_complete) path.pop_back();
  for (const Step& step : path) {
    const PageView page(step.page->bytes);
    for (std::size_t i = 0; i < step.index; ++i) rank += page.child(i).count;
  }
  return std::min(rank, root_.count);
}

std::optional<PageEntry> Tree::pick_near(std::string_view key, std::uint64_t random) {
  Path path;
  if (!descend_to_key(key, path)) return std::nullopt;
  const PageView leaf(path.back().page->bytes);
  return leaf.entry(random % leaf.size());
}

// ---- walking. Each function returns whether the walk goes on.

void Tree::walk_from(std::string_view key, Extent extent, const Visitor& visit) {
  Walk state{visit, Direction::forward, extent};
  if (const PageSlot* const root = load_root()) walk_keys(*root, key, state);
}

void Tree::walk(RankRange range, Direction direction, Extent extent, const Visitor& visit, Passed passed) {
  Walk state{visit, direction, extent, passed};
  range = cut(range);
  const PageSlot* const root = range.count > 0 ? load_root() : nullptr;
  if (root != nullptr) walk_ranks(*root, range, root_.count, state);
}

bool Tree::walk_leaf(const PageView& leaf, std::size_t first, std::size_t end, Walk& walk) {
  ++walk.leaves;
  for (std::size_t i = first; i < end; ++i) {
    workspace_.work += visit_work;
    if (!walk.visit(leaf.entry(walk.direction == Direction::forward ? i : end - 1 - (i - first)))) return false;
  }
  return true;
}

// NOLINTNEXTLINE(misc-no-recursion): Each call is one level lower.
bool Tree::walk_keys(const PageSlot& slot, std::string_view from, Walk& walk) {
  const PageView page(slot.bytes);
  if (page.is_leaf()) return walk_leaf(page, page.lower_bound(from), page.size(), walk);
  for (std::size_t i = page.child_for(from); i < page.size(); ++i) {
    const PageSlot* const child = load_child(page, i);
    if (child != nullptr ? !walk_keys(*child, from, walk) : !walk.goes_on_after_miss(workspace_)) return false;
  }
  return true;
}

// NOLINTNEXTLINE(misc-no-recursion): Each call is one level lower.
bool Tree::walk_ranks(const PageSlot& slot, RankRange range, std::uint64_t total, Walk& walk) {
  const PageView page(slot.bytes);
  if (page.is_leaf()) {
    return walk_leaf(page, range.first, std::min<std::size_t>(range.first + range.count, page.size()), walk);
  }
  const Position first = locate(page, range.first, total);
  const Position last = range.count == 1 ? first : locate(page, range.first + range.count - 1, total);
  for (std::size_t at = first.index; at <= last.index; ++at) {
    const std::size_t i = walk.direction == Direction::forward ? at : last.index - (at - first.index);
    const std::uint64_t count = page.child(i).count;
    const std::uint64_t begin = i == first.index ? first.rank : 0;
    const std::uint64_t end = i == last.index ? last.rank + 1 : count;
    const PageSlot* const child = load_child_by_rank(page, i);
    const bool goes_on =
        child != nullptr ? walk_ranks(*child, {begin, end - begin}, count, walk) : walk.goes_on_after_miss(workspace_);
    if (!goes_on) return false;
    if (child != nullptr && walk.passed == Passed::released) workspace_.release(*child);
  }
  return true;
}

}  // namespace armazem
