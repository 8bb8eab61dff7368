// Removes the objects that no state within `keep` needs.
//
// It counts the time for which servers have run, not the wall clock. So a wrong clock cannot make it remove anything,
// and a stop only delays it. It goes from the oldest on, so what remains is always the end of the chain.
#pragma once

#include <chrono>
#include <stop_token>

#include "archive/outbox.h"
#include "ports/bucket.h"

namespace armazem::archive {

// It removes nothing while the newest state cannot be restored, and nothing whose head does not name this chain.
[[nodiscard]] Result<void> prune(Bucket& bucket, const Outbox& outbox, std::chrono::milliseconds keep,
                                 const std::stop_token& stop = {});

}  // namespace armazem::archive
