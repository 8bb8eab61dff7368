#include "async/scope.h"

namespace armazem {

namespace detail {

struct Root {
  struct promise_type : PromiseBase {
    Root get_return_object() noexcept { return {std::coroutine_handle<promise_type>::from_promise(*this)}; }
    std::suspend_never final_suspend() const noexcept { return {}; }
    void unhandled_exception() const noexcept { std::terminate(); }
    void return_void() const noexcept {}
  };
  std::coroutine_handle<promise_type> handle;
};

namespace {

void start(Executor& executor, Root root) {
  root.handle.promise().set_executor(executor);
  root.handle.resume();
}

Root run_root(Task<void> task) { co_await std::move(task); }

}  // namespace
}  // namespace detail

void start_root(Executor& executor, Task<void> task) { detail::start(executor, detail::run_root(std::move(task))); }

Task<void> Gate::wait_until_empty() {
  while (inside_ > 0) {
    co_await empty_.wait();
  }
}

void TaskScope::spawn(Task<void> task) {
  running_.enter();
  detail::start(executor_, run(std::move(task)));
}

detail::Root TaskScope::run(Task<void> task) {
  co_await std::move(task);
  running_.leave();
}

void BackgroundTasks::start(Executor& executor, Task<void> task) {
  {
    const MutexLock lock(mutex_);
    ++running_;
  }
  detail::start(executor, run(executor, std::move(task)));
}

detail::Root BackgroundTasks::run(Executor& executor, Task<void> task) {
  co_await resume_on(executor);
  {
    Task<void> gone_before_the_end = std::move(task);
    co_await std::move(gone_before_the_end);
  }
  const MutexLock lock(mutex_);  // touches nothing of ours after that
  if (--running_ == 0) ended_.notify_all();
}

}  // namespace armazem
