#include "io/io_loop.h"

#include <pthread.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include "async/scope.h"
#include "core/assert.h"

namespace armazem::io {
namespace {

thread_local IoLoop* loop_of_this_thread = nullptr;

}  // namespace

IoLoop::IoLoop() : epoll_(::epoll_create1(EPOLL_CLOEXEC)), wake_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  epoll_event event{};
  event.events = EPOLLIN | EPOLLET;  // data.ptr stays null: the mark of a wake-up
  if (!epoll_.is_open() || !wake_.is_open() || ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, wake_.get(), &event) != 0) {
    throw std::system_error(errno, std::generic_category(), "cannot make an event loop");
  }
}

void IoLoop::run() {
  loop_of_this_thread = this;
  thread_.store(std::this_thread::get_id());
  run_posted();
  while (!finishing_.load(std::memory_order_acquire) || has_posted_.load(std::memory_order_acquire) ||
         !turns_.empty() || after_round_ != nullptr) {
    run_round(after_round_ == nullptr);
    if (after_round_ != nullptr) run_blocking_work();
  }
  thread_.store({});
  loop_of_this_thread = nullptr;
}

void IoLoop::run_round(bool may_sleep) {
  // Either `wait_ms` sees a post, or the post sees `sleeping_`: both sides first write, then read, in one total order.
  sleeping_.store(may_sleep);
  const int timeout_ms = may_sleep ? wait_ms() : 0;
  const int count = ::epoll_wait(epoll_.get(), events_.data(), static_cast<int>(events_.size()), timeout_ms);
  sleeping_.store(false, std::memory_order_relaxed);
  // A watcher is only ever destroyed by its own coroutine, so none of this batch can be gone when its turn comes:
  // what resumes other coroutines (posts, turns, timers) runs after the batch.
  for (int i = 0; i < count; ++i) {
    events_left_ = count - i - 1;
    if (auto* watcher = static_cast<IoWatcher*>(events_[static_cast<std::size_t>(i)].data.ptr)) {
      watcher->on_events(events_[static_cast<std::size_t>(i)].events);
    }
  }
  run_posted();
  turns_.run();
  run_due_timers();
}

void IoLoop::run_blocking_work() {
  thread_.store({}, std::memory_order_relaxed);
  std::exchange(after_round_, nullptr)->run_instead_of(*this);
  thread_.store(std::this_thread::get_id(), std::memory_order_relaxed);
  run_posted();  // The work has usually ended some requests.
}

IoLoop* IoLoop::of_this_thread() noexcept {
  IoLoop* const loop = loop_of_this_thread;
  return loop != nullptr && loop->running_here() ? loop : nullptr;
}

bool IoLoop::after_round(BlockingWork& work) noexcept {
  if (after_round_ != nullptr) return false;
  after_round_ = &work;
  return true;
}

void IoLoop::stand_in_until(const std::atomic<bool>& ended) {
  thread_.store(std::this_thread::get_id());
  while (!ended) run_round(true);
  thread_.store({});
}

void IoLoop::finish() {
  finishing_.store(true, std::memory_order_release);
  wake();
}

void IoLoop::post_all(std::span<const std::coroutine_handle<>> resume) {
  const MutexLock lock(mutex_);
  const bool first = posted_.empty();
  posted_.insert(posted_.end(), resume.begin(), resume.end());
  has_posted_.store(true);
  // The first to post wakes the loop, which checks the queue before it sleeps. Under the lock: when the loop has taken
  // its last coroutine, it may be destroyed.
  if (first && sleeping_.load()) wake();
}

void IoLoop::post_at(MonotonicTime time, std::coroutine_handle<> resume) { timers_.emplace(time, resume); }

bool IoLoop::running_here() const noexcept {
  return thread_.load(std::memory_order_relaxed) == std::this_thread::get_id();
}

void IoLoop::watch(int descriptor, IoWatcher& watcher, std::uint32_t events, int operation) {
  epoll_event event{};
  event.events = events;
  event.data.ptr = &watcher;
  ARMAZEM_ASSERT(::epoll_ctl(epoll_.get(), operation, descriptor, &event) == 0);
}

void IoLoop::unwatch(int descriptor) noexcept { ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, descriptor, nullptr); }

void IoLoop::wake() noexcept {
  const std::uint64_t one = 1;
  [[maybe_unused]] const auto written = ::write(wake_.get(), &one, sizeof one);
}

void IoLoop::run_posted() {
  if (!has_posted_.load(std::memory_order_acquire)) return;
  {
    const MutexLock lock(mutex_);
    running_.swap(posted_);
    has_posted_.store(false, std::memory_order_release);
  }
  // Coroutines that these post wait until sockets and timers have been checked again.
  for (const std::coroutine_handle<> next : running_) next.resume();
  running_.clear();
}

void IoLoop::run_due_timers() {
  if (timers_.empty()) return;
  const MonotonicTime now = MonotonicClock::now();
  while (!timers_.empty() && timers_.begin()->first <= now) {
    const std::coroutine_handle<> next = timers_.begin()->second;
    timers_.erase(timers_.begin());
    next.resume();
  }
}

int IoLoop::wait_ms() const {
  if (has_posted_.load() || !turns_.empty()) return 0;
  if (timers_.empty()) return -1;
  const auto left = timers_.begin()->first - MonotonicClock::now();
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(left).count();
  return static_cast<int>(std::clamp<std::int64_t>(ms, 0, 60'000));
}

// ---- several loops

LoopGroup::LoopGroup(const std::string& name, std::size_t count) {
  ARMAZEM_ASSERT(count > 0);
  for (std::size_t i = 0; i < count; ++i) loops_.push_back(std::make_unique<IoLoop>());
  for (std::size_t i = 0; i < count; ++i) {
    threads_.emplace_back([&loop = *loops_[i]] { loop.run(); });
    pthread_setname_np(threads_.back().native_handle(), (name + "-" + std::to_string(i)).substr(0, 15).c_str());
  }
}

LoopGroup::~LoopGroup() {
  for (const auto& loop : loops_) loop->finish();
}

std::size_t LoopGroup::index_here() const noexcept {
  for (std::size_t i = 0; i < loops_.size(); ++i) {
    if (loops_[i]->running_here()) return i;
  }
  return loops_.size();
}

void run_to_end(IoLoop& loop, Task<void> task) {
  ARMAZEM_ASSERT(!loop.running_here());
  BackgroundTasks running;
  running.start(loop, std::move(task));
}

}  // namespace armazem::io
