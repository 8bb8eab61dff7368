// Hashes, sets, lists, sorted sets and streams are values of their own content types. This is their flat form, in which
// one record holds the whole collection. Large ones have a head and pages instead (core/head.h).
//
// The bytes are the members, of which there is at least one. Each begins with a varint length and the name.
//
//   shape        after the name                    order
//   hash         a varint length and the value     bytewise by name, each once
//   set          nothing                           the same
//   list         nothing                           as in the list
//   sorted set   the 8 bytes of `score_bytes`      by score, then by name
//   stream       as in a hash                      as in a hash; core/stream_members.h has the members
//
// Anything can be stored under these content types, so the decoder checks every byte.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/mutation.h"

namespace armazem {

enum class Shape : std::uint8_t { string, hash, set, list, sorted_set, stream };

inline constexpr std::string_view hash_content_type = "application/vnd.armazem.hash";
inline constexpr std::string_view set_content_type = "application/vnd.armazem.set";
inline constexpr std::string_view list_content_type = "application/vnd.armazem.list";
inline constexpr std::string_view sorted_set_content_type = "application/vnd.armazem.zset";
inline constexpr std::string_view stream_content_type = "application/vnd.armazem.stream";

struct ShapeRow {
  Shape shape;
  std::string_view name;  // as Redis's TYPE says it
  std::string_view content_type;
  std::size_t trees;  // of its paged form
};
// The rows are in the order of the enumeration.
inline constexpr std::array<ShapeRow, 6> shape_rows{{
    {Shape::string, "string", "", 0},
    {Shape::hash, "hash", hash_content_type, 1},
    {Shape::set, "set", set_content_type, 1},
    {Shape::list, "list", list_content_type, 1},
    {Shape::sorted_set, "zset", sorted_set_content_type, 2},
    {Shape::stream, "stream", stream_content_type, 3},
}};

[[nodiscard]] constexpr const ShapeRow& row_of(Shape shape) noexcept {
  return shape_rows[static_cast<std::size_t>(shape)];
}

// A queue is changed many times in one batch, and watches need only its last state.
[[nodiscard]] inline bool is_logged_once(const Value& value) noexcept {
  return value.form == ValueForm::paged || value.content_type == list_content_type ||
         value.content_type == sorted_set_content_type || value.content_type == stream_content_type;
}

[[nodiscard]] constexpr Shape shape_of(std::string_view content_type) noexcept {
  if (content_type.size() < set_content_type.size()) return Shape::string;
  for (const ShapeRow& row : shape_rows) {
    if (row.content_type == content_type) return row.shape;
  }
  return Shape::string;
}

// Returns whether a member has a value of any length after its name.
[[nodiscard]] constexpr bool has_values(Shape shape) noexcept { return shape == Shape::hash || shape == Shape::stream; }

[[nodiscard]] constexpr bool is_ordered_by_name(Shape shape) noexcept {
  return shape == Shape::hash || shape == Shape::set;
}

// Points into the bytes that were decoded, into a page, or into a request.
struct CollectionMember {
  std::string_view name;
  std::string_view value = {};  // It is empty in a set and in a list, and has `score_bytes` in a sorted set.
};
using Collection = std::vector<CollectionMember>;

// Scores and these bytes have the same order. The score must be a number; -0 becomes 0.
using ScoreBytes = std::array<char, 8>;
[[nodiscard]] ScoreBytes score_bytes(double score) noexcept;
[[nodiscard]] double score_in(std::string_view bytes) noexcept;
[[nodiscard]] bool is_score(std::string_view bytes) noexcept;

// nullopt: these bytes are no collection of that shape.
[[nodiscard]] std::optional<Collection> decode_collection(std::string_view bytes, Shape shape);
// The members must be in the order of the shape.
[[nodiscard]] Value encode_collection(std::span<const CollectionMember> members, Shape shape);
// Returns the number that lists show as `count`. Of a stream, only the entries count.
[[nodiscard]] std::size_t count_of(std::span<const CollectionMember> members, Shape shape) noexcept;
// Returns whether `a` comes before `b` in a sorted set.
[[nodiscard]] bool is_before_by_score(const CollectionMember& a, const CollectionMember& b) noexcept;

// Returns the bytes that the member takes in the flat form.
[[nodiscard]] std::size_t flat_size_of(const CollectionMember& member, Shape shape) noexcept;

void sort_by_name(Collection& members);
// This is about what it costs for each member, for Workspace::work.
inline constexpr std::size_t sorted_member_work = 96;

// ---- for members that are sorted by name

// Null: it has none of that name.
[[nodiscard]] const CollectionMember* find_member(const Collection& members, std::string_view name) noexcept;
// Adds or replaces. Of equal names among `more`, the last one counts. Returns how many are new.
std::size_t merge_members(Collection& members, Collection more);
// Returns how many there were.
std::size_t erase_members(Collection& members, std::span<const std::string_view> names);

}  // namespace armazem
