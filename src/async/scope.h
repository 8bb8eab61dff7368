// Where coroutines begin: a scope counts those that run, so that none is ever detached and their owner can wait for
// their end; `run_at` runs one on another executor.
//
// Thread rule: one executor. `spawn` and `join` are called on it, and every task of a scope runs on it.
#pragma once

#include <coroutine>
#include <cstddef>
#include <exception>
#include <optional>
#include <utility>

#include "async/event.h"
#include "async/task.h"
#include "core/mutex.h"

namespace armazem {

namespace detail {
struct Root;
}  // namespace detail

// Starts a root coroutine on `executor`, on the calling thread up to its first suspension. Its owner must learn of
// its end from the task; where one executor is enough, TaskScope does that bookkeeping.
void start_root(Executor& executor, Task<void> task);

// Counts who is inside, so that what they use is closed after the last one has left.
class Gate {
 public:
  Gate() = default;
  Gate(const Gate&) = delete;
  Gate& operator=(const Gate&) = delete;
  ~Gate() { ARMAZEM_ASSERT(inside_ == 0); }

  // Inside while this lives.
  class Pass {
   public:
    explicit Pass(Gate& gate) noexcept : gate_(gate) { gate_.enter(); }
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;
    ~Pass() { gate_.leave(); }

   private:
    Gate& gate_;
  };

  void enter() noexcept { ++inside_; }
  void leave() {
    if (--inside_ == 0) empty_.signal();
  }
  [[nodiscard]] std::size_t inside() const noexcept { return inside_; }

  // Returns when no one is inside. One coroutine waits at a time.
  Task<void> wait_until_empty();

 private:
  std::size_t inside_ = 0;
  Event empty_;
};

class TaskScope {
 public:
  explicit TaskScope(Executor& executor) noexcept : executor_(executor) {}

  // Runs the task up to its first suspension before returning. A task that ends by an exception ends the process:
  // root tasks handle their own errors.
  void spawn(Task<void> task);
  [[nodiscard]] std::size_t running() const noexcept { return running_.inside(); }
  // Returns when no task is running. One waits at a time.
  Task<void> join() { return running_.wait_until_empty(); }

 private:
  detail::Root run(Task<void> task);

  Executor& executor_;
  Gate running_;
};

// Root coroutines whose end another thread waits for, such as the loops of a service.
class BackgroundTasks {
 public:
  BackgroundTasks() = default;
  BackgroundTasks(const BackgroundTasks&) = delete;
  BackgroundTasks& operator=(const BackgroundTasks&) = delete;
  ~BackgroundTasks() { wait(); }

  void start(Executor& executor, Task<void> task);
  // Blocks until all have ended. Not on their executor.
  void wait() {
    const MutexLock lock(mutex_);
    while (running_ > 0) ended_.wait(mutex_);
  }

 private:
  detail::Root run(Executor& executor, Task<void> task);

  Mutex mutex_;
  std::size_t running_ GUARDED_BY(mutex_) = 0;
  ConditionVariable ended_;
};

namespace detail {

template <class T>
struct RunElsewhere {
  Executor& there;
  Task<T> task;
  std::optional<T> value{};
  std::exception_ptr thrown{};

  static Task<void> run(RunElsewhere& self, Suspended home) {
    co_await resume_on(self.there);
    {
      Task<T> gone_before_the_end = std::move(self.task);
      try {
        self.value.emplace(co_await std::move(gone_before_the_end));
      } catch (...) {
        self.thrown = std::current_exception();
      }
    }
    home.executor->post(home.handle);
  }
};

}  // namespace detail

// co_await run_at(executor, task): runs a whole task on another executor and comes back with what it returned.
//
// `resume_on` only moves the awaiting coroutine. Here everything inside the task belongs to that executor, its timers
// and sockets too. On the executor itself it costs one coroutine frame and no hand-over.
template <class T>
Task<T> run_at(Executor& there, Task<T> task) {
  // A caller that has moved here from its own executor must get back to it.
  const bool at_home = &co_await this_executor() == &there;
  if (at_home && there.running_here()) co_return co_await std::move(task);
  detail::RunElsewhere<T> work{there, std::move(task)};
  const Suspend elsewhere([&work](const Suspended& self) {
    start_root(work.there, detail::RunElsewhere<T>::run(work, self));
    return true;
  });
  co_await elsewhere;
  if (work.thrown) std::rethrow_exception(work.thrown);
  co_return std::move(*work.value);
}

}  // namespace armazem
