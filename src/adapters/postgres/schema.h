// The numbers of the SQL schema. armazem_meta has two: 'schema', and 'schema_compatible', the oldest schema whose
// programs can work with the database.
#pragma once

#include <cstdint>

namespace armazem {

// The first connection raises both numbers of an older database to this one.
inline constexpr std::uint64_t sql_schema = 3;
// Schema 1 has no change log. Schema 2 has all tables, but its records are no lists, sorted sets, heads or pages.
inline constexpr std::uint64_t sql_schema_with_all_tables = 2;

}  // namespace armazem
