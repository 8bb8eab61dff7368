// The memory for all that clients can make large: requests, running commands, and answers (docs/adr/0036).
//
// Half of it is a pool that all connections share. The other half is a reserve, which one connection has at a time.
// A connection that finds no room waits, and may keep what it holds. That cannot deadlock: the first in line gets the
// reserve, and whoever has the reserve never waits for memory.
//
// Thread rule: the budget from any thread; a share from one thread at a time.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>

#include "async/task.h"
#include "server/clients.h"

namespace armazem {

enum class MemoryUse : std::uint8_t { requests, answers, commands };

struct MemoryOptions {
  std::size_t bytes = 0;
  std::size_t request_bytes_min = 0;  // Every pool grows until one client can have this much of it.
  std::chrono::milliseconds wait_max{0};
  // With these, requests or answers have a pool of their own. It has no reserve, and nothing waits for it.
  std::optional<std::size_t> inflight_bytes = {};
  std::optional<std::size_t> answer_bytes = {};
  // It is called whenever a share grows by a quarter of the reserve, because the allocator keeps freed memory for a while.
  void (*release_freed_memory)() noexcept = []() noexcept {};
};

class MemoryBudget {
 public:
  explicit MemoryBudget(const MemoryOptions& options);

  // Returns the size of all pools and the reserve.
  [[nodiscard]] std::size_t max() const noexcept;
  [[nodiscard]] std::size_t used(MemoryUse use) const noexcept { return used_[static_cast<std::size_t>(use)]; }
  [[nodiscard]] std::chrono::milliseconds wait_max() const noexcept { return wait_max_; }
  // Returns whether this connection has the reserve while others wait.
  [[nodiscard]] bool is_awaited(const void* connection) const noexcept { return holder_ == connection && waiting_ > 0; }
  // Returns whether any share has lacked memory in the last few seconds. Slow transfers then get no further time.
  [[nodiscard]] bool is_short(MonotonicTime now) const noexcept { return now < short_until_.load(); }

 private:
  friend class MemoryShare;
  [[nodiscard]] Budget& pool_of(MemoryUse use) noexcept;

  Budget pool_;
  const std::unique_ptr<Budget> request_pool_;
  const std::unique_ptr<Budget> answer_pool_;
  const std::size_t reserve_bytes_;
  const std::chrono::milliseconds wait_max_;
  void (*const release_freed_memory_)() noexcept;
  std::array<std::atomic<std::size_t>, 3> used_{};
  std::atomic<std::size_t> waiting_{0};
  std::atomic<MonotonicTime> short_until_{MonotonicTime::min()};

  Mutex mutex_;
  std::atomic<const void*> holder_{nullptr};  // It changes under the mutex.
  std::size_t reserve_used_ GUARDED_BY(mutex_) = 0;
  std::list<const void*> line_ GUARDED_BY(mutex_);

  Reading request_bytes_{"armazem_http_inflight_body_bytes", "Request bodies held in memory.",
                         [this] { return static_cast<double>(used(MemoryUse::requests)); }};
  Reading answer_bytes_{"armazem_http_held_answer_bytes",
                        "Large answers held in memory until their clients have taken them.",
                        [this] { return static_cast<double>(used(MemoryUse::answers)); }};
  Reading command_bytes_{"armazem_memory_command_bytes", "Memory that large Redis commands hold while they run.",
                         [this] { return static_cast<double>(used(MemoryUse::commands)); }};
  Reading waiting_requests_{"armazem_memory_waiting_requests", "Requests that wait for room in the memory budget.",
                            [this] { return static_cast<double>(waiting_); }};
};

// What one connection holds for one purpose. `bytes` is always the total, and a call that fails changes nothing.
class MemoryShare {
 public:
  // `budget` must outlive the share. `connection` is the same for all shares of a connection, and is only compared. It
  // is null for memory that may be held for ever, which never gets the reserve.
  MemoryShare(MemoryBudget& budget, MemoryUse use, const void* connection = nullptr) noexcept
      : budget_(budget), pool_(budget.pool_of(use)), use_(use), connection_(has_own_pool() ? nullptr : connection) {}
  MemoryShare(const MemoryShare&) = delete;
  MemoryShare& operator=(const MemoryShare&) = delete;
  ~MemoryShare() { release(); }

  // The last client gets back what the share holds.
  void belong_to(std::shared_ptr<Client> client) noexcept;

  // Takes only from the pool.
  [[nodiscard]] bool grow_to(std::size_t bytes) noexcept;
  // Also takes from the reserve, unless another connection has it or waits for it.
  [[nodiscard]] bool claim(std::size_t bytes) noexcept;
  // Returns whether waiting can help after `claim` has failed.
  [[nodiscard]] bool may_wait_for(std::size_t bytes) const noexcept;
  // Waits until `claim` succeeds. Returns false if it cannot, after MemoryOptions::wait_max, or when `stops` is true.
  Task<bool> wait_for(std::size_t bytes, const bool& stops);
  // A small rest moves from the reserve to the pool, if that has room.
  void shrink_to(std::size_t bytes) noexcept;
  void release() noexcept { shrink_to(0); }

  [[nodiscard]] std::size_t held() const noexcept { return held_; }
  [[nodiscard]] bool uses_reserve() const noexcept { return of_reserve_ > 0; }
  // Returns the most that it can hold, if others leave that free.
  [[nodiscard]] std::size_t max() const noexcept;
  // Returns how much it can hold whatever other clients do, if it waits.
  [[nodiscard]] std::size_t guaranteed() const noexcept;
  [[nodiscard]] std::string_view setting() const noexcept;
  // These describe the last failure.
  [[nodiscard]] std::size_t limit() const noexcept { return of_pool_.limit(); }
  [[nodiscard]] NoRoom refusal() const;
  [[nodiscard]] bool can_never_fit() const noexcept { return refused_bytes_ > limit_of_one_; }

 private:
  [[nodiscard]] bool has_own_pool() const noexcept { return &pool_ != &budget_.pool_; }
  [[nodiscard]] bool take_reserve(std::size_t bytes) noexcept;
  void count(std::size_t bytes) noexcept;

  MemoryBudget& budget_;
  Budget& pool_;
  const MemoryUse use_;
  const void* const connection_;
  std::shared_ptr<Client> client_;  // It has the account of `of_pool_`.
  BudgetShare of_pool_{pool_};
  std::size_t of_reserve_ = 0;
  std::size_t held_ = 0;
  std::size_t refused_bytes_ = 0;
  std::size_t limit_of_one_ = 0;  // Waiting would not have given it more at the last failure.
};

}  // namespace armazem
