// The path of a batch into the system of record, the same for a server's own batches and for a worker's.
//
// Order of effects: the store's transaction commits, the cache is updated, `apply` returns. Clients are answered and
// messages acknowledged after that. In any other order, a crash in between would leave an answer without a write, or
// an old cache entry after a newer answer.
//
// The cache is a hint. If it cannot be updated within `cache_timeout`, the batch continues, and the entry's time to
// live bounds how long an old value may be seen. An entry's age counts from before the transaction: a worker that was
// paused in between may bring a record that has been replaced, and must not give it the full time to live.
//
// Thread rule: any executor.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include "core/metrics.h"
#include "core/time.h"
#include "ports/cache.h"
#include "ports/store.h"

namespace armazem {

struct ApplierOptions {
  std::chrono::milliseconds cache_timeout{250};  // for both tries together
};

class Applier {
 public:
  // All must outlive the applier; `cache` may be null.
  Applier(Store& store, Cache* cache, const TimeSource& time, ApplierOptions options = {}) noexcept
      : store_(store), cache_(cache), time_(time), options_(options) {}

  // As Store::write and Store::apply.
  Task<Result<BatchResult>> write(Batch batch, ApplyGuard guard, Deadline deadline);
  Task<Result<std::vector<Outcome>>> apply(std::vector<Mutation> mutations, ApplyGuard guard, Deadline deadline) {
    return outcomes_of(write({std::move(mutations)}, guard, deadline));
  }

 private:
  Task<Result<BatchResult>> write_and_cache(Batch batch, ApplyGuard guard, Deadline deadline);
  Task<void> update_cache(std::vector<CacheWrite> writes);

  Store& store_;
  Cache* const cache_;
  const TimeSource& time_;
  const ApplierOptions options_;
  // They stay old for a time to live at most.
  Counter cache_failures_{"armazem_cache_write_failures_total", "Batches whose cache entries could not be written."};
};

}  // namespace armazem
