// Bounds the time for which one read keeps an event loop. A reader thread then begins it again.
//
// A number of keys is no such bound. Values may be large, and in a full container even a read of memory waits until the
// kernel has freed some.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "core/time.h"

namespace armazem::rocks {

class LoopTime {
 public:
  static constexpr std::chrono::milliseconds time_max{20};

  // Call it after each lookup. A few small ones do not read the clock.
  template <class Clock = MonotonicClock>
  void add_lookup(std::size_t value_bytes) noexcept {
    work_ += lookup_work + value_bytes;
    if (work_ < work_between_checks) return;
    work_ = 0;
    const MonotonicTime now = Clock::now();
    end_ = std::min(end_, now + time_max);
    is_over_ = now > end_;
  }
  [[nodiscard]] bool is_over() const noexcept { return is_over_; }

 private:
  static constexpr std::size_t lookup_work = 4096;
  static constexpr std::size_t work_between_checks = 16 * lookup_work;

  std::size_t work_ = 0;
  MonotonicTime end_ = MonotonicTime::max();
  bool is_over_ = false;
};

}  // namespace armazem::rocks
