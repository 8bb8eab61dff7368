// A sorted set. The value of a member is its `score_bytes`. See collections/container.h.
//
// The paged form has two trees. The first finds the score of a name. The second has ranks, and its keys are the score
// and then the name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <optional>
#include <string_view>

#include "collections/container.h"

namespace armazem {

// Ranges must lie within the set, and no name that is given may point into it. No score may be NaN.
class SortedSet : public Container {
 public:
  // A position between members lies before or after those that are equal to a bound.
  enum class Side : std::uint8_t { before, after };

  SortedSet(TransactionView& view, std::size_t key, Start start = Start::stored)
      : Container(view, key, Shape::sorted_set, start) {}
  // Its members may point into it.
  SortedSet(const SortedSet&) = delete;
  SortedSet& operator=(const SortedSet&) = delete;
  SortedSet(SortedSet&&) noexcept = default;
  SortedSet& operator=(SortedSet&&) noexcept = default;
  ~SortedSet() = default;

  [[nodiscard]] std::optional<double> score(std::string_view name);
  // These return how many members come before that position.
  [[nodiscard]] std::uint64_t rank_at(double score, Side side);
  [[nodiscard]] std::uint64_t rank_at(double score, std::string_view name, Side side);
  // It ignores the scores, and assumes that the names ascend.
  [[nodiscard]] std::uint64_t rank_at_name(std::string_view name, Side side);

  [[nodiscard]] Collection read(RankRange range, Direction direction = Direction::forward);
  // Returns about `count` members. The first page has the cursor 0.
  [[nodiscard]] MemberPage scan(std::uint64_t cursor, std::size_t count) { return scan_names(cursor, count); }
  [[nodiscard]] Collection pick(std::int64_t count);

  // `old` is what `score(name)` has returned.
  void put(std::string_view name, std::optional<double> old, double score);
  // Adds or replaces. Of equal names, the last one counts.
  void put(const Collection& members);
  // Does the same for an empty set, and builds the pages of a large one at once.
  void fill(const Collection& members);
  // Returns whether it was there.
  bool erase(std::string_view name);
  void erase(RankRange range);
  void save();

 private:
  [[nodiscard]] Tree ranks() noexcept { return tree(1, Tree::Order::by_key_with_ranks); }
  [[nodiscard]] Collection::iterator find_flat(std::string_view name) noexcept;
  // Both trees must agree, unless one of them has ignored a change.
  void expect(bool agreement) const noexcept;
  void move_to_pages();
  // Both trees must be empty. Returns false, and adds nothing, if a name is there twice.
  bool fill_trees(const Collection& members);

  std::forward_list<ScoreBytes> new_flat_scores_;
};

}  // namespace armazem
