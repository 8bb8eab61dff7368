#include "adapters/rocksdb/commit/batch_clock.h"

#include <algorithm>
#include <chrono>
#include <thread>

namespace armazem::rocks {
namespace {

// Few reads wait, and most of them for one sync. So they poll, which costs the writer nothing.
constexpr std::chrono::milliseconds batch_poll_min{1};
constexpr std::chrono::milliseconds batch_poll_max{32};

}  // namespace

BatchClock::InProgress BatchClock::begin() noexcept {
  batch_ms_ = 0;  // A reader that comes while the clock is being read must assume the worst.
  batch_ms_ = time_.wall_ms();
  return InProgress(this);
}

void BatchClock::EndBatch::operator()(BatchClock* clock) const noexcept {
  clock->batch_ms_ = no_batch;
  ++clock->batches_ended_;
}

std::uint64_t BatchClock::settled_ms() const noexcept {
  const std::uint64_t now_ms = time_.wall_ms();
  std::uint64_t batch_ms = batch_ms_;
  for (; batch_ms == 0; batch_ms = batch_ms_) std::this_thread::yield();  // The writer is reading the clock.
  return std::min(now_ms, batch_ms);
}

Task<Result<void>> BatchClock::wait_for_batch_before(std::uint64_t now_ms, Deadline deadline) const {
  // The count ends the wait even if the clock was set back, and all further batches have earlier times.
  const std::uint64_t ended = batches_ended_;
  std::chrono::milliseconds pause = batch_poll_min;
  while (batch_ms_ < now_ms && batches_ended_ == ended) {
    if (deadline.expired(time_.now())) {
      co_return fail(ErrorCode::deadline_exceeded, "the read waited too long for a write that may renew a key");
    }
    co_await sleep_until(MonotonicClock::now() + pause);
    pause = std::min(2 * pause, batch_poll_max);
  }
  co_return Result<void>();
}

}  // namespace armazem::rocks
