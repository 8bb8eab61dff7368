// The part of a connection that takes its runs to their answers: ordinary, held and blocking ones.
#include <poll.h>

#include <algorithm>
#include <utility>

#include "resp/connection.h"
#include "resp/session_commands/config.h"
#include "resp/tracking/inbox.h"

namespace armazem::resp {
namespace {

// A run that waits for the store costs the loop about this much. Measuring it would cost as much again.
constexpr std::chrono::microseconds waiting_run_cost{10};
constexpr std::chrono::microseconds waiting_command_cost{1};

}  // namespace

Task<void> Connection::finish_run(MonotonicTime begun) {
  const auto commands = static_cast<std::size_t>(std::ranges::count(run_->steps, true, &Step::is_counted));
  if (!session_.shares.counts(commands, begun)) {
    const bool has_paid = co_await pay_for_run(commands);
    if (!has_paid) co_return;
    begun = MonotonicClock::now();
  }
  const bool is_silent = take_silence();
  if (is_silent) co_await held_.drain();
  for (std::shared_ptr<Run> next = run_; next && !is_lost();) {
    if (is_past_bound_) co_await check_client_past_bound();
    std::string dropped;
    std::string& answers = is_silent ? dropped : out_.buffer();
    Runner::Progress progress;
    if (next->steps.size() == 1 && next->steps.front().kind == Step::Kind::answered) {
      progress.waited = !held_.empty();
      if (progress.waited) co_await held_.drain();
      answers.append(next->steps.front().answer);  // It may be large, so it is not copied twice.
      const Command* const command = next->steps.front().command;
      if (command != nullptr && (command->exclusive != nullptr || command->prepare != nullptr)) progress.waited = true;
    } else {
      progress = co_await runner_.advance(next, answers, out_.unsent(), is_silent ? nullptr : &held_);
    }
    if (progress.has_overdrawn) out_.delay_until(MonotonicClock::now() + overdraft_delay);
    if (session_.inbox) session_.inbox->deliver();
    // After a failure, the store may still have the run.
    if ((progress.failed || next->ticket) && next == run_) run_ = std::make_shared<Run>();
    if (next->ticket) {
      spend_turn(*next, {}, progress);
      held_.add({next, begun, session_.deadline()});
    } else {
      account_for(*next, begun, progress);
    }
    next = std::move(progress.rest);
    if (progress.closes) session_.presence.end();
    if (!next || progress.closes) break;
    send_answers();
    if (progress.awaits_client || !session_.shares.hold_unsent(out_.unsent())) {
      co_await wait_for_client(progress.awaits_client);
    }
    if (session_.shares.turn().over()) co_await others_first(&session_.shares.turn());
    begun = MonotonicClock::now();
  }
  run_->clear();
  if (session_.queued_settings.empty()) co_return;
  const bool are_applied = co_await apply_queued_settings(session_);
  if (!are_applied) abort();  // The answer would say OK.
}

void Connection::answer_held(const HeldRuns::Held& held, const Result<void>& committed) {
  if (committed) {
    runner_.take_answers(*held.run, out_.buffer());
  } else {
    held.run->refuse(store_error(committed.error()), out_.buffer());
  }
  // If the client may have timed out, the answers are sent now. That fails if it has gone.
  if (held.sends && socket_.hung_up() && Presence::Wait{held.begun, socket_.hung_up_at()}.is_interrupted()) out_.send();
  const MonotonicTime now = MonotonicClock::now();
  note_progress(*held.run, now);
  recorder_.record(*held.run, {.rest = nullptr, .waited = true, .failed = !committed}, held.begun, now);
  if (!is_reading()) return;
  run_ = held.run;  // It has the memory for the next pipeline.
  run_->clear();
}

// A repeat loses its place in line, as in StoreWait. So there is none for a client that may have written again on another
// connection.
Task<void> Connection::repeat_held(HeldRuns::Held held, Error failure) {
  const Phase before = std::exchange(phase_, Phase::writing);
  for (std::shared_ptr<Run> next = held.run; next;) {
    if (!stays_open()) give_up_place(true);
    Runner::Progress progress{.rest = nullptr, .waited = true, .failed = true};
    const bool repeats = stays_open() && !held.deadline.expired(MonotonicClock::now());
    if (repeats) progress = co_await runner_.advance(next, out_.buffer(), out_.unsent());
    const bool lacks_answer = !repeats || (progress.closes && ends() && !session_.presence.has_gone());
    if (lacks_answer) next->refuse(store_error(failure), out_.buffer());
    if (progress.closes) give_up_place(true);
    account_for(*next, held.begun, progress);
    next = std::move(progress.rest);
    out_.send();
    if (progress.awaits_client) co_await wait_for_client(true);
  }
  phase_ = before;
}

// Some clients send a pipeline and close without reading. The first write to them resets the connection, and the second
// one ends it, with the rest of the pipeline. So holding answers must never add a write.
void Connection::send_answers() { held_.empty() ? out_.send() : held_.send_after_last(); }

// A client that has only closed its sending side gets them with the next ones, or at the end.
void Connection::send_held_answers() {
  if (!socket_.hung_up()) out_.send();
}

Task<void> Connection::finish_blocking_run() {
  if (!session_.shares.counts(1, MonotonicClock::now())) {
    const bool has_paid = co_await pay_for_run(1);
    if (!has_paid) co_return;
  }
  session_.activity.is_blocked = true;
  BlockingRunner::Finished finished = co_await blocking_runner_.finish(run_);
  session_.activity.is_blocked = false;
  const MonotonicTime now = MonotonicClock::now();
  account_for(*run_, now - finished.busy, finished.progress);
  run_->clear();
  if (!finished.answer) {
    session_.presence.end();
    co_return;
  }
  const std::size_t answer_bytes = finished.answer->size();
  if (!take_silence()) append_answers(out_.buffer(), *finished.answer);
  if (finished.entry) deliveries_.add(*finished.entry, answer_bytes, out_.end_position(), now);
  if (session_.inbox) session_.inbox->deliver();
  out_.send();
}

Task<bool> Connection::pay_for_run(std::size_t commands) {
  co_await held_.drain();
  out_.send();
  const Phase before = std::exchange(phase_, Phase::paying);
  if (has_closed()) look_at_close(MonotonicClock::now());
  co_await session_.shares.pay_for(commands);
  phase_ = before;
  if (ends()) run_->refuse("TRYAGAIN the server is shutting down", out_.buffer());
  co_return !ends();
}

// As in Redis, a waiting client counts as gone when it closes its sending side. A proxy shows no more than that.
BlockingRunner::Interruption Connection::interruption() const noexcept {
  if (is_lost() || has_closed()) return BlockingRunner::Interruption::client_is_gone;
  return ends() ? BlockingRunner::Interruption::server_stops : BlockingRunner::Interruption::none;
}

// The loop does not look at its sockets while it runs a short sync itself. A proxy whose client has closed meanwhile
// would still acknowledge the answer.
bool Connection::is_client_gone_now() const noexcept {
  pollfd state{.fd = socket_.descriptor(), .events = POLLRDHUP, .revents = 0};
  return is_lost() || ::poll(&state, 1, 0) > 0;
}

// A wait can last for days, so it must not keep what earlier commands needed.
void Connection::on_empty_try(const BlockingRunner::Finished& empty) {
  spend_turn(*run_, empty.busy, empty.progress);
  session_.shares.hold_unsent(out_.unsent());
  session_.multi.settle_memory();
  shrink_input();
  session_.shares.input.shrink_to(memory_of_input(in_.capacity()));
}

Task<void> Connection::await_turn() {
  if (session_.shares.turn().over()) co_await others_first(&session_.shares.turn());
}

bool Connection::take_silence() noexcept {
  const Replies before = session_.replies;
  if (before == Replies::skip_two) session_.replies = Replies::skip_one;
  if (before == Replies::skip_one) session_.replies = Replies::on;
  return before != Replies::on;
}

void Connection::account_for(const Run& done, MonotonicTime begun, const Runner::Progress& progress) {
  const MonotonicTime now = MonotonicClock::now();
  note_progress(done, now);
  spend_turn(done, now - begun, progress);
  recorder_.record(done, progress, begun, now);
}

void Connection::spend_turn(const Run& done, std::chrono::nanoseconds spent, const Runner::Progress& progress) {
  const auto steps = static_cast<std::int64_t>(done.steps.size());
  session_.shares.turn().spend(progress.waited ? waiting_run_cost + steps * waiting_command_cost : spent);
}

}  // namespace armazem::resp
