// The record of a paged collection, and the names of its pages (docs/design/collections.md).
//
// A head has ValueForm::paged and the content type of its shape. Its bytes:
//
//   byte   what
//   0      format: 0x01, plus 1 if it has a state, plus 2 if it has sizes
//   1..16  the collection's id
//   -      the next page number, varint; numbers begin with 1 and are never used again
//   -      only with a state: a varint length and the state
//   -      for each tree, the number of its root page and its number of entries, varints; both are 0 if it is empty.
//          With sizes, TreeRoot::flat_bytes follows as a third varint
//
// A page is a record under the internal key "page ", the id, and its number in 8 bytes, big-endian. An inner page has
// ValueForm::paged as well, because the sweep needs its bytes.
#pragma once

#include <boost/container/static_vector.hpp>

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/key.h"

namespace armazem {

using CollectionId = std::array<char, 16>;

struct TreeRoot {
  std::uint64_t page = 0;
  std::uint64_t count = 0;
  // Its entries take this much in the flat form. It is 0 for an index. Of a list or a stream it can be an estimate,
  // because a trim drops pages without reading them.
  std::uint64_t flat_bytes = 0;
};

struct Head {
  static constexpr std::size_t trees_max = 3;

  CollectionId id{};
  std::uint64_t next_page = 1;
  boost::container::static_vector<TreeRoot, trees_max> trees;
  std::string state = {};  // Only a stream has one (core/stream_members.h).
  bool has_sizes = false;  // Otherwise TreeRoot::flat_bytes means nothing. It never changes for one collection.

  [[nodiscard]] std::string encode() const;
  // Returns nullopt if these bytes are no head.
  [[nodiscard]] static std::optional<Head> decode(std::string_view bytes);
  // Returns whether both are states of the same collection.
  [[nodiscard]] static bool have_same_id(std::string_view bytes, std::string_view other_bytes) noexcept;

  // Returns the number of members, or of the entries of a stream.
  [[nodiscard]] std::uint64_t count() const noexcept { return trees.front().count; }
  // Returns the size of the flat form, or 0 if it has no sizes.
  [[nodiscard]] std::uint64_t flat_size() const noexcept;
};

// The same for its bytes. It is 0 if they are no head.
[[nodiscard]] std::uint64_t flat_size_in_head(std::string_view bytes);

// In a tree of names, each key begins with a hash of this size (collections/name_hash.h).
inline constexpr std::size_t name_hash_bytes = 5;

// The keys of all pages begin with this.
inline constexpr std::string_view page_key_prefix = "\xFFpage ";

struct PageName {
  CollectionId collection{};
  std::uint64_t number = 0;

  using KeyBytes = std::array<char, page_key_prefix.size() + sizeof(CollectionId) + sizeof(std::uint64_t)>;
  [[nodiscard]] Key key() const;
  // Returns the same without an allocation.
  [[nodiscard]] KeyBytes key_bytes() const noexcept;
  // Returns nullopt if it is not the key of a page.
  [[nodiscard]] static std::optional<PageName> of_key(std::string_view key) noexcept;
  friend bool operator==(const PageName&, const PageName&) = default;

  // The end of an id is random, and no client knows it.
  struct Hash {
    std::size_t operator()(const PageName& name) const noexcept {
      return std::bit_cast<std::array<std::uint64_t, 2>>(name.collection).back() + name.number;
    }
  };
};

}  // namespace armazem
