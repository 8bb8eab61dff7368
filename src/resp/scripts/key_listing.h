// KEYS and SCAN inside a script. They see the script's own writes, and only the keys that its API key may read. They lock
// no range, so on a cluster a key that another process creates meanwhile may be missing.
#pragma once

#include "resp/commands/call.h"

namespace armazem::resp {

void keys_in_script(Call& call);
// A script that cannot write cannot store a cursor either, so it gets all remaining keys at once.
void scan_in_script(Call& call);

}  // namespace armazem::resp
