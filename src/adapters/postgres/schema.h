// The numbers of the SQL schema. armazem_meta has two: 'schema', and 'schema_compatible', the oldest schema whose
// programs can work with the database.
#pragma once

#include <cstdint>
#include <string_view>

namespace armazem {

// Schema 3 has the tables of schema 2. Its records can be lists, sorted sets, heads and pages, which older programs
// take for damage. So they are written only when 'schema_compatible' has this number (upgrade.h).
inline constexpr std::uint64_t sql_schema = 3;
// This program works with such a database and leaves its numbers alone. Schema 1 has no change log, and becomes
// schema 2 at the first connection.
inline constexpr std::uint64_t sql_schema_shared = 2;

// The application_name of the programs of schema 2. Later programs must never use it.
inline constexpr std::string_view older_application_name = "armazem";

}  // namespace armazem
