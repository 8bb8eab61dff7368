#include "resp/execution/answer_queue.h"

#include <algorithm>
#include <utility>

#include "resp/limits.h"

namespace armazem::resp {

std::size_t AnswerQueue::room(std::size_t unsent) const noexcept {
  if (held_.size() >= held_runs_max || steps_ > run_steps_max || needs_repeat()) return 0;
  return uncounted_answer_bytes - std::min(uncounted_answer_bytes, unsent + answer_bytes_);
}

void AnswerQueue::hold(Held held) {
  answer_bytes_ += held.run->answers.size();
  steps_ += held.run->command_count();
  held_.push_back(std::move(held));
  if (!event_) event_ = std::make_shared<Event>();
  if (answering_.running() == 0) answering_.spawn(answer_all());
}

// Some clients send a pipeline and close without reading. The first write to them resets the connection, and the second
// one ends it, with the rest of the pipeline. So holding answers must never add a write.
void AnswerQueue::send() {
  if (has_held()) {
    held_.back().sends = true;
  } else {
    out_.send();
  }
}

Task<void> AnswerQueue::settle() {
  co_await answering_.join();
  while (!held_.empty()) {
    Held first = take_first();
    const CommitTicket failed = std::move(first.run->ticket);
    co_await owner_.repeat_held(std::move(first), failed->result().error());
    co_await answer_all();
  }
}

bool AnswerQueue::needs_repeat() const noexcept {
  if (held_.empty()) return false;
  const PendingCommit& commit = *held_.front().run->ticket;
  return commit.has_failed() && commit.result().error().code == ErrorCode::unavailable;
}

Task<void> AnswerQueue::answer_all() {
  while (!held_.empty() && !needs_repeat()) {
    held_.front().run->ticket->on_end([event = event_] { event->signal(); });
    while (!is_first_due()) co_await event_->wait();
    bool sends = false;
    while (!held_.empty() && is_first_due() && !needs_repeat()) {
      sends = sends || held_.front().sends;
      answer_first();
    }
    // A client that has only closed its sending side gets them with the next ones, or at the end.
    if (sends && !socket_.hung_up()) out_.send();
  }
}

bool AnswerQueue::is_first_due() const noexcept {
  return held_.front().run->ticket->has_ended() || held_.front().deadline.expired(MonotonicClock::now());
}

AnswerQueue::Held AnswerQueue::take_first() noexcept {
  Held first = std::move(held_.front());
  held_.pop_front();
  answer_bytes_ -= first.run->answers.size();
  steps_ -= first.run->command_count();
  return first;
}

void AnswerQueue::answer_first() {
  const Held first = take_first();
  const PendingCommit& commit = *first.run->ticket;
  const Result<void> committed =
      commit.has_ended() ? commit.result() : fail(ErrorCode::outcome_unknown, "the store did not answer in time");
  owner_.answer_held(first, committed);
}

}  // namespace armazem::resp
