// The runs of one connection that the store has decided, but not synced (docs/adr/0059). The connection goes on with its
// next writes meanwhile. Everything else must wait for them: a read would not see them, and an answer would pass theirs.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <list>
#include <memory>

#include "async/scope.h"
#include "resp/execution/run.h"

namespace armazem::resp {

class HeldRuns {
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
    virtual void send_held_answers() = 0;

   protected:
    ~Owner() = default;
  };

  // Both must outlive it.
  HeldRuns(Executor& loop, Owner& owner) noexcept : owner_(owner), answering_(loop) {}

  [[nodiscard]] bool empty() const noexcept { return held_.empty(); }
  // Returns the size that the answers of one more run may have. No share counts held answers, so they must be few.
  [[nodiscard]] std::size_t room(std::size_t unsent) const noexcept;
  // The run must have a ticket.
  void add(Held held);
  // The owner will be asked to send when all that are held now have been answered. There must be one.
  void send_after_last() noexcept { held_.back().sends = true; }
  // Waits until all are answered. It must have been called before they are destroyed.
  Task<void> drain();
  // Only `drain` repeats a run, because a connection may have only one in the store at a time.
  [[nodiscard]] bool needs_repeat() const noexcept;
  [[nodiscard]] const CommitTicket& last_ticket() const noexcept { return held_.back().run->ticket; }
  // Makes it check the deadline.
  void nudge() {
    if (!empty()) event_->signal();
  }

 private:
  Task<void> answer_all();
  [[nodiscard]] bool is_first_due() const noexcept;
  [[nodiscard]] Held take_first() noexcept;
  void answer_first();

  Owner& owner_;
  std::list<Held> held_;
  std::size_t answer_bytes_ = 0;
  std::size_t steps_ = 0;
  std::shared_ptr<Event> event_;  // A ticket may end after the connection.
  TaskScope answering_;
};

}  // namespace armazem::resp
