#include "resp/execution/held_runs.h"

#include <algorithm>
#include <utility>

#include "resp/limits.h"

namespace armazem::resp {

std::size_t HeldRuns::room(std::size_t unsent) const noexcept {
  if (held_.size() >= held_runs_max || steps_ > run_steps_max) return 0;
  return uncounted_answer_bytes - std::min(uncounted_answer_bytes, unsent + answer_bytes_);
}

void HeldRuns::add(Held held) {
  answer_bytes_ += held.run->answers.size();
  steps_ += held.run->steps.size();
  held_.push_back(std::move(held));
  if (!event_) event_ = std::make_shared<Event>();
  if (answering_.running() == 0) answering_.spawn(answer_all());
}

Task<void> HeldRuns::answer_all() {
  while (!held_.empty()) {
    held_.front().run->ticket->on_end([event = event_] { event->signal(); });
    while (!is_first_due()) co_await event_->wait();
    bool sends = false;
    while (!held_.empty() && is_first_due()) {
      sends = sends || held_.front().sends;
      answer_first();
    }
    if (sends) owner_.send_held_answers();
  }
}

bool HeldRuns::is_first_due() const noexcept {
  return held_.front().run->ticket->has_ended() || held_.front().deadline.expired(MonotonicClock::now());
}

void HeldRuns::answer_first() {
  const Held first = std::move(held_.front());
  held_.pop_front();
  answer_bytes_ -= first.run->answers.size();
  steps_ -= first.run->steps.size();
  const PendingCommit& commit = *first.run->ticket;
  const Result<void> committed =
      commit.has_ended() ? commit.result() : fail(ErrorCode::outcome_unknown, "the store did not answer in time");
  owner_.answer_held(first, committed);
}

}  // namespace armazem::resp
