#include "app/ticker.h"

#include <chrono>
#include <utility>

namespace armazem {

Ticker::Ticker(io::IoLoop& loop, const TimeSource& time, Tick tick) : time_(time), tick_(std::move(tick)) {
  running_.start(loop, run(loop));
}

Ticker::~Ticker() {
  ending_.store(true);
  running_.wait();
}

Task<void> Ticker::run(io::IoLoop& loop) {
  constexpr std::chrono::milliseconds interval{200};
  TaskScope scope(loop);
  while (!ending_.load()) {
    const MonotonicTime now = time_.now();
    tick_(scope, now);
    co_await sleep_until(now + (hurrying_.load() ? interval / 10 : interval));
  }
  co_await scope.join();
}

}  // namespace armazem
