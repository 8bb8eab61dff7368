// Keeps the keys and values within their limit (docs/design/eviction.md).
//
// Above the limit, the sweep evicts in slices. A sixteenth above it, each batch waits for eviction before it is answered.
//
// Thread rule: the store's strand, except for `limit` and `set_limit`.
#pragma once

#include <atomic>
#include <cstdint>
#include <limits>
#include <string>

#include "adapters/rocksdb/limit/eviction_order.h"
#include "adapters/rocksdb/write/stager.h"
#include "core/metrics.h"
#include "core/mutex.h"
#include "ports/key_ledger.h"

namespace armazem::rocks {

class Eviction {
 public:
  // All must outlive it.
  Eviction(Committer& committer, Stager& stager, const TimeSource& time) noexcept
      : committer_(committer), stager_(stager), time_(time) {}

  [[nodiscard]] DataLimit limit() const;
  void set_limit(DataLimit limit);

  // Call it before each batch, when the committer has admitted that.
  void prepare();
  [[nodiscard]] bool is_on() const noexcept { return limit_.evicts(); }
  // Returns false if no eviction could make room for the staged batch. `before` is the tally's total without that batch, and
  // `largest_bytes` the size of the largest key with its value that has grown in it. `drains` is as in ports/limit_claim.h.
  [[nodiscard]] bool has_room(const KeyCount& before, std::uint64_t largest_bytes, bool drains) const noexcept;
  // Call it after each batch.
  void keep_up();
  // Call it after a slice of the sweep has succeeded. Returns true if it should be called again at once.
  bool evict_some();

 private:
  [[nodiscard]] std::uint64_t evictable_bytes(const KeyCount& count) const noexcept {
    return limit_.policy.needs_expiry ? count.expiring_bytes : count.bytes;
  }
  [[nodiscard]] bool can_evict_above(std::uint64_t bytes) const noexcept;
  [[nodiscard]] Result<void> evict_slice();
  // Returns true after a success.
  bool report(const Result<void>& done);

  Committer& committer_;
  Stager& stager_;
  const TimeSource& time_;

  mutable Mutex mutex_;
  DataLimit wanted_ GUARDED_BY(mutex_);
  std::atomic<bool> is_limit_new_{false};

  DataLimit limit_;
  // Batches wait above this. After a limit was lowered, it follows the data down, so each waits only for what it has added.
  std::uint64_t ceiling_bytes_ = std::numeric_limits<std::uint64_t>::max();
  EvictionOrder order_;
  std::string hand_;
  MonotonicTime tries_again_at_ = MonotonicTime::min();

  Counter evicted_{"armazem_evicted_total", "Keys that were evicted to stay within --maxmemory."};
  Gauge limited_bytes_{"armazem_store_limited_bytes", "Bytes of all keys and values, while a policy evicts."};
};

}  // namespace armazem::rocks
