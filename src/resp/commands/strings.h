// What the commands on strings, bitmaps and HyperLogLogs have in common.
#pragma once

#include <string>

#include "resp/commands/call.h"

namespace armazem::resp {

// Writes new bytes to the command's first key, which has held `old`. Its expiry stays, and so does a type from HTTP.
void edit_string(Call& call, const Call::Entry& old, std::string bytes);

}  // namespace armazem::resp
