// The memory for all that clients can make large: requests, running commands, and answers (docs/adr/0048).
//
// Three eighths are a pool that all connections share. What finds no place there has two other sources:
// - The reserve is half of the budget. One connection has it at a time, and the others wait in line.
// - The last eighth has a room for each MemoryUse, for what is small or cannot wait. Nobody waits for a room.
//
// Connections that wait for each other queue for the reserve. Its holder is never in that queue. So waiting
// connections may keep what they hold, because the first of them needs nothing from the others. `check_rule` asserts
// this, and server/memory_wait.h has the only code that waits.
//
// A small container is sure to hold only a part of the budget. Beyond that part, the pool and the reserve give memory only
// while the container has it free. The pool leaves room for the reserve, and its holder waits only for the store.
// Connections take memory, too. So with very many of them no part is sure, and a further one also needs free memory. Each
// may hold a little without a share, but all together only about half as much as the sure part.
//
// Thread rule: the budget from any thread; a share from one thread at a time.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>

#include "async/task.h"
#include "server/clients.h"

namespace armazem {

class MemoryWait;

enum class MemoryUse : std::uint8_t {
  requests,
  answers,
  commands,
  standing,  // Subscriptions and blocked commands may last for ever. They count as requests.
  messages,  // They count as answers.
};

// No request, command or answer takes more than this from a room.
inline constexpr std::size_t small_share_bytes_max = std::size_t{1} << 20;

struct MemoryOptions {
  std::size_t bytes = 0;
  std::size_t request_bytes_min = 0;  // The pool grows until one client can have this much of it.
  std::chrono::milliseconds wait_max{0};
  // Any thread calls it whenever shares have grown by a 32nd of the budget, because the allocator keeps freed memory.
  std::function<void()> release_freed_memory = [] {};
  // It is set if the container is sure to hold only this much. Any thread calls `measure_free_bytes` then.
  std::optional<std::size_t> sure_bytes = {};
  std::function<std::size_t()> measure_free_bytes = {};
};

class MemoryBudget {
 public:
  // Any thread calls the functions in a small container. Free memory can grow without a release only while the store has
  // a backlog (ports/store.h).
  explicit MemoryBudget(
      const MemoryOptions& options, std::function<std::size_t()> store_backlog = [] { return std::size_t{0}; },
      std::function<std::size_t()> count_connections = [] { return std::size_t{0}; });

  // Returns the size of the pool, the rooms and the reserve.
  [[nodiscard]] std::size_t max() const noexcept;
  // Returns how much of that the container is sure to hold.
  [[nodiscard]] std::size_t sure_max() const noexcept;
  // Returns whether the container has room for this much more. It has if it holds the whole budget.
  [[nodiscard]] bool has_free(std::size_t bytes) noexcept;
  [[nodiscard]] bool has_many_connections() const noexcept;
  [[nodiscard]] bool holds_another_connection() noexcept;
  // Returns what a connection may hold without a share. That is `usual_bytes`, unless there are very many connections.
  [[nodiscard]] std::size_t allowance(std::size_t usual_bytes) const noexcept;
  [[nodiscard]] std::size_t used(MemoryUse use) const noexcept { return used_[static_cast<std::size_t>(use)]; }
  // Returns what all shares hold that will end by themselves, which is all but the standing ones.
  [[nodiscard]] std::size_t passing() const noexcept;
  // Returns whether the store held memory that it will free, at the last measurement.
  [[nodiscard]] bool store_has_backlog() const noexcept { return backlog_ > 0; }
  // Returns whether any share has lacked memory in the last few seconds. Slow transfers then get no further time.
  [[nodiscard]] bool is_short(MonotonicTime now) const noexcept { return now < short_until_.load(); }

 private:
  friend class MemoryShare;
  friend class MemoryWait;
  struct Waiting {
    const MemoryWait* connection;
    MonotonicTime since;
  };

  void note_growth(std::size_t bytes) noexcept;
  // Returns whether the container holds what the pool has just grown by.
  [[nodiscard]] bool holds_pool(MemoryUse use, std::size_t more) noexcept;
  // Returns false for the holder of the reserve.
  [[nodiscard]] bool join_line(const MemoryWait* connection, MonotonicTime now);
  void leave_line(const MemoryWait* connection) noexcept;
  [[nodiscard]] bool is_near_front(const MemoryWait* connection) noexcept;
  // Returns when the first in line began to wait.
  [[nodiscard]] std::optional<MonotonicTime> line_since() noexcept;
  void check_rule() const noexcept REQUIRES(mutex_);

