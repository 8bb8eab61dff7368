// What the commands on strings, bitmaps and HyperLogLogs have in common.
#pragma once

#include <string>

#include "resp/commands/call.h"

namespace armazem::resp {

// Writes new bytes to the command's first key, which has held `old`. Its expiry stays, and so does a type from HTTP.
void edit_string(Call& call, const Call::Entry& old, std::string bytes);

// Writes a part of that key's value, and fills a gap before it with zeros. The key may be absent. Returns false if it has
// answered with an error.
[[nodiscard]] bool write_part(Call& call, const Call::Entry& old, std::size_t offset, std::string_view part);

// Returns a copy that is filled up with zeros to at least this size.
[[nodiscard]] std::string grown_copy(std::string_view bytes, std::size_t size);

}  // namespace armazem::resp
