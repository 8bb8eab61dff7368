// FLUSHDB and FLUSHALL (docs/design/collections.md). They delete only what the API key may delete.
//
// The embedded store removes whole ranges in one atomic step. Any other store deletes key by key: within the transaction
// of a MULTI or a script, and otherwise in many transactions, which go on without the client.
#pragma once

#include "resp/commands/call.h"
#include "resp/session/session.h"

namespace armazem::resp {

Task<void> flushdb(Session& session, Arguments arguments, Reply& reply);
Task<void> flushall(Session& session, Arguments arguments, Reply& reply);
void flushdb_in_transaction(Call& call);
void flushall_in_transaction(Call& call);

}  // namespace armazem::resp
