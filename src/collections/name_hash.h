// The order of names in the trees of hashes, sets and sorted sets. It is stored, so it can never change.
//
// A name's key is the upper 40 bits of its SipHash-2-4 under the collection's id, big-endian, and then the name. So
// separators are short, and a cursor is a number that stays valid whatever is written. Lua and JavaScript keep numbers of
// that size exactly.
//
// In a sorted set, the last two bytes of the name are not hashed but added to the hash, as a big-endian number. Job queues
// add and remove consecutive numbers, which thus share a page. Hashes and sets need evenly spread names to pick a random
// one; a sorted set picks by rank.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/collection.h"
#include "core/head.h"

namespace armazem {

inline constexpr std::uint64_t name_hash_end = std::uint64_t{1} << 8 * name_hash_bytes;

// Source: Aumasson and Bernstein, "SipHash: a fast short-input PRF", 2012.
[[nodiscard]] std::uint64_t sip_hash(const CollectionId& key, std::string_view bytes) noexcept;

[[nodiscard]] std::string key_of_name(const CollectionId& id, Shape shape, std::string_view name);
// Returns the least key with this hash.
[[nodiscard]] std::string key_of_name_hash(std::uint64_t hash);

}  // namespace armazem
