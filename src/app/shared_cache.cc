#include "app/shared_cache.h"

#include <algorithm>

namespace armazem {

SharedCache::SharedCache(const Settings& settings, const Tiers& tiers, Runtime& runtime) {
  if (settings.store != StoreKind::sql) return;
  const TrustedCacheOptions options{
      .update_timeout = std::max(TrustedCacheOptions().update_timeout, settings.reader.cache_timeout),
      .wait_max = std::max(TrustedCacheOptions().wait_max, settings.store_timeout)};
  cache_ = std::make_unique<TrustedCache>(*tiers.store, tiers.cache.get(), runtime.time, ops_, options);
  following_.start(runtime.loops[0], cache_->generations().run());
  io::run_to_end(runtime.loops[0], cache_->generations().wait_for_trust());
}

SharedCache::~SharedCache() {
  if (cache_) cache_->generations().stop();
}

}  // namespace armazem
