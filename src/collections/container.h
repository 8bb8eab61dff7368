// A collection under one key, while a transaction works on it. Members, List, SortedSet and Stream hide whether it is
// flat (core/collection.h) or paged (core/head.h), and know no protocol.
//
// Changes take effect with `save`, which must follow them before anything else uses the key. The texts that were given
// must live until then. Members that are returned point into the view, until the next change. In a void pass, or after an
// obstacle (core/workspace.h), answers may be incomplete.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "collections/tree.h"
#include "core/collection.h"
#include "core/transaction.h"

namespace armazem {

// The walk ends when it returns false. It must not change the collection.
using MemberVisitor = std::function<bool(CollectionMember)>;

// One page of a walk that finds every member that is there all the time.
struct MemberPage {
  Collection members;
  std::uint64_t cursor = 0;  // It is 0 after the last page.
};

[[nodiscard]] bool fits_shape(const Head& head, Shape shape) noexcept;

class Container {
 public:
  enum class Start : std::uint8_t {
    stored,  // Saving is an edit that keeps the expiry. A key that does not exist is an empty collection.
    empty,  // Saving replaces whatever the key holds.
  };
  enum class Problem : std::uint8_t {
    none,
    other_shape,
    malformed,  // The value was stored through HTTP with this content type.
  };

  [[nodiscard]] Shape shape() const noexcept { return shape_; }
  [[nodiscard]] bool is_paged() const noexcept { return head_.has_value(); }
  // With a problem, it is empty and must not be saved.
  [[nodiscard]] Problem problem() const noexcept { return problem_; }
  [[nodiscard]] std::uint64_t size() const noexcept { return head_ ? head_->count() : flat_.size(); }
  [[nodiscard]] bool empty() const noexcept { return size() == 0; }
  // Visits the members of a hash, set or sorted set, in no particular order.
  void walk_names(Extent extent, const MemberVisitor& visit);

 protected:
  // It chooses a member of a paged collection by a random number. It finds none if a page is missing.
  using Picker = std::function<std::optional<CollectionMember>(std::uint64_t)>;

  // `key` must have been declared with its value, or opened. `view` must outlive the container.
  Container(TransactionView& view, std::size_t key, Shape shape, Start start);

  void refuse_as_malformed() noexcept;
  [[nodiscard]] bool is_too_many_for_flat(std::size_t members) const noexcept;
  [[nodiscard]] bool has_too_many_flat_members() const noexcept { return is_too_many_for_flat(flat_.size()); }
  [[nodiscard]] bool should_be_paged() const noexcept;
  // Gives it an empty head, and returns the members, which the caller must add again.
  [[nodiscard]] Collection begin_pages();
  // Returns what Workspace::work may be after these members were moved. It happens once, and must never be refused.
  [[nodiscard]] std::size_t work_after_paging(const Collection& members) const noexcept;
  // Does nothing if it has not changed. Without members, the key is deleted, unless it is a stream.
  void store();

  // These are for a flat collection.
  void walk_flat(RankRange range, Direction direction, const MemberVisitor& visit) const;
  void erase_flat(RankRange range);

  // These are for a paged collection.
  [[nodiscard]] Head& head() noexcept;
  [[nodiscard]] Tree tree(std::size_t which, Tree::Order order) noexcept;
  // The first tree of a hash, set or sorted set is ordered by collections/name_hash.h.
  [[nodiscard]] Tree names() noexcept { return tree(0, Tree::Order::by_key); }
  [[nodiscard]] std::string key_of(std::string_view name) const;
  [[nodiscard]] CollectionMember named_member(PageEntry entry) const noexcept;
  // The tree must be empty. Returns false, and adds nothing, if a name is there twice.
  bool add_names(const Collection& members);
  // Appends entries in the order of their keys, and returns false instead if two keys are equal.
  static bool fill_tree(Tree empty_tree, Collection entries);

  // These two are for a hash, set or sorted set. A flat one is one page.
  [[nodiscard]] MemberPage scan_names(std::uint64_t cursor, std::size_t count);
  // Returns different members, as far as there are any. With a negative count it returns that many, with repetitions.
  [[nodiscard]] Collection pick_names(std::int64_t count, const Picker& pick_one);
  [[nodiscard]] Collection all_names();

  // NOLINTBEGIN(cppcoreguidelines-non-private-member-variables-in-classes,misc-non-private-member-variables-in-classes)
  TransactionView* view_;
  Collection flat_;
  bool changed_ = false;
  // NOLINTEND(cppcoreguidelines-non-private-member-variables-in-classes,misc-non-private-member-variables-in-classes)

 private:
  [[nodiscard]] std::size_t flat_bytes() const noexcept;
  [[nodiscard]] Collection pick_from(Collection members, std::int64_t count);

  std::size_t key_;
  Shape shape_;
  Start start_;
  Problem problem_ = Problem::none;
  std::optional<Head> head_;
};

}  // namespace armazem
