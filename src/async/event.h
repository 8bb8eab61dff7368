// What a coroutine waits for: a value that somebody delivers once (OneShot), or a signal (Event).
//
// Thread rule: one coroutine waits, any thread delivers or signals. The waiting coroutine is resumed on its own
// executor.
#pragma once

#include <atomic>
#include <coroutine>
#include <optional>
#include <utility>
#include <vector>

#include "async/task.h"
#include "core/assert.h"

namespace armazem {

// Coroutines to resume. They are posted when this goes, with one wake-up per executor, however many of them there are.
// Declare it before the lock that guards the waiters: an executor may run them at once, on another thread.
class Wakeups {
 public:
  Wakeups() = default;
  Wakeups(const Wakeups&) = delete;
  Wakeups& operator=(const Wakeups&) = delete;
  ~Wakeups() {
    if (!waiting_.empty()) post();
  }

  void add(const Suspended& waiting) { waiting_.push_back(waiting); }
  void post();

 private:
  std::vector<Suspended> waiting_;
};

// co_await one.value(): waits until `deliver` has been called, and returns what it was given. Lives in the frame of the
// coroutine that waits, and may be gone as soon as `deliver` returns.
template <class T>
class OneShot {
 public:
  OneShot() = default;
  OneShot(const OneShot&) = delete;
  OneShot& operator=(const OneShot&) = delete;

  // Once. The waiting coroutine, if there is one already, is added to `woken`.
  void deliver(T value, Wakeups& woken) {
    value_.emplace(std::move(value));
    if (state_.exchange(State::delivered, std::memory_order_acq_rel) == State::awaited) woken.add(waiter_);
  }
  void deliver(T value) {
    Wakeups woken;
    deliver(std::move(value), woken);
  }

  [[nodiscard]] auto value() noexcept { return Awaiter{*this}; }

 private:
  enum class State : std::uint8_t { empty, awaited, delivered };
  struct Awaiter {
    OneShot& one;
    bool await_ready() const noexcept { return one.state_.load(std::memory_order_acquire) == State::delivered; }
    template <class P>
    bool await_suspend(std::coroutine_handle<P> awaiting) const noexcept {
      one.waiter_ = {&awaiting.promise().executor(), awaiting};
      State before = State::empty;
      return one.state_.compare_exchange_strong(before, State::awaited, std::memory_order_acq_rel);
    }
    T await_resume() const { return std::move(*one.value_); }
  };

  std::optional<T> value_;
  Suspended waiter_;
  std::atomic<State> state_{State::empty};
};

// co_await event.wait(): returns when `signal` has been called since the last wait ended. Several signals count as one.
class Event {
 public:
  Event() = default;
  Event(const Event&) = delete;
  Event& operator=(const Event&) = delete;

  void signal(Wakeups& woken) {
    State before = state_.load(std::memory_order_relaxed);
    // Also a signal that is already there is written again: the one who waits must see what was done before this call.
    while (!state_.compare_exchange_weak(before, before == State::awaited ? State::idle : State::signalled,
                                         std::memory_order_acq_rel)) {
    }
    if (before == State::awaited) woken.add(waiter_);
  }
  void signal() {
    Wakeups woken;
    signal(woken);
  }
  [[nodiscard]] bool awaited() const noexcept { return state_.load(std::memory_order_relaxed) == State::awaited; }

  [[nodiscard]] auto wait() noexcept {
    return Suspend([this](const Suspended& self) {
      waiter_ = self;
      State before = State::idle;
      if (state_.compare_exchange_strong(before, State::awaited, std::memory_order_acq_rel)) return true;
      ARMAZEM_ASSERT(before == State::signalled);  // else two wait
      state_.exchange(State::idle, std::memory_order_acq_rel);
      return false;
    });
  }

 private:
  enum class State : std::uint8_t { idle, awaited, signalled };
  Suspended waiter_;
  std::atomic<State> state_{State::idle};
};

}  // namespace armazem
