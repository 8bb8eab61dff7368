// The cache together with its generations. A GET through it never returns a value that an acknowledged write has replaced.
//
// A reader uses only the generation that this process trusts. A writer calls `update` after its commit, and answers
// only when that has succeeded.
//
// Thread rule: any executor.
#pragma once

#include <chrono>
#include <span>

#include "service/cache_generations.h"

namespace armazem {

struct TrustedCacheOptions {
  GenerationOptions generations = {};
  // An update is repeated for this long before the cache is turned off, because that makes all its entries invalid.
  std::chrono::milliseconds update_timeout{500};
  std::chrono::milliseconds retry_interval{20};
  // Only a process that cannot reach the store waits this long.
  std::chrono::milliseconds wait_max{10'000};
};

class TrustedCache {
 public:
  // All must outlive it. `cache` is null in a process that has none, but shares its store with others that may.
  TrustedCache(Store& store, Cache* cache, const TimeSource& time, OpIdSource& ops,
               TrustedCacheOptions options = {}) noexcept
      : generations_(store, cache, time, ops, options.generations), cache_(cache), time_(time), options_(options) {}

  // The owner runs them.
  [[nodiscard]] CacheGenerations& generations() noexcept { return generations_; }
  [[nodiscard]] Cache* cache() const noexcept { return cache_; }

  // Succeeds when no reader can get an older entry of these keys any more: either the trusted generation has the writes,
  // or it is "off". The writes must have been committed. outcome_unknown: neither has happened in time.
  Task<Result<void>> update(std::span<const CacheWrite> writes);

 private:
  Task<Result<void>> update_part(std::span<const CacheWrite> writes);

  CacheGenerations generations_;
  Cache* const cache_;
  const TimeSource& time_;
  const TrustedCacheOptions options_;
  Counter failures_{"armazem_cache_write_failures_total",
                    "Batches that could not update the cache, and waited until it was off or healthy."};
};

}  // namespace armazem
