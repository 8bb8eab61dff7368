// The path of a batch into the system of record, the same for a server's own batches and for a worker's.
//
// Order of effects: the store's transaction commits, the cache is updated or off (trusted_cache.h), `apply` returns.
// Clients are answered and messages acknowledged after that. In any other order, a crash in between would leave an
// answer without a write, or an old cache entry after a newer answer.
//
// A mutation replaces the cached entry of its key, and a transaction removes the entries of its keys. That includes
// repetitions, which change nothing, because the first attempt may have died between the store and the cache.
//
// Thread rule: any executor.
#pragma once

#include <vector>

#include "core/time.h"
#include "ports/store.h"
#include "service/trusted_cache.h"

namespace armazem {

class Applier {
 public:
  // All must outlive the applier. `cache` is null if no other process shares the store.
  Applier(Store& store, TrustedCache* cache, const TimeSource& time) noexcept
      : store_(store), cache_(cache), time_(time) {}

  // As Store::write and Store::apply.
  Task<Result<BatchResult>> write(Batch batch, ApplyGuard guard, Deadline deadline);
  Task<Result<std::vector<Outcome>>> apply(std::vector<Mutation> mutations, ApplyGuard guard, Deadline deadline) {
    return outcomes_of(write({std::move(mutations)}, guard, deadline));
  }

 private:
  Task<Result<BatchResult>> write_and_cache(Batch batch, ApplyGuard guard, Deadline deadline);

  Store& store_;
  TrustedCache* const cache_;
  const TimeSource& time_;
};

}  // namespace armazem
