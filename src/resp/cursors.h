// The cursors of SCAN. A cursor is a number, so it cannot hold a key. The store keeps that key for a while, because the
// next page may be asked of another process. Each API key has its own.
//
// A scan with an unknown cursor begins again, which only repeats keys. Applications store cursors, and so bring old ones
// and those of Redis.
#pragma once

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "core/key.h"
#include "core/redis_names.h"
#include "resp/name_digest.h"

namespace armazem::resp {

[[nodiscard]] inline Key cursor_key(std::string_view owner, std::uint64_t cursor) {
  return Key::internal("cursor " + std::string(owner) + " " + std::to_string(cursor));
}

[[nodiscard]] inline std::uint64_t cursor_at(std::string_view position) {
  constexpr std::uint64_t first = std::uint64_t{1} << 45;
  static_assert(2 * first < 100'000'000'000'000, "Lua and PHP print only 14 digits of a number");
  std::uint64_t bits = 0;
  std::memcpy(&bits, name_digest(position).data(), sizeof bits);
  return first | (bits & (first - 1));
}

// Returns the stored position of a cursor, or the beginning if that lies in another database.
[[nodiscard]] inline std::string position_in(int database, std::string_view stored) {
  return std::string(redis_database_of_key(stored) == database ? stored : "");
}

}  // namespace armazem::resp
