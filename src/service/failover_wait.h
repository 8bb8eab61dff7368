// Lets one request wait through a failover of the store: it repeats a call that has certainly had no effect.
//
// Thread rule: that of the request.
#pragma once

#include <algorithm>
#include <chrono>

#include "async/task.h"
#include "core/result.h"
#include "core/time.h"

namespace armazem {

class FailoverWait {
 public:
  // The wait begins now. `time` must outlive it.
  FailoverWait(const TimeSource& time, std::chrono::milliseconds time_max,
               Deadline deadline = Deadline::none()) noexcept
      : time_(time), end_(std::min(time.now() + time_max, deadline.time())) {}

  // Returns true after a pause if the call that has given `result` should be repeated, and otherwise false at once.
  template <class T>
  Task<bool> wants_repeat(const Result<T>& result) {
    return result ? Task<bool>(false) : pause_after(result.error().code);
  }

  // Runs `call`, which returns a task with a Result, until it has no reason to be repeated.
  template <class Call>
  auto repeat(Call call) -> decltype(call()) {
    while (true) {
      auto result = co_await call();
      if (!co_await wants_repeat(result)) co_return result;
    }
  }

 private:
  static constexpr std::chrono::milliseconds pause_max{200};

  Task<bool> pause_after(ErrorCode failure) {
    const bool is_passing = failure == ErrorCode::unavailable || failure == ErrorCode::deadline_exceeded;
    const MonotonicTime next = time_.now() + pause_;
    // A write that meets its deadline in the store has an unknown outcome, so the last try needs some time.
    if (!is_passing || next + pause_ >= end_) co_return false;
    pause_ = std::min(2 * pause_, pause_max);
    co_await sleep_until(next);
    co_return true;
  }

  const TimeSource& time_;
  MonotonicTime end_;
  std::chrono::milliseconds pause_{25};
};

}  // namespace armazem
