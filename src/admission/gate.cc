#include "admission/gate.h"

#include "server/limit_refusals.h"

namespace armazem::admission {
namespace {

constexpr std::chrono::seconds retry_delay{1};
// After a stalled connection was closed, others that have stalled with it are found within this time.
constexpr std::chrono::seconds stall_aftermath{2};

}  // namespace

Gate::Gate(const MemoryOptions& options) : container(options), sizes_(sizes_of(options)), wait_max_(options.wait_max) {
  publish_refusal_counters();
}

std::size_t Gate::used(MemoryUse use) const {
  const MutexLock lock(mutex_);
  if (use == MemoryUse::requests) return pool_.used(use) + pool_.used(MemoryUse::subscriptions);
  if (use == MemoryUse::answers) return pool_.used(use) + pool_.used(MemoryUse::messages);
  return pool_.used(use);
}

void Gate::note_retry(MonotonicTime now) noexcept { retries_until_ = now + retry_delay; }

bool Gate::sweep(MonotonicTime now) {
  if (!has_waiters()) return false;
  Wakeups woken;
  const MutexLock lock(mutex_);
  serve(woken);
  return pool_.waits_for_machine() || now < last_stall_.load() + stall_aftermath;
}

// A small container measures what subscribers have allocated. So they are woken one by one, and each serves the next.
void Gate::serve(Wakeups& woken) {
  const std::size_t subscribed = pool_.used(MemoryUse::subscriptions);
  while (pool_.used(MemoryUse::subscriptions) == subscribed) {
    Account* const served = pool_.serve_next();
    if (served == nullptr) break;
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-static-cast-downcast): the gate's pool has no other accounts
    static_cast<SharedAccount*>(served)->wait_has_ended.signal(woken);
  }
  waiters_.store(pool_.waiters(), std::memory_order_relaxed);
  overdrawer_ = pool_.overdrawer();
}

}  // namespace armazem::admission
