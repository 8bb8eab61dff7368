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

struct Retention {
  std::chrono::milliseconds keep;
  std::uint64_t age_ms = 0;  // It is the present one, which also grows while a full archive takes nothing.
  bool is_owner = true;  // Otherwise the archive's own retention counts, if that is longer.
};

// Returns how many objects it has removed. It keeps the last state that can be restored, and every object that proves to
// be foreign. After the loss of an object, that is a state before the hole, until a new copy is complete.
[[nodiscard]] Result<std::uint64_t> prune(Bucket& bucket, const Outbox& outbox, const Retention& retention,
                                          const std::stop_token& stop = {});

}  // namespace armazem::archive
