#include "service/trusted_cache.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace armazem {
namespace {

// A script can change a million keys. A node must be able to take all writes of one call within the timeout.
constexpr std::size_t cache_writes_per_call_max = 1'024;

}  // namespace

Task<Result<void>> TrustedCache::update(std::span<const CacheWrite> writes) {
  while (!writes.empty()) {
    const std::size_t count = std::min(writes.size(), cache_writes_per_call_max);
    const Result<void> updated = co_await update_part(writes.first(count));
    if (!updated) co_return updated;
    writes = writes.subspan(count);
  }
  co_return Result<void>();
}

// The trust is looked up after the commit, and again for each try. Readers of any later generation then find the write in
// the store.
Task<Result<void>> TrustedCache::update_part(std::span<const CacheWrite> writes) {
  const Deadline give_up = Deadline::after(time_.now(), options_.wait_max);
  std::optional<MonotonicTime> failing_since;
  bool has_reported = false;
  while (true) {
    const std::optional<CacheGeneration> generation = generations_.trusted();
    if (generation && !generation->is_on()) co_return Result<void>();
    if (generation && cache_ != nullptr) {
      const MonotonicTime tried = time_.now();
      const Deadline deadline = Deadline::after(tried, options_.update_timeout);
      if (co_await cache_->write(*generation, writes, deadline)) co_return Result<void>();
      if (!failing_since) failing_since = tried;
    }
    const bool has_failed = !failing_since || time_.now() - *failing_since >= options_.update_timeout;
    if (generation && has_failed) {
      generations_.report_failure(*generation);
      if (!std::exchange(has_reported, true)) failures_.add();
    }
    if (give_up.expired(time_.now())) break;
    co_await sleep_until(time_.now() + options_.retry_interval);
  }
  co_return fail(ErrorCode::outcome_unknown,
                 "the store took the write, but then failed before the cache could be updated or turned off");
}

}  // namespace armazem
