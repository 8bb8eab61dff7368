// Redis names its keys with any bytes, in 256 databases. This maps such names to keys and back
// (docs/reference/redis-commands.md).
//
// An ordinary name in database 0 is its own key. NUL and each byte that is not UTF-8 become a private-use character, so
// prefixes keep working. A name that is too long becomes its beginning and a digest. The other databases are prefixes
// that sort after all keys of database 0.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "core/key.h"
#include "core/key_range.h"

namespace armazem {

inline constexpr int redis_databases = 256;

// Returns a SHA-256 digest. The core has none of its own.
using NameDigest = std::array<char, 32> (*)(std::string_view name);

[[nodiscard]] Key key_of_redis_name(int database, std::string_view name, NameDigest digest);
// Of a key of that database. For a name that was too long: a shorter one, which finds the same key.
[[nodiscard]] std::string redis_name_of_key(int database, std::string_view key);
// Returns the key without its digest, if it looks like that of a name that was too long.
[[nodiscard]] std::optional<std::string_view> kept_part_of_long_name(std::string_view key) noexcept;

// Empty for database 0.
[[nodiscard]] std::string redis_database_prefix(int database);
// For a key that begins with that prefix.
[[nodiscard]] bool is_in_redis_database(int database, std::string_view key) noexcept;
// Returns nullopt for a key that HTTP has stored where no database is.
[[nodiscard]] std::optional<int> redis_database_of_key(std::string_view key);
// The keys of all databases but 0 begin with this.
[[nodiscard]] std::string redis_databases_prefix();
// What the keys of all names with this beginning begin with.
[[nodiscard]] std::string key_prefix_of_redis_names(int database, std::string_view beginning);
// Returns the keys of the database that begin with such a prefix.
[[nodiscard]] KeyRange range_of_redis_keys(std::string prefix);

}  // namespace armazem
