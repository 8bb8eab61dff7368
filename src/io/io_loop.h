// One thread, one epoll instance: an executor for coroutines that wait for sockets and for time.
//
// Readiness is edge-triggered and remembered, so a request costs one receive and one send (docs/adr/0004).
//
// Thread rule: `post`, `post_all`, `wake` and `finish` from any thread; the rest on the loop's own thread or before `run`.
#pragma once

#include <sys/epoll.h>

#include <array>
#include <atomic>
#include <coroutine>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "async/task.h"
#include "async/turns.h"
#include "core/mutex.h"
#include "io/socket.h"

namespace armazem::io {

// Receives the events of a descriptor.
class IoWatcher {
 public:
  // `events` as of epoll_wait. May resume coroutines, and those may destroy this watcher, but no other one.
  virtual void on_events(std::uint32_t events) = 0;

 protected:
  ~IoWatcher() = default;
};

class IoLoop;

// Work that a loop's thread does between two rounds, and that may keep it for long (io/strand.h).
class BlockingWork {
 public:
  // No thread runs `loop` during this call, so another one may stand in. That must have ended when the call returns.
  virtual void run_instead_of(IoLoop& loop) = 0;

 protected:
  ~BlockingWork() = default;
};

class IoLoop final : public Executor {
 public:
  IoLoop();

  // Runs on the calling thread until `finish` was called and everything posted has run.
  void run();
  // Nothing more will come from outside.
  void finish();

  void post_all(std::span<const std::coroutine_handle<>> resume) override;
  void post_at(MonotonicTime time, std::coroutine_handle<> resume) override;
  [[nodiscard]] bool running_here() const noexcept override;
  // The turns of this loop's clients.
  [[nodiscard]] Turns& turns() noexcept { return turns_; }

  // Reports readiness as epoll_ctl(2) does: by default every change, until the descriptor is closed. `operation`:
  // EPOLL_CTL_MOD when it is already watched.
  void watch(int descriptor, IoWatcher& watcher, std::uint32_t events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET,
             int operation = EPOLL_CTL_ADD);
  void unwatch(int descriptor) noexcept;

  // Whether other sockets are ready and have not had their turn in this round. An answer then waits for the round's end
  // (`yield_now`). Each send that finds its client asleep must wake it, which costs as much as a whole request, whereas
  // answers that are sent together find it awake.
  [[nodiscard]] bool has_more_events() const noexcept { return events_left_ > 0; }

  // The loop whose `run` the calling thread is in; null if there is none.
  [[nodiscard]] static IoLoop* of_this_thread() noexcept;
  // Calls the work once, at the end of this round. False: the loop has other such work. Only from that thread.
  [[nodiscard]] bool after_round(BlockingWork& work) noexcept;
  // Runs the loop on another thread during BlockingWork. Set `ended`, and then call `wake`.
  void stand_in_until(const std::atomic<bool>& ended);
  void wake() noexcept;

 private:
  void run_round(bool may_sleep);
  void run_blocking_work();
  void run_posted();
  void run_due_timers();
  [[nodiscard]] int wait_ms() const;

  FileDescriptor epoll_;
  FileDescriptor wake_;  // an eventfd
  Mutex mutex_;
  std::vector<std::coroutine_handle<>> posted_ GUARDED_BY(mutex_);
  std::atomic<bool> has_posted_{false};
  std::atomic<bool> sleeping_{false};
  std::atomic<bool> finishing_{false};
  BlockingWork* after_round_ = nullptr;
  std::array<epoll_event, 256> events_{};
  int events_left_ = 0;
  std::vector<std::coroutine_handle<>> running_;  // what run_posted took
  std::multimap<MonotonicTime, std::coroutine_handle<>> timers_;
  Turns turns_;
  std::atomic<std::thread::id> thread_{};
};

// The I/O loops of a process, each on a thread of its own. All I/O that does not block shares them: client connections,
// and the connections to the tiers that serve them, so that a request need not change threads.
//
// Thread rule: constructed and destroyed on one thread that is none of the loops; the rest from any thread.
class LoopGroup {
 public:
  // Threads are named NAME-0, NAME-1, … (15 bytes at most). Throws std::system_error if the system gives no descriptor
  // or no thread. That ends a start, but a running server must catch it.
  LoopGroup(const std::string& name, std::size_t count);
  // Everything that runs on the loops must have ended, or must end without help from outside.
  ~LoopGroup();

  [[nodiscard]] std::size_t size() const noexcept { return loops_.size(); }
  [[nodiscard]] IoLoop& operator[](std::size_t i) const noexcept { return *loops_[i]; }
  // Which of the loops the calling thread is; size() when it is none.
  [[nodiscard]] std::size_t index_here() const noexcept;

 private:
  std::vector<std::unique_ptr<IoLoop>> loops_;
  std::vector<std::jthread> threads_;  // joined first
};

// Runs `task` on that loop and blocks until it has ended. Not from a loop.
void run_to_end(IoLoop& loop, Task<void> task);

}  // namespace armazem::io
