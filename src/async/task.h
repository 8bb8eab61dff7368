// Task<T>: a lazy coroutine that knows its executor, or simply a ready value.
//
// - Starts when it is awaited, and returns to its awaiter by symmetric transfer: no queue, no lock, and no allocation
//   except the frame. A function that already has its answer returns `Task<T>(value)` and costs no frame at all.
// - The executor is handed down from awaiter to awaited. Leaf operations (a thread hand-over, a timer, a socket) resume
//   their coroutine on it, so code above them never changes threads unseen.
// - Exceptions travel to the awaiter. Roots are started by `spawn` only, under a TaskScope that counts them.
#pragma once

#include <concepts>
#include <coroutine>
#include <exception>
#include <optional>
#include <span>
#include <type_traits>
#include <utility>

#include "core/assert.h"
#include "core/time.h"

namespace armazem {

// Where coroutines run: an I/O loop, a thread of a store, or the single thread of the simulation.
class Executor {
 public:
  virtual ~Executor() = default;

  // Resumes the coroutine later on this executor. Callable from any thread.
  virtual void post(std::coroutine_handle<> resume) { post_all({&resume, 1}); }
  // The same for many at once: one wake-up for a whole batch of finished requests.
  virtual void post_all(std::span<const std::coroutine_handle<>> resume) = 0;
  // Resumes at that monotonic time or soon after. Callable from this executor only.
  virtual void post_at(MonotonicTime time, std::coroutine_handle<> resume) = 0;
  // True on the thread that runs this executor.
  [[nodiscard]] virtual bool running_here() const noexcept = 0;
};

template <class T>
class Task;

namespace detail {

class PromiseBase {
 public:
  [[nodiscard]] Executor& executor() const noexcept { return *executor_; }
  void set_executor(Executor& executor) noexcept { executor_ = &executor; }
  void set_continuation(std::coroutine_handle<> continuation) noexcept { continuation_ = continuation; }

  std::suspend_always initial_suspend() const noexcept { return {}; }
  void unhandled_exception() noexcept { exception_ = std::current_exception(); }

  struct FinalAwaiter {
    bool await_ready() const noexcept { return false; }
    template <class Promise>
    std::coroutine_handle<> await_suspend(std::coroutine_handle<Promise> self) const noexcept {
      return self.promise().continuation_;
    }
    void await_resume() const noexcept {}
  };
  FinalAwaiter final_suspend() const noexcept { return {}; }

 protected:
  void rethrow() const {
    if (exception_) std::rethrow_exception(exception_);
  }

 private:
  Executor* executor_ = nullptr;
  std::coroutine_handle<> continuation_ = std::noop_coroutine();
  std::exception_ptr exception_;
};

template <class T>
class Promise : public PromiseBase {
 public:
  Task<T> get_return_object() noexcept;
  template <class U>
  void return_value(U&& value) {
    value_.emplace(std::forward<U>(value));
  }
  T take() {
    rethrow();
    ARMAZEM_ASSERT(value_.has_value());
    return std::move(*value_);
  }

 private:
  std::optional<T> value_;
};

template <>
class Promise<void> : public PromiseBase {
 public:
  Task<void> get_return_object() noexcept;
  void return_void() const noexcept {}
  void take() const { rethrow(); }
};

// Owns a coroutine frame.
template <class P>
class Frame {
 public:
  Frame() noexcept = default;
  explicit Frame(std::coroutine_handle<P> handle) noexcept : handle_(handle) {}
  Frame(Frame&& other) noexcept : handle_(std::exchange(other.handle_, {})) {}
  Frame& operator=(Frame&& other) noexcept {
    if (this != &other) {
      reset();
      handle_ = std::exchange(other.handle_, {});
    }
    return *this;
  }
  ~Frame() { reset(); }

  [[nodiscard]] std::coroutine_handle<P> handle() const noexcept { return handle_; }

 private:
  void reset() noexcept {
    if (handle_) handle_.destroy();
    handle_ = {};
  }
  std::coroutine_handle<P> handle_;
};

template <class P, class AwaitingPromise>
std::coroutine_handle<> start_awaited(std::coroutine_handle<P> awaited,
                                      std::coroutine_handle<AwaitingPromise> awaiting) noexcept {
  awaited.promise().set_executor(awaiting.promise().executor());
  awaited.promise().set_continuation(awaiting);
  return awaited;
}

}  // namespace detail

template <class T>
class [[nodiscard]] Task {
 public:
  using promise_type = detail::Promise<T>;

