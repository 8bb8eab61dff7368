// Measures the processor time of a script. Asking for that time is a system call, which costs more than a short script.
// So this asks at most once in a millisecond, and its result can be that much too low.
//
// Thread rule: one thread, from construction to destruction.
#pragma once

#include <algorithm>
#include <chrono>

#include "core/time.h"
#include "resp/scripts/script.h"

namespace armazem::resp {

class ProcessorStopwatch {
 public:
  void restart() noexcept {
    const MonotonicTime now = refresh();
    begin_ = reading_ + (now - read_at_);
  }

  [[nodiscard]] std::chrono::nanoseconds elapsed() noexcept {
    refresh();
    return std::max(reading_ - begin_, std::chrono::nanoseconds(0));
  }

 private:
  static constexpr std::chrono::milliseconds reading_age_max{1};

  MonotonicTime refresh() noexcept {
    const MonotonicTime now = MonotonicClock::now();
    if (now >= read_at_ + reading_age_max) {
      reading_ = processor_time();
      read_at_ = now;
    }
    return now;
  }

  MonotonicTime read_at_ = MonotonicTime::min();
  std::chrono::nanoseconds reading_{0};
  std::chrono::nanoseconds begin_{0};
};

}  // namespace armazem::resp
