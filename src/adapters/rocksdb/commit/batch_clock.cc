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

BatchClock::InProgress BatchClock::begin() {
  const MutexLock lock(mutex_);
  Begun& batch = in_progress_.emplace_back(*this, ++batches_begun_, 0);
  // A reader that comes while the clock is being read must assume the worst.
  const std::uint64_t earliest_ms = batch_ms_.exchange(0);
  batch.ms = time_.wall_ms();
  batch_ms_ = std::min(earliest_ms, batch.ms);
  return InProgress(&batch);
}

void BatchClock::EndBatch::operator()(const Begun* batch) const noexcept {
  BatchClock& clock = batch->clock;
  const MutexLock lock(clock.mutex_);
  std::list<Begun>& all = clock.in_progress_;
  all.erase(std::ranges::find(all, batch->number, &Begun::number));
  clock.batch_ms_ = all.empty() ? no_batch : std::ranges::min_element(all, {}, &Begun::ms)->ms;
}

bool BatchClock::has_batch_before(std::uint64_t now_ms, std::uint64_t number_max) const {
  const MutexLock lock(mutex_);
  return std::ranges::any_of(in_progress_,
                             [=](const Begun& one) { return one.ms < now_ms && one.number <= number_max; });
}

std::uint64_t BatchClock::settled_ms() const noexcept {
  const std::uint64_t now_ms = time_.wall_ms();
  std::uint64_t batch_ms = batch_ms_;
  for (; batch_ms == 0; batch_ms = batch_ms_) std::this_thread::yield();  // The writer is reading the clock.
  return std::min(now_ms, batch_ms);
}

Task<Result<void>> BatchClock::wait_for_batch_before(std::uint64_t now_ms, Deadline deadline) const {
  // The count ends the wait even if the clock was set back, and all further batches have earlier times.
  const std::uint64_t begun = batches_begun_;
  std::chrono::milliseconds pause = batch_poll_min;
  while (has_batch_before(now_ms, begun)) {
    if (deadline.expired(time_.now())) {
      co_return fail(ErrorCode::deadline_exceeded, "the read waited too long for a write that may renew a key");
    }
    co_await sleep_until(MonotonicClock::now() + pause);
    pause = std::min(2 * pause, batch_poll_max);
  }
  co_return Result<void>();
}

}  // namespace armazem::rocks
