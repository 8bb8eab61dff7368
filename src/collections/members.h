// A hash, or a set, whose members have empty values. See collections/container.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "collections/container.h"

namespace armazem {

class Members : public Container {
 public:
  // `shape` is Shape::hash or Shape::set.
  Members(TransactionView& view, std::size_t key, Shape shape, Start start = Start::stored)
      : Container(view, key, shape, start) {}

  // Returns the member's value.
  [[nodiscard]] std::optional<std::string_view> find(std::string_view name);
  // A flat collection has them in bytewise order, a paged one in none.
  [[nodiscard]] Collection all() { return all_names(); }
  // They are in bytewise order up to limits::ordered_collection_bytes_max.
  [[nodiscard]] Collection all_in_order() { return in_order(all_names()); }
  // Returns the same, or nullopt if it is paged and its flat form exceeds `bytes_max`. At most about that much is read.
  [[nodiscard]] std::optional<Collection> all_within(std::size_t bytes_max);
  // Returns about `count` members. The first page has the cursor 0.
  [[nodiscard]] MemberPage scan(std::uint64_t cursor, std::size_t count) { return scan_names(cursor, count); }
  // They come in random order. If the count covers all, they are ordered as by `all_in_order`.
  [[nodiscard]] Collection pick(std::int64_t count);

  // Adds or replaces. Of equal names, the last one counts. Returns how many are new.
  std::size_t put(Collection members);
  // Does the same for an empty collection, and builds the pages of a large one at once.
  void fill(Collection members);
  // Returns how many there were. The names must not point into the collection.
  std::size_t erase(std::span<const std::string_view> erased_names);
  void save();

 private:
  [[nodiscard]] Collection in_order(Collection members);
};

}  // namespace armazem
