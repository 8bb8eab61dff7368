// The answers of one connection, in the order of its commands. Only this class waits for the syncs of runs that the store has
// decided ahead of them.
//
// The output has the answers that may be sent. A run that waits for its sync is *held*, and its answers move to the output
// when the sync has ended. The connection goes on with its next writes meanwhile. Everything else must first `settle` the queue:
// a read would not see the held writes, and an answer would pass theirs.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <list>
#include <memory>

#include "async/scope.h"
#include "resp/execution/run.h"
#include "resp/output.h"

namespace armazem::resp {

class AnswerQueue {
 public:
  struct Held {
    std::shared_ptr<Run> run;
    MonotonicTime begun;
    Deadline deadline;
    bool sends = false;
  };
  class Owner {
   public:
    // The calls come in the order of the runs.
    virtual void answer_held(const Held& held, const Result<void>& committed) = 0;
    // It takes the place of `answer_held` for a run that has had no effect, because the store has dropped it.
    virtual Task<void> repeat_held(Held held, Error failure) = 0;

   protected:
    ~Owner() = default;
  };

  // The references must outlive it.
  AnswerQueue(Executor& loop, const io::IoHandle& socket, Output& out, Owner& owner) noexcept
      : socket_(socket), out_(out), owner_(owner), answering_(loop) {}

  [[nodiscard]] bool has_held() const noexcept { return !held_.empty(); }
  // Returns the size that the answers of one more run may have. No permit counts held answers, so they must be few.
  [[nodiscard]] std::size_t room(std::size_t unsent) const noexcept;
  // The run must have a ticket.
  void hold(Held held);
  // Sends the answers so far, together, as soon as none of them is held.
  void send();
  // Waits until all are answered. It must have been called before they are destroyed.
  Task<void> settle();
  // Only `settle` repeats a run, because a connection may have only one in the store at a time.
  [[nodiscard]] bool needs_repeat() const noexcept;
  [[nodiscard]] const CommitTicket& last_ticket() const noexcept { return held_.back().run->ticket; }
  // Makes it check the deadline.
  void nudge() {
    if (has_held()) event_->signal();
  }

 private:
  Task<void> answer_all();
  [[nodiscard]] bool is_first_due() const noexcept;
  [[nodiscard]] Held take_first() noexcept;
  void answer_first();

  const io::IoHandle& socket_;
  Output& out_;
  Owner& owner_;
  std::list<Held> held_;
  std::size_t answer_bytes_ = 0;
  std::size_t steps_ = 0;
  std::shared_ptr<Event> event_;  // A ticket may end after the connection.
  TaskScope answering_;
};

}  // namespace armazem::resp
