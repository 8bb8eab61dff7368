// Follows the generations of the cache for as long as a process uses a SQL store.
//
// A process without --cache follows them, too. Its writes must not leave old entries in the cache of other processes.
//
// Thread rule: made and destroyed on a thread that is none of the loops.
#pragma once

#include <memory>

#include "app/tiers.h"
#include "async/scope.h"
#include "service/trusted_cache.h"

namespace armazem {

class SharedCache {
 public:
  // It blocks for up to a lease, until a generation is trusted or the store does not answer. `tiers` and `runtime` must
  // outlive it.
  SharedCache(const Settings& settings, const Tiers& tiers, Runtime& runtime);
  ~SharedCache();

  // Both return null for a store that no other process shares.
  [[nodiscard]] TrustedCache* get() const noexcept { return cache_.get(); }
  [[nodiscard]] const CacheGenerations* generations() const noexcept {
    return cache_ ? &cache_->generations() : nullptr;
  }

 private:
  RandomOpIds ops_;
  std::unique_ptr<TrustedCache> cache_;
  BackgroundTasks following_;
};

}  // namespace armazem
