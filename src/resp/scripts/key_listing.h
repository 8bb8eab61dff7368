// The commands for all keys of a database, inside a script or MULTI. They see the transaction's own writes, and only the
// keys that its API key permits. They lock no range, so on a cluster they may miss a key that another process creates
// meanwhile.
#pragma once

#include "resp/commands/call.h"

namespace armazem::resp {

void keys_in_transaction(Call& call);
// A caller that cannot write cannot store a cursor either, so it gets all remaining keys at once.
void scan_in_transaction(Call& call);
void dbsize_in_transaction(Call& call);
// It draws among the first page that has a key.
void randomkey_in_transaction(Call& call);

// These two serve session_commands/flush.h, and do not answer.
[[nodiscard]] bool has_removable_key(Call& call, int database);
void remove_key_by_key(Call& call, int first_database, int last_database);

}  // namespace armazem::resp
