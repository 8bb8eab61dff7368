// Text that Redis or its tools have written. None is a format of import, so each is refused with the way to bring it in.
// Read as another format, a hash would become a string, and all databases would become one.
//
// Files of settings also have types such as "list" and "hash", so such a word alone proves nothing. A file is
// certainly a dump if a type of Redis comes with the number of a database or the time to live -1, or if only Redis has
// that type.
#pragma once

#include <cstdint>
#include <string_view>

#include "cli/import/json_items.h"
#include "core/result.h"

namespace armazem::cli {

// Fails if the head is that of a file with commands in the protocol's form.
[[nodiscard]] Result<void> refuse_logged_commands(std::string_view head);
// Fails if most lines begin like commands that people type. The keys of a table can do that, too.
[[nodiscard]] Result<void> refuse_typed_commands(std::string_view head);
// Fails if a member of this object is certainly a key of a dump, such as {"z": {"type": "zset", "value": …}}.
[[nodiscard]] Result<void> refuse_object_of_types(const JsonBeginning& object);

// What a record or a row says besides its key and its value. Each is empty if it says nothing.
struct DumpMarks {
  std::string_view type;
  std::string_view database;
  std::string_view ttl;
};
// Fails if the entry is certainly of a dump. A string of database 0 passes, because it arrives as it was.
[[nodiscard]] Result<void> refuse_entry_of_dump(const DumpMarks& marks, std::uint64_t line);

[[nodiscard]] bool is_type_of_redis(std::string_view name);

}  // namespace armazem::cli
