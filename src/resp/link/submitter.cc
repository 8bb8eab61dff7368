#include "resp/link/submitter.h"

#include <poll.h>

#include <algorithm>
#include <utility>

#include "resp/session_commands/config.h"
#include "resp/tracking/inbox.h"

namespace armazem::resp {
namespace {

// A run that waits for the store costs the loop about this much. Measuring it would cost as much again.
constexpr std::chrono::microseconds waiting_run_cost{10};
constexpr std::chrono::microseconds waiting_command_cost{1};

}  // namespace

// ---- ordinary runs

// The runner may divide the run. Each part gets its answers, or its place in the queue, before the next begins.
Task<void> Submitter::submit(MonotonicTime begun) {
  const auto steps = static_cast<std::size_t>(std::ranges::count(run_->steps, true, &Step::is_counted));
  const std::size_t commands = steps * run_->commands_per_step();
  if (!session_.shares.counts(commands, begun)) {
    const bool has_paid = co_await pay_for(commands);
    if (!has_paid) co_return;
    begun = MonotonicClock::now();
  }
  const bool is_silent = take_silence();
  for (std::shared_ptr<Run> part = run_; part && !link_.is_lost();) {
    const bool is_ready = part->steps.size() == 1 && part->steps.front().kind == Step::Kind::answered;
    const bool waits = answers_.has_held() && (is_ready || is_silent);
    if (waits || closes_.is_past_bound()) co_await await_earlier_runs();
    std::string dropped;
    std::string& out = is_silent ? dropped : link_.out.buffer();
    Runner::Progress progress;
    if (is_ready) {
      progress = take_ready_answer(part->steps.front(), out, waits);
    } else {
      progress = co_await runner_.advance(part, out, link_.out.unsent(), is_silent ? nullptr : &answers_);
    }
    finish_part(part, begun, progress);
    part = std::move(progress.rest);
    if (!part || progress.closes) break;
    answers_.send();
    if (progress.awaits_client || !session_.shares.hold_unsent(link_.out.unsent()))
      co_await backpressure_.wait_for_client(progress.awaits_client);
    if (session_.shares.turn().over()) co_await others_first(&session_.shares.turn());
    begun = MonotonicClock::now();
  }
  run_->clear();
  if (session_.queued_settings.empty()) co_return;
  const bool are_applied = co_await apply_queued_settings(session_);
  if (!are_applied) session_.outlet->disconnect();  // The answer would say OK.
}

Task<void> Submitter::await_earlier_runs() {
  if (answers_.has_held()) co_await answers_.settle();
  if (closes_.is_past_bound()) closes_.probe();
}

Task<bool> Submitter::pay_for(std::size_t commands) {
  co_await await_earlier_runs();
  link_.out.send();
  const Phase before = std::exchange(link_.phase, Phase::paying);
  if (link_.has_closed()) closes_.look(MonotonicClock::now());
  co_await session_.shares.pay_for(commands);
  link_.phase = before;
  if (session_.ending) run_->refuse("TRYAGAIN the server is shutting down", link_.out.buffer());
  co_return !session_.ending;
}

bool Submitter::take_silence() noexcept {
  const Replies before = session_.replies;
  if (before == Replies::skip_two) session_.replies = Replies::skip_one;
  if (before == Replies::skip_one) session_.replies = Replies::on;
  return before != Replies::on;
}

// The answer may be large, so it is not copied into the run first.
Runner::Progress Submitter::take_ready_answer(const Step& step, std::string& out, bool has_waited) {
  out.append(step.answer);
  const Command* const command = step.command;
  const bool is_exclusive = command != nullptr && (command->exclusive != nullptr || command->prepare != nullptr);
  return {.rest = nullptr, .waited = has_waited || is_exclusive};
}

void Submitter::finish_part(const std::shared_ptr<Run>& part, MonotonicTime begun, const Runner::Progress& progress) {
  if (progress.has_overdrawn) link_.out.delay_until(MonotonicClock::now() + overdraft_delay);
  if (session_.inbox) session_.inbox->deliver();
  // After a failure, the store may still have the run.
  if ((progress.failed || part->ticket) && part == run_) renew_run();
  if (part->ticket) {
    spend_turn(*part, {}, progress);
    answers_.hold({.run = part, .begun = begun, .deadline = session_.deadline()});
  } else {
    account_for(*part, begun, progress);
  }
  if (progress.closes) session_.presence.end();
}

void Submitter::account_for(const Run& done, MonotonicTime begun, const Runner::Progress& progress) {
  const MonotonicTime now = MonotonicClock::now();
  closes_.note_progress(done, now);
  spend_turn(done, now - begun, progress);
  recorder_.record(done, progress, begun, now);
}

void Submitter::spend_turn(const Run& done, std::chrono::nanoseconds spent, const Runner::Progress& progress) {
  const auto steps = static_cast<std::int64_t>(done.command_count());
  session_.shares.turn().spend(progress.waited ? waiting_run_cost + (steps * waiting_command_cost) : spent);
}

// ---- held runs

void Submitter::answer_held(const AnswerQueue::Held& held, const Result<void>& committed) {
  if (committed) {
    runner_.take_answers(*held.run, link_.out.buffer());
  } else {
    held.run->refuse(store_error(committed.error()), link_.out.buffer());
  }
  // If the client may have timed out, the answers are sent now. That fails if it has gone.
  const Presence::Wait wait{.since = held.begun, .closed_at = link_.socket.hung_up_at()};
  if (held.sends && link_.socket.hung_up() && wait.is_interrupted()) link_.out.send();
  const MonotonicTime now = MonotonicClock::now();
  closes_.note_progress(*held.run, now);
  recorder_.record(*held.run, {.rest = nullptr, .waited = true, .failed = !committed}, held.begun, now);
  if (!link_.is_reading()) return;
  run_ = held.run;  // It has the memory for the next pipeline.
  run_->clear();
}

// A repeat loses its place in line, as in StoreWait. So there is none for a client that may have written again on another
// connection.
Task<void> Submitter::repeat_held(AnswerQueue::Held held, Error failure) {
  Output& out = link_.out;
  const Phase before = std::exchange(link_.phase, Phase::writing);
  for (std::shared_ptr<Run> part = held.run; part;) {
    if (!link_.stays_open()) closes_.drop_writes();
    Runner::Progress progress{.rest = nullptr, .waited = true, .failed = true};
    const bool repeats = link_.stays_open() && !held.deadline.expired(MonotonicClock::now());
    if (repeats) progress = co_await runner_.advance(part, out.buffer(), out.unsent());
    const bool lacks_answer = !repeats || (progress.closes && session_.ending && !session_.presence.has_gone());
    if (lacks_answer) part->refuse(store_error(failure), out.buffer());
    if (progress.closes) closes_.drop_writes();
    account_for(*part, held.begun, progress);
    part = std::move(progress.rest);
    out.send();
    if (progress.awaits_client) co_await backpressure_.wait_for_client(true);
  }
  link_.phase = before;
}

// ---- blocking runs

Task<void> Submitter::submit_blocking() {
  if (!session_.shares.counts(1, MonotonicClock::now())) {
    const bool has_paid = co_await pay_for(1);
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
  if (!take_silence()) append_answers(link_.out.buffer(), *finished.answer);
  if (finished.entry) link_.deliveries.add(*finished.entry, answer_bytes, link_.out.end_position(), now);
  if (session_.inbox) session_.inbox->deliver();
  link_.out.send();
}

// As in Redis, a waiting client counts as gone when it closes its sending side. A proxy shows no more than that.
BlockingRunner::Interruption Submitter::interruption() const noexcept {
  if (link_.is_lost() || link_.has_closed()) return BlockingRunner::Interruption::client_is_gone;
  return session_.ending ? BlockingRunner::Interruption::server_stops : BlockingRunner::Interruption::none;
}

// The loop does not look at its sockets while it runs a short sync itself. A proxy whose client has closed meanwhile
// would still acknowledge the answer.
bool Submitter::is_client_gone_now() const noexcept {
  pollfd state{.fd = link_.socket.descriptor(), .events = POLLRDHUP, .revents = 0};
  return link_.is_lost() || ::poll(&state, 1, 0) > 0;
}

// A wait can last for days, so it must not keep what earlier commands needed.
void Submitter::on_empty_try(const BlockingRunner::Finished& empty) {
  spend_turn(*run_, empty.busy, empty.progress);
  session_.shares.hold_unsent(link_.out.unsent());
  session_.multi.settle_memory();
  reader_.trim();
}

Task<void> Submitter::await_turn() {
  if (session_.shares.turn().over()) co_await others_first(&session_.shares.turn());
}

// ---- from the connection's sweep

void Submitter::nudge() {
  blocking_runner_.nudge();
  runner_.nudge();
  answers_.nudge();
}

void Submitter::interrupt() {
  blocking_runner_.nudge();
  runner_.interrupt();
}

}  // namespace armazem::resp
