// KeyLedger: the numbers and sizes of a store's keys, and the limit on their sum (docs/design/eviction.md). Only the
// embedded store has one.
//
// Thread rule: any thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "async/task.h"
#include "core/redis_names.h"
#include "core/result.h"
#include "core/time.h"

namespace armazem {

// These are the policies of Redis.
struct EvictionPolicy {
  enum class Order : std::uint8_t { none, least_recently_used, least_frequently_used, random, soonest_expiry };

  std::string_view name = "noeviction";
  Order order = Order::none;
  bool needs_expiry = false;  // It never evicts a key without one.

  friend bool operator==(const EvictionPolicy&, const EvictionPolicy&) = default;
};

inline constexpr auto eviction_policies = std::to_array<EvictionPolicy>({
    {"volatile-lru", EvictionPolicy::Order::least_recently_used, true},
    {"volatile-lfu", EvictionPolicy::Order::least_frequently_used, true},
    {"volatile-random", EvictionPolicy::Order::random, true},
    {"volatile-ttl", EvictionPolicy::Order::soonest_expiry, true},
    {"allkeys-lru", EvictionPolicy::Order::least_recently_used},
    {"allkeys-lfu", EvictionPolicy::Order::least_frequently_used},
    {"allkeys-random", EvictionPolicy::Order::random},
    {},
});
inline constexpr std::string_view eviction_policy_names =
    "volatile-lru, volatile-lfu, volatile-random, volatile-ttl, allkeys-lru, allkeys-lfu, allkeys-random, noeviction";

[[nodiscard]] constexpr std::optional<EvictionPolicy> eviction_policy_named(std::string_view name) noexcept {
  const auto* const found = std::ranges::find(eviction_policies, name, &EvictionPolicy::name);
  return found != eviction_policies.end() ? std::optional(*found) : std::nullopt;
}

// With a policy that evicts, it bounds the bytes of all keys and values. Otherwise it bounds the store's caches.
struct DataLimit {
  std::uint64_t bytes_max = 0;  // 0 means that there is no limit.
  EvictionPolicy policy = {};

  [[nodiscard]] bool evicts() const noexcept { return bytes_max > 0 && policy.order != EvictionPolicy::Order::none; }
  friend bool operator==(const DataLimit&, const DataLimit&) = default;
};

// A write gets this error if no eviction can make room for it. The words are those of Redis.
[[nodiscard]] inline Error over_limit_error() {
  return {ErrorCode::storage_full, "command not allowed when used memory > 'maxmemory'."};
}

struct KeyCount {
  std::uint64_t keys = 0;
  std::uint64_t expiring = 0;
  __extension__ unsigned __int128 expiry_sum_ms = 0;  // It adds up Unix times.
  std::uint64_t bytes = 0;  // These two count keys and values, without what the store adds to them.
  std::uint64_t expiring_bytes = 0;
};

struct KeyCounts {
  enum class State : std::uint8_t {
    partial,  // There are at least these keys.
    too_high,  // Many keys have just expired, or were flushed by their prefix, and some of them are still included.
    exact,
  };

  State state = State::partial;
  std::array<KeyCount, redis_databases> databases{};
  std::uint64_t bytes = 0;  // It includes the keys of HTTP that belong to no database.
};

class KeyLedger {
 public:
  // The store counts only after somebody has asked. Each call then goes on for a few milliseconds, during which writes
  // wait, until the counts are no longer partial. From then on, writes keep them up to date.
  virtual Task<Result<KeyCounts>> count_keys(Deadline deadline) = 0;

  [[nodiscard]] virtual DataLimit limit() const = 0;
  // It holds from the next batch of writes on, until the store is closed.
  virtual void set_limit(DataLimit limit) = 0;

 protected:
  ~KeyLedger() = default;
};

}  // namespace armazem
