#include "io/strand.h"

#include <pthread.h>

#include <algorithm>

#include "core/assert.h"

namespace armazem::io {
namespace {

// This is the strand whose coroutine the thread runs now.
thread_local const Strand* strand_of_this_thread = nullptr;

// Such a run has found nothing to do, and says nothing about the next one.
constexpr std::chrono::microseconds idle_run_max{10};
constexpr int runs_in_average = 8;
// One stall must not count for hundreds of runs.
constexpr int counted_run_factor_max = 10;

}  // namespace

Strand::Strand(const std::string& name, StrandOptions options) : options_(options), thread_([this] { run_thread(); }) {
  pthread_setname_np(thread_.native_handle(), name.substr(0, 15).c_str());
}

Strand::~Strand() {
  const MutexLock lock(mutex_);
  stopping_ = true;
  wake_.notify_one();
}

void Strand::post_all(std::span<const std::coroutine_handle<>> resume) {
  const MutexLock lock(mutex_);
  queue_.insert(queue_.end(), resume.begin(), resume.end());
  if (runner_ == Runner::nobody) choose_runner(IoLoop::of_this_thread());
}

void Strand::post_at(MonotonicTime /*time*/, std::coroutine_handle<> /*resume*/) {
  ARMAZEM_ASSERT(false && "timers belong to I/O executors");
}

bool Strand::running_here() const noexcept { return strand_of_this_thread == this; }

void Strand::choose_runner(IoLoop* loop) {
  if (queue_.empty()) {
    runner_ = Runner::nobody;
    if (stopping_) wake_.notify_one();
  } else if (loop != nullptr && loop->after_round(*this)) {
    runner_ = Runner::loop;
  } else {
    runner_ = Runner::own_thread;
    wake_.notify_one();
  }
}

void Strand::run_next() {
  const std::coroutine_handle<> next = queue_.front();
  queue_.pop_front();
  mutex_.unlock();
  const MonotonicTime begun = MonotonicClock::now();
  strand_of_this_thread = this;
  next.resume();
  strand_of_this_thread = nullptr;
  const std::chrono::nanoseconds took = MonotonicClock::now() - begun;
  mutex_.lock();
  if (took <= idle_run_max) return;
  const auto counted = std::min<std::chrono::nanoseconds>(took, counted_run_factor_max * options_.short_run_max);
  average_run_ += (counted - average_run_) / runs_in_average;
}

// It runs only one coroutine, so that the loop sends the answers before the next batch begins.
void Strand::run_instead_of(IoLoop& loop) {
  const MutexLock lock(mutex_);
  // A long run, too, begins only now, so that it has all writes of the round.
  if (average_run_ >= options_.short_run_max) return choose_runner(nullptr);
  unattended_ = &loop;
  left_at_ = MonotonicClock::now();
  if (!watches_) wake_.notify_one();
  run_next();
  unattended_ = nullptr;
  if (stands_in_) {
    thread_is_back_ = true;
    loop.wake();
    while (stands_in_) loop_given_back_.wait(mutex_);
  }
  choose_runner(&loop);
}

void Strand::run_thread() {
  const MutexLock lock(mutex_);
  while (!stopping_ || runner_ != Runner::nobody) {
    if (runner_ == Runner::own_thread) {
      while (!queue_.empty()) run_next();
      runner_ = Runner::nobody;
    } else {
      watch_loop();
    }
  }
}

// While loops keep working for the strand, this wakes on its own. Notifying it for each run would cost what they save.
void Strand::watch_loop() {
  const MonotonicTime due = left_at_ + options_.absence_max;
  if (MonotonicClock::now() < due) {
    watches_ = true;
    wake_.wait_until(mutex_, due);
    watches_ = false;
    return;
  }
  IoLoop* const loop = unattended_;
  if (loop == nullptr) return wake_.wait(mutex_);
  stands_in_ = true;
  thread_is_back_ = false;
  mutex_.unlock();
  loop->stand_in_until(thread_is_back_);
  mutex_.lock();
  stands_in_ = false;
  loop_given_back_.notify_one();
}

}  // namespace armazem::io
