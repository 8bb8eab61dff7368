// Ends waits whose time is up. One timer per loop checks everything that may wait, because waits are many and short,
// and hardly any of them times out. So a timeout is up to one period late.
//
// Thread rule: one executor.
#pragma once

#include <algorithm>
#include <chrono>
#include <vector>

#include "async/task.h"
#include "core/time.h"

namespace armazem {

class Sweepable {
 public:
  // May post coroutines, but must not resume one: nothing may come or go meanwhile.
  virtual void sweep(MonotonicTime now) = 0;

 protected:
  ~Sweepable() = default;
};

class Sweeper {
 public:
  static constexpr std::chrono::milliseconds period{50};

  explicit Sweeper(const TimeSource& time) noexcept : time_(time) {}

  void add(Sweepable& one) { all_.push_back(&one); }
  void remove(Sweepable& one) noexcept { std::erase(all_, &one); }
  [[nodiscard]] MonotonicTime now() const noexcept { return time_.now(); }

  // From now on no wait lasts longer than this.
  void stop_waiting_at(MonotonicTime time) noexcept { latest_ = time; }
  [[nodiscard]] MonotonicTime latest() const noexcept { return latest_; }

  // Runs until `finish`, and up to one pause longer. The pauses begin short, so that a quick command also ends quickly.
  Task<void> run() {
    std::chrono::microseconds pause = std::chrono::milliseconds(1);
    while (!finishing_) {
      co_await sleep_until(now() + pause);
      pause = std::min<std::chrono::microseconds>(pause + pause / 4, period);
      for (Sweepable* one : all_) one->sweep(now());
    }
  }
  void finish() noexcept { finishing_ = true; }

 private:
  const TimeSource& time_;
  std::vector<Sweepable*> all_;
  MonotonicTime latest_ = MonotonicTime::max();
  bool finishing_ = false;
};

}  // namespace armazem
