// The microseconds that TIME gives. Rate limiters name each request by its microsecond, so none is given twice, and
// they increase in the order of execution.
//
// One server reads its clock. If that has left the millisecond of the transaction, which decides expiry and the ids of
// streams, it counts on from the last result instead. With a shared store, each pass counts on from the store's clock,
// which was read after its keys were locked. So the order holds for a key through all processes. Neither count can
// overtake its clock, because a call takes a microsecond.
//
// Thread rule: any thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "core/mutex.h"
#include "core/time.h"
#include "core/transaction.h"

namespace armazem::resp {

class Microseconds {
 public:
  // Returns Unix microseconds. `time` is the clock of a store that is not shared.
  [[nodiscard]] std::uint64_t next(TransactionView& view, bool is_shared, const TimeSource& time) {
    const MutexLock lock(mutex_);
    while (MonotonicClock::now() < next_call_) {
    }
    const std::uint64_t us = is_shared ? view.next_microsecond() : next_own(view.now_ms(), time);
    next_call_ = MonotonicClock::now() + std::chrono::microseconds(1);
    return us;
  }

 private:
  std::uint64_t next_own(std::uint64_t transaction_ms, const TimeSource& time) REQUIRES(mutex_) {
    const auto fraction_us = std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1) % 1000;
    const std::uint64_t wall_ms = time.wall_ms();
    const std::uint64_t own_us = wall_ms == transaction_ms ? static_cast<std::uint64_t>(fraction_us) : 0;
    last_us_ = std::max(last_us_ + 1, transaction_ms * 1000 + own_us);
    // Only a clock that was set back is behind the count. As in Redis, TIME follows it.
    if (last_us_ / 1000 > wall_ms) last_us_ = wall_ms * 1000;
    return last_us_;
  }

  Mutex mutex_;
  MonotonicTime next_call_ GUARDED_BY(mutex_);
  std::uint64_t last_us_ GUARDED_BY(mutex_) = 0;
};

}  // namespace armazem::resp
