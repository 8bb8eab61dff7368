// The one gate before a request of either protocol runs. It has the memory that clients can make large, and the order of
// writes after a close.
//
// A connection asks through its `Requester`, and holds memory through a `Permit`. memory_pool.h and closed_clients.h have the
// rules. The gate adds the lock and the wake-ups. It gives released memory to the first waiters, and wakes them.
//
// Thread rule: any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>

#include "admission/closed_clients.h"
#include "admission/container.h"
#include "admission/memory_pool.h"
#include "async/event.h"
#include "core/metrics.h"
#include "core/mutex.h"

namespace armazem::admission {

// A connection's account. Its permits share it, because the store may still have a command when the connection has ended.
struct SharedAccount : Account {
  Event wait_has_ended;
  std::atomic<bool> has_rank{false};
};

class Gate {
 public:
  explicit Gate(const MemoryOptions& options);

  Container container;
  ClosedClients closed_clients;

  // Returns the size of the pool and the overdraft.
  [[nodiscard]] std::size_t budget_bytes() const noexcept { return sizes_.pool_bytes + sizes_.overdraft_bytes; }
  // Subscriptions count as requests here, and messages as answers.
  [[nodiscard]] std::size_t used(MemoryUse use) const;
  [[nodiscard]] bool has_waiters() const noexcept { return waiters_.load(std::memory_order_relaxed) > 0; }
  // Returns true if a permit has lacked memory in the last few seconds. Slow transfers then get no further time.
  [[nodiscard]] bool is_short(MonotonicTime now) const noexcept { return has_waiters() || now < short_until_.load(); }
  // A client was told to try again because memory is short, so it counts as a waiter for a moment.
  void note_retry(MonotonicTime now) noexcept;

  // Call it a few times per second, because the store frees its memory without a release. Returns true if the next sweep of
  // the gate and the connections should come soon.
  [[nodiscard]] bool sweep(MonotonicTime now);

 private:
  friend class Permit;
  friend class Requester;

  // Call it before the mutex is unlocked, after every change.
  void serve(Wakeups& woken) REQUIRES(mutex_);

  const MemoryPool::Sizes sizes_;
  const std::chrono::milliseconds wait_max_;
  mutable Mutex mutex_;
  MemoryPool pool_ GUARDED_BY(mutex_){sizes_, container};
  // These two are copies, so that small requests take no lock.
  std::atomic<std::size_t> waiters_{0};
  std::atomic<const Account*> overdrawer_{nullptr};
  std::atomic<MonotonicTime> short_until_{MonotonicTime::min()};
  std::atomic<MonotonicTime> retries_until_{MonotonicTime::min()};
  std::atomic<MonotonicTime> last_stall_{MonotonicTime::min()};  // A stalled connection was last closed then.

  Reading request_bytes_{"armazem_http_inflight_body_bytes", "Request bodies held in memory.",
                         [this] { return static_cast<double>(used(MemoryUse::requests)); }};
  Reading answer_bytes_{"armazem_http_held_answer_bytes",
                        "Large answers held in memory until their clients have taken them.",
                        [this] { return static_cast<double>(used(MemoryUse::answers)); }};
  Reading command_bytes_{"armazem_memory_command_bytes", "Memory that large Redis commands hold while they run.",
                         [this] { return static_cast<double>(used(MemoryUse::commands)); }};
  Reading waiting_requests_{"armazem_memory_waiting_requests", "Requests that wait for room in the memory budget.",
                            [this] { return static_cast<double>(waiters_); }};
};

}  // namespace armazem::admission
