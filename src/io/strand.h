// An executor that runs one coroutine at a time, and whose coroutines may block: the embedded store's writes.
//
// It has a thread of its own. But handing a small batch to that thread and back costs more than deciding it. So while
// recent runs were short, the I/O loop that posts a coroutine also runs it, at the end of its round. The loop has then
// read all its sockets, and their writes share the batch.
//
// A run can be long without warning, as when the disk stalls. The strand's own thread has nothing to do while a loop
// works for it, so it watches the clock. When the run takes too long, it serves the loop's connections until the loop's
// thread is back (docs/design/writes.md). Further runs then stay on the strand's thread until they are short again.
//
// Thread rule: any thread. `post_at` is not offered. Loops that post must outlive the strand.
#pragma once

#include <atomic>
#include <chrono>
#include <coroutine>
#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <thread>

#include "async/task.h"
#include "core/mutex.h"
#include "io/io_loop.h"

namespace armazem::io {

struct StrandOptions {
  // Loops do the work while recent runs took less than this on average.
  std::chrono::microseconds short_run_max{700};
  // The strand's thread serves a loop whose thread has been gone for this long.
  std::chrono::microseconds absence_max{2'000};
};

class Strand final : public Executor, private BlockingWork {
 public:
  // `name` shows in process listings (15 bytes at most).
  explicit Strand(const std::string& name, StrandOptions options = {});
  // Ends after everything posted so far has run.
  ~Strand() override;

  void post_all(std::span<const std::coroutine_handle<>> resume) override;
  void post_at(MonotonicTime time, std::coroutine_handle<> resume) override;
  [[nodiscard]] bool running_here() const noexcept override;

 private:
  // Who has the right to run the next coroutine. While the queue is not empty, somebody has it.
  enum class Runner : std::uint8_t { nobody, own_thread, loop };

  void choose_runner(IoLoop* loop) REQUIRES(mutex_);
  void run_next() REQUIRES(mutex_);
  void run_instead_of(IoLoop& loop) override;
  void run_thread();
  void watch_loop() REQUIRES(mutex_);

  const StrandOptions options_;
  Mutex mutex_;
  ConditionVariable wake_;
  ConditionVariable loop_given_back_;
  std::deque<std::coroutine_handle<>> queue_ GUARDED_BY(mutex_);
  Runner runner_ GUARDED_BY(mutex_) = Runner::nobody;
  std::chrono::nanoseconds average_run_ GUARDED_BY(mutex_){0};
  bool stopping_ GUARDED_BY(mutex_) = false;

  IoLoop* unattended_ GUARDED_BY(mutex_) = nullptr;  // The thread of this loop runs one of our coroutines now.
  MonotonicTime left_at_ GUARDED_BY(mutex_);  // That is when a thread last left its loop.
  bool watches_ GUARDED_BY(mutex_) = false;  // Our thread wakes in time without being notified.
  bool stands_in_ GUARDED_BY(mutex_) = false;
  std::atomic<bool> thread_is_back_{false};
  std::jthread thread_;  // It is joined first.
};

}  // namespace armazem::io
