#include "admission/container.h"

#include <algorithm>

namespace armazem::admission {
namespace {

// A measurement takes a few system calls. So it holds for this time, or this much growth.
constexpr std::chrono::milliseconds measurement_life{10};
constexpr std::size_t unmeasured_bytes_max = std::size_t{1} << 20;
// The smallest container has this much free once its store has caught up.
constexpr std::size_t five_largest_values = std::size_t{40} << 20;
// A connection takes 10 KiB, or 30 KiB with TLS. The fixed memory of the smallest container covers a thousand of them.
constexpr std::size_t connection_bytes = std::size_t{16} << 10;
constexpr std::size_t kernel_bytes_of_connection = std::size_t{2} << 10;  // The measurement does not see these.
constexpr std::size_t allowance_bytes_min = std::size_t{4} << 10;  // The first buffer of a connection has this size.
// A new connection leaves this much for the requests of the others.
constexpr std::size_t free_beside_connections_bytes = std::size_t{20} << 20;

}  // namespace

// A request has twice --value-max, and a pop can count a little more than ten times its job.
MemoryPool::Sizes sizes_of(const MemoryOptions& options) noexcept {
  const std::size_t pool_bytes = std::max(options.bytes / 2, 3 * options.request_bytes_min);
  return {.pool_bytes = pool_bytes,
          .quota_bytes = std::max(pool_bytes / 4, options.request_bytes_min),
          .overdraft_bytes = std::max(options.bytes / 2, options.request_bytes_min / 4 * 21)};
}

Container::Container(const MemoryOptions& options)
    : options_(options),
      sure_pool_bytes_(options.sure_bytes ? *options.sure_bytes / 2 : sizes_of(options).pool_bytes),
      sure_overdraft_bytes_(options.sure_bytes ? std::max(sure_pool_bytes_, options.request_bytes_min)
                                               : sizes_of(options).overdraft_bytes) {}

void Container::note_growth(std::size_t bytes) {
  if (is_small()) unmeasured_bytes_ += bytes;
  if (grown_bytes_.fetch_add(bytes, std::memory_order_relaxed) + bytes < sure_pool_bytes_ / 16) return;
  grown_bytes_.store(0, std::memory_order_relaxed);
  options_.release_freed_memory();
}

bool Container::has_free(std::size_t bytes) {
  if (!is_small() || bytes == 0) return true;
  const MonotonicTime now = MonotonicClock::now();
  if (unmeasured_bytes_ > unmeasured_bytes_max || now >= next_measurement_.load()) {
    unmeasured_bytes_ = 0;
    next_measurement_ = now + measurement_life;
    backlog_ = options_.store_backlog();
    free_bytes_ = options_.measure_free_bytes();
  }
  return bytes + (options_.count_connections() * kernel_bytes_of_connection) <= free_bytes_;
}

// ---- connections

bool Container::are_connections_many() const noexcept {
  return options_.count_connections() * connection_bytes > sure_pool_bytes_;
}

bool Container::holds_another_connection() {
  if (!has_many_connections()) return true;
  return options_.count_connections() * allowance_bytes_min <= sure_pool_bytes_ &&
         has_free(free_beside_connections_bytes);
}

std::size_t Container::shared_allowance(std::size_t usual_bytes) const noexcept {
  const std::size_t part = sure_pool_bytes_ / std::max<std::size_t>(options_.count_connections(), 1);
  return std::min(usual_bytes, std::max(part, allowance_bytes_min));
}

// ---- the pool's questions

// The store copies a large value several times as it writes it, and a compaction holds two copies for each file that it
// merges. No permit counts that. So a large request or write needs room for both, or waits until the store has caught up.
bool Container::leaves_room_for_store(const Charge& charge, const Demand& demand) {
  constexpr std::size_t large_above = std::size_t{2} << 20;
  constexpr std::size_t two_largest_values = std::size_t{16} << 20;
  const std::size_t size = charge.use == MemoryUse::requests ? demand.bytes : demand.commit_bytes;
  if (size <= large_above) return true;
  return has_free(five_largest_values) &&
         has_free(five_largest_values + (backlog_ * std::min(size, two_largest_values)));
}

bool Container::holds_in_pool(const MemoryPool& pool, const Charge& charge, const Demand& demand, bool is_for_waiter) {
  if (!is_small()) return true;
  if (!leaves_room_for_store(charge, demand)) return false;
  const std::size_t more = demand.bytes - charge.pooled_bytes;
  const std::size_t pooled = pool.pooled_bytes() + more;
  const std::size_t headroom = MemoryPool::headroom(sure_pool_bytes_, charge, demand);
  const bool is_sure = pooled <= MemoryPool::common_bytes(sure_pool_bytes_) + headroom &&
                       pool.overdrawn_bytes() <= sure_overdraft_bytes_ && !has_many_connections();
  if (is_sure) return true;
  // What cannot wait seldom needs much, so it leaves little beside the unused overdraft. While others wait for the
  // overdraft, that is unused only because the store has its memory.
  if (headroom > 0) {
    if (pool.used(charge.use) + more <= headroom) return true;
    const std::size_t unused = sure_overdraft_bytes_ - std::min(pool.overdrawn_bytes(), sure_overdraft_bytes_);
    return has_free((sure_pool_bytes_ / 4) + (pool.waits_for_machine() ? 0 : unused) + more);
  }
  // The store's buffers and the overdraft may grow meanwhile, so the pool leaves as much free as the sure part has. No
  // measurement shows the copies that requests and commands will make, or what waiters have just been granted.
  const bool is_allocated_now = charge.use == MemoryUse::answers && !is_for_waiter;
  return has_free(sure_bytes() + (is_allocated_now ? more : 2 * pooled));
}

Outcome Container::holds_overdraft(const MemoryPool& pool, const Charge& charge, const Demand& demand) {
  const Outcome later{.verdict = Outcome::Verdict::must_wait, .bytes_max = MemoryPool::bytes_max(pool.sizes(), charge)};
  if (!is_small()) return {};
  if (!leaves_room_for_store(charge, demand) && store_has_backlog()) return later;
  const std::size_t more = demand.bytes - charge.bytes();
  const bool is_sure = pool.overdrawn_bytes() + more <= sure_overdraft_bytes_ && !has_many_connections();
  if (more == 0 || is_sure || has_free(std::max(more, demand.unallocated_bytes))) return {};
  // A charge that holds nothing has not caused the shortage, so it waits for the store.
  if (charge.bytes() == 0 && demand.bytes <= five_largest_values && store_has_backlog()) return later;
  return {.verdict = Outcome::Verdict::refused, .bytes_max = std::min(charge.bytes() + free_bytes_, demand.bytes - 1)};
}

}  // namespace armazem::admission
