// Files that Redis or its tools have written. None is a format of import, so each is refused with the way to bring it in.
// Read as another format, a hash would become a string, and all databases would become one.
#pragma once

#include <cstdint>
#include <string_view>

#include "cli/import/json_items.h"
#include "core/result.h"

namespace armazem::cli {

// Fails if the head is that of an RDB file, or of a file with commands.
[[nodiscard]] Result<void> refuse_file_of_redis(std::string_view head);
// Fails if the first member of this object is a key's type and value, such as {"h": {"type": "hash", "value": …}}.
[[nodiscard]] Result<void> refuse_object_of_types(const JsonBeginning& object);

// What a record or a row says besides its key and value. Each is empty if it says nothing.
struct DumpMarks {
  std::string_view type;
  std::string_view database;
  std::string_view ttl;
};
// Fails unless it is right to import the entry as a plain value.
[[nodiscard]] Result<void> refuse_entry_of_dump(const DumpMarks& marks, std::uint64_t line);

[[nodiscard]] bool is_type_of_redis(std::string_view name);

}  // namespace armazem::cli
