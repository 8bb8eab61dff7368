// The column families of the database, in the order in which they are created.
#pragma once

#include <cstddef>

namespace armazem::rocks {

// RocksDB requires `default`, which stays empty. Formats 2 to 6 have their change log in a family, which the migration drops.
// `meta` is created last: a database that has it was created by us.
enum FamilyIndex : std::size_t { default_at, records_at, purge_at, old_changes_at, tombstones_at, meta_at };
inline constexpr std::size_t family_count = meta_at + 1;

}  // namespace armazem::rocks
