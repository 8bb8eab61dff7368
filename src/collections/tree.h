// A B+tree in a collection's pages (docs/design/collections.md). It is a view of the head and the workspace.
//
// A page is split when it outgrows its size. Empty pages are removed, and pages are never merged. At either end of the
// tree a new page takes only the new entry, so a queue leaves full pages behind.
//
// An operation that meets a missing or damaged page finds nothing and changes nothing; the workspace knows why. After an
// obstacle, nothing is added. Entries point into pages, until the tree is changed.
#pragma once

#include <boost/container/small_vector.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/head.h"
#include "core/page.h"
#include "core/workspace.h"

namespace armazem {

// These are consecutive positions, counted from 0.
struct RankRange {
  std::uint64_t first = 0;
  std::uint64_t count = 0;
};

enum class Direction : std::uint8_t { forward, backward };

// It tells a walk how many missing pages are worth asking for.
enum class Extent : std::uint8_t { whole, may_stop_early };

// A search keeps no entry, so the leaves that it has passed can be freed.
enum class Passed : std::uint8_t { kept, released };

class Tree {
 public:
  enum class Order : std::uint8_t {
    by_position,  // All keys are empty.
    by_key,  // It has no ranks, so a change writes only one leaf.
    by_key_with_ranks,
  };
  // The walk ends when it returns false. It must not change the tree.
  using Visitor = std::function<bool(PageEntry)>;

  // About what one operation on one entry costs, for Workspace::work.
  static constexpr std::size_t operation_work = 512;

  // `workspace` and `head` must outlive the tree. `which` is its index in the head. With `sized_as`, its entries are
  // members of that shape, and it keeps TreeRoot::flat_bytes.
  Tree(Workspace& workspace, Head& head, std::size_t which, Order order, std::size_t page_bytes,
       std::optional<Shape> sized_as) noexcept
      : workspace_(workspace),
        head_(head),
        root_(head.trees[which]),
        order_(order),
        page_bytes_(page_bytes),
        sized_as_(sized_as) {}

  [[nodiscard]] std::uint64_t size() const noexcept { return root_.count; }

  // Leaves all pages to the sweep.
  void clear();

  // ---- by key. No key is empty, and no argument may point into the tree.

  [[nodiscard]] std::optional<std::string_view> find(std::string_view key);
  // Returns whether the key is new.
  bool put(PageEntry entry);
  // Does the same as `put` for entries that ascend and follow all others, but searches only once for each leaf.
  void append(std::span<const PageEntry> entries);
  // Returns whether it was there.
  bool erase(std::string_view key);
  // Visits the entries that are not less than `key`.
  void walk_from(std::string_view key, Extent extent, const Visitor& visit);
  // Returns any entry of the leaf to which `key` belongs.
  [[nodiscard]] std::optional<PageEntry> pick_near(std::string_view key, std::uint64_t random);

  // ---- by rank. Ranks must lie within the tree; ranges are cut to it.

  // Returns how many entries are less than `key`.
  [[nodiscard]] std::uint64_t rank_of(std::string_view key);
  void walk(RankRange range, Direction direction, Extent extent, const Visitor& visit, Passed passed = Passed::kept);
  // Whole subtrees are left to the sweep, so the time does not depend on the length of the range.
  void erase(RankRange range);
  // These two are for Order::by_position. An insertion may also be at `size()`.
  void insert(std::uint64_t rank, std::string_view value);
  void replace(std::uint64_t rank, std::string_view value);

 private:
  // It names a child of an inner page, or a position in a leaf.
  struct Step {
    PageSlot* page;
    std::size_t index;
  };
  using Path = boost::container::small_vector<Step, 6>;
  enum class End : std::uint8_t { none, front, back };
  // It is one of the pages into which a page was split.
  struct Piece {
    std::string separator;
    PageChild child;
  };
  struct Position {
    std::size_t index;
    std::uint64_t rank;  // within that child
  };
  struct Walk;

  // ---- in tree.cc
  [[nodiscard]] bool has_ranks() const noexcept { return order_ != Order::by_key; }
  [[nodiscard]] RankRange cut(RankRange range) const noexcept;
  [[nodiscard]] PageSlot* load(PageChild child, std::optional<unsigned> level);
  [[nodiscard]] PageSlot* load_root();
  [[nodiscard]] PageSlot* load_child(const PageView& parent, std::size_t index);
  [[nodiscard]] PageSlot* load_child_by_rank(const PageView& parent, std::size_t index);
  void read_ahead(const PageView& parent, std::size_t index, std::uint64_t entries);
  // These return false if the tree is empty or a page cannot be used.
  [[nodiscard]] bool descend_to_key(std::string_view key, Path& path);
  [[nodiscard]] bool descend_to_rank(std::uint64_t rank, Path& path);
  [[nodiscard]] static bool is_at(const Path& path, std::string_view key) noexcept;
  [[nodiscard]] static Position locate(const PageView& page, std::uint64_t rank, std::uint64_t total) noexcept;
  bool walk_leaf(const PageView& leaf, std::size_t first, std::size_t end, Walk& walk);
  bool walk_keys(const PageSlot& slot, std::string_view from, Walk& walk);
  bool walk_ranks(const PageSlot& slot, RankRange range, std::uint64_t total, Walk& walk);

  // ---- in tree_edits.cc
  PageSlot& add_page(std::string bytes);
  [[nodiscard]] PageChild child_of(const PageSlot& slot) const noexcept;
  [[nodiscard]] static End end_at(const Path& path) noexcept;
  void add_to_counts(const Path& path, std::int64_t difference);
  [[nodiscard]] std::size_t flat_bytes_of(PageEntry entry) const noexcept;
  void subtract_entries(const PageView& leaf, RankRange range) noexcept;
  void subtract_child(const PageView& parent, std::size_t index, bool is_whole_range);
  void insert_at(Path& path, PageEntry entry);
  void replace_at(Path& path, PageEntry entry);
  [[nodiscard]] std::vector<Piece> add_leaf_beside(const PageSlot& leaf, PageEntry entry, End end);
  [[nodiscard]] std::vector<Piece> add_leaf_within(PageSlot& leaf, std::size_t index, PageEntry entry);
  void find_cuts(const PageView& page, std::size_t first, std::size_t end, std::vector<std::size_t>& cuts) const;
  [[nodiscard]] std::vector<Piece> split(PageSlot& slot, End end);
  void link(Path& path, std::vector<Piece> pieces, End end);
  std::uint64_t erase_below(PageSlot& slot, RankRange range, std::uint64_t total);
  void collapse(PageSlot& root);

  Workspace& workspace_;
  Head& head_;
  TreeRoot& root_;
  const Order order_;
  const std::size_t page_bytes_;
  const std::optional<Shape> sized_as_;
  std::uint64_t erased_unread_ = 0;  // It counts entries during the erasure of a range.
};

}  // namespace armazem
