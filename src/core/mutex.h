// A mutex whose rules Clang checks (-Wthread-safety, always an error here): data that is GUARDED_BY a mutex is used
// only while the mutex is held, and functions that REQUIRE it are called only then. GCC ignores the annotations.
// Source: Hutchins, Ballman, Sutherland, "C/C++ Thread Safety Analysis", SCAM 2014; Clang's "Thread Safety Analysis".
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>

#if defined(__clang__)
#define ARMAZEM_ANNOTATION(text) __attribute__((text))
#else
#define ARMAZEM_ANNOTATION(text)
#endif

#define CAPABILITY(name) ARMAZEM_ANNOTATION(capability(name))
#define SCOPED_CAPABILITY ARMAZEM_ANNOTATION(scoped_lockable)
#define GUARDED_BY(mutex) ARMAZEM_ANNOTATION(guarded_by(mutex))
#define REQUIRES(mutex) ARMAZEM_ANNOTATION(requires_capability(mutex))
#define ASSERT_CAPABILITY(...) ARMAZEM_ANNOTATION(assert_capability(__VA_ARGS__))
#define ACQUIRE(...) ARMAZEM_ANNOTATION(acquire_capability(__VA_ARGS__))
#define RELEASE(...) ARMAZEM_ANNOTATION(release_capability(__VA_ARGS__))

namespace armazem {

class CAPABILITY("mutex") Mutex {
 public:
  void lock() ACQUIRE() { mutex_.lock(); }
  void unlock() RELEASE() { mutex_.unlock(); }
  // Tells the analysis that the mutex is held where it cannot see that, as in a lambda. Checks nothing.
  void assert_held() const ASSERT_CAPABILITY() {}

 private:
  friend class ConditionVariable;
  std::mutex mutex_;
};

// Holds the mutex while it lives, and may let go of it in between. Never kept over a co_await.
class SCOPED_CAPABILITY [[nodiscard]] MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) ACQUIRE(mutex) : mutex_(mutex) { mutex_.lock(); }
  ~MutexLock() RELEASE() {
    if (held_) mutex_.unlock();
  }
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;

  void unlock() RELEASE() {
    held_ = false;
    mutex_.unlock();
  }
  void lock() ACQUIRE() {
    mutex_.lock();
    held_ = true;
  }

 private:
  Mutex& mutex_;
  bool held_ = true;
};

// A wait may end without a reason, so callers check in a loop whether what they wait for has happened.
class ConditionVariable {
 public:
  void notify_one() noexcept { condition_.notify_one(); }
  void notify_all() noexcept { condition_.notify_all(); }

  void wait(Mutex& mutex) REQUIRES(mutex) {
    std::unique_lock lock(mutex.mutex_, std::adopt_lock);
    condition_.wait(lock);
    lock.release();
  }
  void wait_until(Mutex& mutex, std::chrono::steady_clock::time_point time) REQUIRES(mutex) {
    std::unique_lock lock(mutex.mutex_, std::adopt_lock);
    condition_.wait_until(lock, time);
    lock.release();
  }

 private:
  std::condition_variable condition_;
};

}  // namespace armazem