  const std::size_t half_bytes_;  // The pool and the rooms have this much together.
  const std::size_t sure_half_bytes_;
  std::array<Budget, 5> rooms_;
  Budget pool_;
  const std::size_t reserve_bytes_;
  const std::size_t sure_reserve_bytes_;
  const std::chrono::milliseconds wait_max_;
  const std::function<void()> release_freed_memory_;
  const std::function<std::size_t()> measure_free_bytes_;  // It is empty if the container holds the whole budget.
  const std::function<std::size_t()> store_backlog_;
  const std::function<std::size_t()> count_connections_;
  std::array<std::atomic<std::size_t>, 3> used_{};
  std::atomic<std::size_t> standing_{0};
  std::atomic<std::size_t> waiting_{0};
  std::atomic<std::size_t> grown_bytes_{0};
  std::atomic<MonotonicTime> short_until_{MonotonicTime::min()};

  Mutex mutex_;
  std::atomic<const MemoryWait*> holder_{nullptr};  // It changes under the mutex.
  std::atomic<std::size_t> reserve_used_{0};  // So does this.
  std::deque<Waiting> line_ GUARDED_BY(mutex_);

  std::atomic<std::size_t> free_bytes_{0};
  std::atomic<std::size_t> backlog_{0};  // It is that of the store at the last measurement.
  std::atomic<std::size_t> unmeasured_bytes_{0};  // Shares have grown by this much since the last measurement.
  std::atomic<MonotonicTime> next_measurement_{MonotonicTime::min()};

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
  // `budget` must outlive the share. `connection` need not, because it is only compared. It is null for memory that never
  // waits, and so never gets the reserve.
  MemoryShare(MemoryBudget& budget, MemoryUse use, const MemoryWait* connection = nullptr) noexcept
      : budget_(budget), pool_(budget.pool_), use_(use), connection_(connection) {}
  MemoryShare(const MemoryShare&) = delete;
  MemoryShare& operator=(const MemoryShare&) = delete;
  ~MemoryShare() { release(); }

  // The last client gets back what the share holds.
  void belong_to(std::shared_ptr<Client> client) noexcept;

  // Every large request begins small. So a request uses its room only after this has said that it will stay small.
  void use_room(bool uses) noexcept { uses_room_ = uses; }

  // A command says how much memory its commit will take, because a large write waits for the store.
  void expect_commit(std::size_t bytes) noexcept { commit_bytes_ = bytes; }

  // Takes from the pool, or else from its room.
  [[nodiscard]] bool grow_to(std::size_t bytes) noexcept;
  // Also takes from the reserve, unless another connection has it or waits for it.
  [[nodiscard]] bool claim(std::size_t bytes) noexcept;
  // The same for a connection that has yet to allocate this much of what it holds.
  [[nodiscard]] bool claim(std::size_t bytes, std::size_t unallocated_bytes) noexcept;
  // Takes the reserve even if the pool has space, for a connection that cannot know how much it will need.
  [[nodiscard]] bool claim_reserve(std::size_t bytes) noexcept;
  // Returns whether a later try can succeed, after one has failed.
  [[nodiscard]] bool may_wait_for(std::size_t bytes) const noexcept;
  // A small rest moves from the reserve or its room to the pool, if that has space.
  void shrink_to(std::size_t bytes) noexcept;
  [[nodiscard]] const MemoryBudget& budget() const noexcept { return budget_; }
  void release() noexcept { shrink_to(0); }

  [[nodiscard]] std::size_t held() const noexcept { return held_; }
  [[nodiscard]] bool is_beyond_pool() const noexcept { return of_reserve_ > 0 || of_room_.held() > 0; }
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
  friend class MemoryWait;
  [[nodiscard]] bool leaves_room_for_store(std::size_t bytes) noexcept;
  [[nodiscard]] bool grow_in_pool(std::size_t bytes) noexcept;
  [[nodiscard]] bool take_pool(std::size_t bytes) noexcept;
  [[nodiscard]] bool take_room(std::size_t bytes) noexcept;
  [[nodiscard]] bool take_reserve(std::size_t bytes, std::size_t unallocated_bytes) noexcept;
  void note_failure(std::size_t bytes) noexcept;
  void count(std::size_t bytes) noexcept;

  MemoryBudget& budget_;
  Budget& pool_;
  const MemoryUse use_;
  const MemoryWait* const connection_;
  std::shared_ptr<Client> client_;  // It has the account of `of_pool_`.
  BudgetShare of_pool_{pool_};
  BudgetShare of_room_{budget_.rooms_[static_cast<std::size_t>(use_)]};
  bool uses_room_ = use_ != MemoryUse::requests;
  std::size_t of_reserve_ = 0;
  std::size_t held_ = 0;
  std::size_t commit_bytes_ = 0;
  std::size_t refused_bytes_ = 0;
  std::size_t limit_of_one_ = 0;  // Waiting would not have given it more at the last failure.
};

}  // namespace armazem
