// What the commands on strings, bitmaps and HyperLogLogs have in common.
#pragma once

#include <string>

#include "resp/commands/call.h"

namespace armazem::resp {

// Writes new bytes to the command's first key, which has held `old`. Its expiry stays, and so does a type from HTTP.
void edit_string(Call& call, const Call::Entry& old, std::string bytes);

// These are the bytes of a value that an edit may have changed. If it has made the value longer, the new ones count, too.
struct EditedBytes {
  std::size_t begin = 0;
  std::size_t end = 0;
};
// Does the same, but need not look at the other bytes of a text.
void edit_string(Call& call, const Call::Entry& old, std::string bytes, EditedBytes edited);

// Returns a copy that is filled up with zeros to at least this size.
[[nodiscard]] std::string grown_copy(std::string_view bytes, std::size_t size);

}  // namespace armazem::resp
