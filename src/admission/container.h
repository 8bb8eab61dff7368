// Tells the memory pool what a small container can hold.
//
// Such a container is sure to hold only a part of the budget. Beyond that part, memory is granted only while it is measured
// to be free. The pool leaves room for the overdraft, so the connection that has the overdraft waits only for the store.
//
// Connections take memory, too. So with very many of them no part is sure, and a further one also needs free memory. Each
// has an allowance that is not charged, but all allowances together are only about half of the sure part.
//
// Thread rule: any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>

#include "admission/memory_pool.h"
#include "core/time.h"

namespace armazem::admission {

struct MemoryOptions {
  std::size_t bytes = 0;
  std::size_t request_bytes_min = 0;  // The pool grows until a client's quota has this much.
  std::chrono::milliseconds wait_max{0};
  // Any thread calls it whenever permits have grown by a 32nd of the budget, because the allocator keeps freed memory.
  std::function<void()> release_freed_memory = [] {};
  // It is set if the container is sure to hold only this much. Any thread calls the three functions below then.
  std::optional<std::size_t> sure_bytes = std::nullopt;
  std::function<std::size_t()> measure_free_bytes = nullptr;
  // Free memory can grow without a release only while the store has a backlog (ports/store.h).
  std::function<std::size_t()> store_backlog = [] { return std::size_t{0}; };
  std::function<std::size_t()> count_connections = [] { return std::size_t{0}; };
};

// Half of the budget is the pool, and half is the overdraft. Both grow until they hold the largest request.
[[nodiscard]] MemoryPool::Sizes sizes_of(const MemoryOptions& options) noexcept;

class Container final : public MemoryPool::Machine {
 public:
  explicit Container(const MemoryOptions& options);

  // Returns false if the machine holds the whole budget.
  [[nodiscard]] bool is_small() const noexcept { return options_.sure_bytes.has_value(); }
  [[nodiscard]] std::size_t sure_bytes() const noexcept { return sure_pool_bytes_ + sure_overdraft_bytes_; }
  [[nodiscard]] std::size_t sure_overdraft_bytes() const noexcept { return sure_overdraft_bytes_; }
  [[nodiscard]] bool has_free(std::size_t bytes);
  [[nodiscard]] bool has_many_connections() const noexcept { return is_small() && are_connections_many(); }
  [[nodiscard]] bool holds_another_connection();
  // Returns what a connection may hold without a permit. That is `usual_bytes`, unless there are very many connections.
  [[nodiscard]] std::size_t allowance(std::size_t usual_bytes) const noexcept {
    return is_small() ? shared_allowance(usual_bytes) : usual_bytes;
  }
  void note_growth(std::size_t bytes);

  [[nodiscard]] bool holds_in_pool(const MemoryPool& pool, const Charge& charge, const Demand& demand,
                                   bool is_for_waiter) override;
  [[nodiscard]] Outcome holds_overdraft(const MemoryPool& pool, const Charge& charge, const Demand& demand) override;
  [[nodiscard]] bool store_has_backlog() const override { return backlog_ > 0; }

 private:
  [[nodiscard]] bool are_connections_many() const noexcept;
  [[nodiscard]] std::size_t shared_allowance(std::size_t usual_bytes) const noexcept;
  [[nodiscard]] bool leaves_room_for_store(const Charge& charge, const Demand& demand);

  const MemoryOptions options_;
  const std::size_t sure_pool_bytes_;
  const std::size_t sure_overdraft_bytes_;
  std::atomic<std::size_t> grown_bytes_{0};
  std::atomic<std::size_t> free_bytes_{0};
  std::atomic<std::size_t> backlog_{0};  // It is that of the store at the last measurement.
  std::atomic<std::size_t> unmeasured_bytes_{0};  // Permits have grown by this much since the last measurement.
  std::atomic<MonotonicTime> next_measurement_{MonotonicTime::min()};
};

}  // namespace armazem::admission