  explicit Task(std::coroutine_handle<promise_type> handle) noexcept : frame_(handle) {}
  // A ready task.
  template <class U>
    requires std::constructible_from<T, U&&> && (!std::same_as<std::remove_cvref_t<U>, Task>)
  explicit Task(U&& value) : value_(std::in_place, std::forward<U>(value)) {}

  // True when the value is already here and awaiting will not suspend.
  [[nodiscard]] bool ready() const noexcept { return value_.has_value(); }
  // Only when ready.
  [[nodiscard]] T take_ready() { return std::move(*value_); }

  auto operator co_await() && noexcept { return Awaiter{*this}; }

 private:
  struct Awaiter {
    Task& task;
    bool await_ready() const noexcept { return task.ready(); }
    template <class P>
    std::coroutine_handle<> await_suspend(std::coroutine_handle<P> awaiting) const noexcept {
      return detail::start_awaited(task.frame_.handle(), awaiting);
    }
    T await_resume() const {
      if (task.ready()) return task.take_ready();
      return task.frame_.handle().promise().take();
    }
  };

  std::optional<T> value_;  // of a ready task, which has no frame
  detail::Frame<promise_type> frame_;
};

template <>
class [[nodiscard]] Task<void> {
 public:
  using promise_type = detail::Promise<void>;

  explicit Task(std::coroutine_handle<promise_type> handle) noexcept : frame_(handle) {}

  auto operator co_await() && noexcept { return Awaiter{frame_.handle()}; }

 private:
  struct Awaiter {
    std::coroutine_handle<promise_type> handle;
    bool await_ready() const noexcept { return false; }
    template <class P>
    std::coroutine_handle<> await_suspend(std::coroutine_handle<P> awaiting) const noexcept {
      return detail::start_awaited(handle, awaiting);
    }
    void await_resume() const { handle.promise().take(); }
  };

  detail::Frame<promise_type> frame_;
};

template <class T>
Task<T> detail::Promise<T>::get_return_object() noexcept {
  return Task<T>(std::coroutine_handle<Promise>::from_promise(*this));
}
inline Task<void> detail::Promise<void>::get_return_object() noexcept {
  return Task<void>(std::coroutine_handle<Promise>::from_promise(*this));
}

// A coroutine that waits, and where it runs.
struct Suspended {
  Executor* executor = nullptr;
  std::coroutine_handle<> handle;
};

// co_await Suspend(then): suspends and calls `then` with the coroutine, which can be resumed from that moment on, on
// any thread: what `then` needs after it has given the coroutine away must not be in its frame. False: it goes on at
// once.
template <class Then>
class [[nodiscard]] Suspend {
 public:
  explicit Suspend(Then then) noexcept : then_(std::move(then)) {}

  bool await_ready() const noexcept { return false; }
  template <class P>
  bool await_suspend(std::coroutine_handle<P> awaiting) const {
    return then_(Suspended{&awaiting.promise().executor(), awaiting});
  }
  void await_resume() const noexcept {}

 private:
  Then then_;
};

// co_await this_executor(): the executor of the awaiting coroutine; never suspends.
struct ThisExecutor {
  Executor* executor = nullptr;
  bool await_ready() const noexcept { return false; }
  template <class P>
  bool await_suspend(std::coroutine_handle<P> awaiting) noexcept {
    executor = &awaiting.promise().executor();
    return false;
  }
  Executor& await_resume() const noexcept { return *executor; }
};
inline ThisExecutor this_executor() noexcept { return {}; }

// co_await sleep_until(time): resumes on the coroutine's own executor at that time.
inline auto sleep_until(MonotonicTime time) noexcept {
  return Suspend([time](const Suspended& self) {
    self.executor->post_at(time, self.handle);
    return true;
  });
}

// co_await yield_now(): lets everything else that is ready on this executor go first.
inline auto yield_now() noexcept {
  return Suspend([](const Suspended& self) {
    self.executor->post(self.handle);
    return true;
  });
}

// co_await resume_on(other): continues on another executor, at once if it already runs there. The coroutine's own
// executor stays what it was: come back with `co_await resume_on(home)` before returning.
inline auto resume_on(Executor& executor) noexcept {
  return Suspend([&executor](const Suspended& self) {
    if (executor.running_here()) return false;
    executor.post(self.handle);
    return true;
  });
}

}  // namespace armazem
