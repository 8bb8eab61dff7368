// A list. Its elements are the names of members. See collections/container.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "collections/container.h"

namespace armazem {

// Indexes and ranges must lie within the list, and no element that is given may point into it.
class List : public Container {
 public:
  List(TransactionView& view, std::size_t key, Start start = Start::stored)
      : Container(view, key, Shape::list, start) {}

  void walk(RankRange range, Direction direction, Extent extent, const MemberVisitor& visit,
            Passed passed = Passed::kept);
  [[nodiscard]] Collection read(RankRange range, Direction direction = Direction::forward);

  // `index` may also be `size()`.
  void insert(std::uint64_t index, std::string_view element);
  void replace(std::uint64_t index, std::string_view element);
  void erase(RankRange range);
  // Makes `save` write a new version, if the list exists.
  void touch() noexcept { changed_ = changed_ || !empty(); }
  void save();

 private:
  [[nodiscard]] Tree elements() noexcept { return tree(0, Tree::Order::by_position); }
  void move_to_pages();
};

}  // namespace armazem
