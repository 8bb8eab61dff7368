// Hashes and sets: values of their own content types. One record holds a whole collection, so versions, expiry,
// watches, export and backup work as for any value.
//
// The bytes are the members in bytewise order, each once: a varint length and the name and, in a hash, a varint length
// and the value. There is at least one. Anything can be stored under these types, so the decoder checks every byte.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/mutation.h"

namespace armazem {

enum class Shape : std::uint8_t { string, hash, set };

inline constexpr std::string_view hash_content_type = "application/vnd.armazem.hash";
inline constexpr std::string_view set_content_type = "application/vnd.armazem.set";

[[nodiscard]] constexpr Shape shape_of(std::string_view content_type) noexcept {
  if (content_type == hash_content_type) return Shape::hash;
  return content_type == set_content_type ? Shape::set : Shape::string;
}

// Points into the bytes that were decoded, or into a request.
struct CollectionMember {
  std::string_view name;
  std::string_view value = {};  // empty in a set
};
using Collection = std::vector<CollectionMember>;  // sorted by name

// nullopt: these bytes are no collection of that shape.
[[nodiscard]] std::optional<Collection> decode_collection(std::string_view bytes, Shape shape);
[[nodiscard]] Value encode_collection(std::span<const CollectionMember> members, Shape shape);

// Null: it has none of that name.
[[nodiscard]] const CollectionMember* find_member(const Collection& members, std::string_view name) noexcept;
// Adds or replaces. Of equal names among `more`, the last one counts. Returns how many are new.
std::size_t merge_members(Collection& members, Collection more);
// Returns how many there were.
std::size_t erase_members(Collection& members, std::span<const std::string_view> names);

// A hash as an object and a set as an array. A value that is not UTF-8 becomes {"base64":"…"}. nullopt: the bytes are no
// collection, or a field's name is not UTF-8.
[[nodiscard]] std::optional<std::string> collection_as_json(std::string_view bytes, Shape shape);

}  // namespace armazem
