#include "resp/execution/blocking_runner.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "resp/limits.h"
#include "resp/permissions.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// A loop cannot cancel a timer. So one is only set for a time that comes before the next nudge, with some margin.
constexpr std::chrono::milliseconds alarm_horizon{300};
// The clock counts nanoseconds, and would overflow after 292 years.
constexpr std::chrono::years longest_timeout{100};
// Waits of a second or more end on a common beat, so that one wake-up of the loop answers many idle workers.
constexpr std::chrono::seconds long_timeout{1};
using TimeoutBeat = std::chrono::duration<std::int64_t, std::ratio<1, 20>>;

MonotonicTime end_of_wait(std::chrono::milliseconds timeout) {
  if (timeout.count() == 0 || timeout >= longest_timeout) return MonotonicTime::max();
  const MonotonicTime end = MonotonicClock::now() + timeout;
  return timeout < long_timeout ? end : MonotonicTime(std::chrono::ceil<TimeoutBeat>(end));
}

// It reads only what no try changes, because the store may still be running `run`.
std::shared_ptr<Run> copy_of_command(const Run& run) {
  const Step& step = run.steps.front();
  auto copy = std::make_shared<Run>();
  copy->keys.assign(run.keys.begin(), run.keys.begin() + static_cast<std::ptrdiff_t>(step.key_count));
  copy->argument_bytes = run.argument_bytes;
  copy->steps.push_back({Step::Kind::command, step.command, step.dialect, step.database, step.key_count});
  copy->steps.front().request = Request(step.request.arguments());
  copy->steps.front().tracks_reads = step.tracks_reads;
  return copy;
}

}  // namespace

Task<BlockingRunner::Finished> BlockingRunner::finish(std::shared_ptr<Run>& run) {
  if (const std::size_t bytes = bytes_of_wait(*run); bytes > 0) {
    admission::Permit& permit = session_.shares.waiter;
    const bool is_admitted =
        co_await session_.requester.admit(permit, {.bytes = bytes, .deadline = session_.deadline()});
    if (!is_admitted) co_return finished_with_error(*run, memory_error(permit));
  }
  Wait wait;
  checked_key_ = session_.identity.shared_api_key();
  if (std::exchange(has_waited_, false)) std::ignore = join_lines(wait, *run);
  std::optional<Finished> finished;
  while (!finished) {
    run->goes_last = wait.waiter && wait.waiter->begin_try();
    const bool looks_first =
        !std::exchange(has_left_elements_, false) && !run->goes_last && run->steps.front().command->writes();
    Try tried = co_await run_try(run, wait, looks_first);
    if (tried.outcome.needs_write_step) {
      Try written = co_await run_try(run, wait, false);
      // A look that waits has only its consumer to note. A store that refuses this must not end an idle worker.
      const bool keeps_look = tried.outcome.waits && written.may_be_repeated && !written.finished.progress.closes;
      if (!keeps_look) tried = std::move(written);
    }
    if (!wait.timeout_at && tried.outcome.timeout) wait.timeout_at = end_of_wait(*tried.outcome.timeout);
    if (tried.outcome.waits) {
      note_empty_try(wait, tried);
      if (const auto error = wait.waiter ? std::nullopt : join_lines(wait, *run)) {
        finished = finished_with_error(*run, note_refusal(*error));
        break;
      }
    } else if (tried.is_paused && wait.timeout_at) {
      note_paused_try(wait, tried);
    } else if (tried.may_be_repeated && wait.kept) {
      wait.retry_at = MonotonicClock::now() + failed_try_pause;
    } else {
      const std::optional<Blocking::Taken>& taken = tried.outcome.taken;
      if (taken && wait.waiter) wait.waiter->found_more(taken->key, taken->left);
      has_left_elements_ = taken && taken->left > 0;
      finished = std::move(tried.finished);
      break;
    }
    finished = co_await sleep(wait, *run);
    if (!finished) co_await owner_.await_turn();
  }
  session_.shares.waiter.release();
  co_return std::move(*finished);
}

// ---- waiting

std::size_t BlockingRunner::bytes_of_wait(const Run& run) const noexcept {
  const std::size_t keys = run.steps.front().key_count;
  const std::size_t bytes = waiter_bytes + 2 * run.size_bytes() + keys * (waited_key_bytes + line_.size());
  return bytes > session_.shares.waiter.allowance(uncounted_bytes_max) ? bytes : 0;
}

// The first try may have named a longer line than the one with which the command was admitted.
std::optional<std::string> BlockingRunner::join_lines(Wait& wait, const Run& run) {
  const Step& step = run.steps.front();
  if (admission::Permit& permit = session_.shares.waiter; !permit.grow_to(bytes_of_wait(run)))
    return "OOM " + permit.refusal().detail;
  std::vector<const Key*> keys;
  const std::size_t count = step.command->has(flags::waits_for_first_key) ? 1 : step.key_count;
  for (const DeclaredKey& declared : std::span(run.keys).first(count)) keys.push_back(&declared.key);
  const WaiterLines::Interest interest{std::string(step.command->family) + " " + line_,
                                       step.command->has(flags::wakes_all)};
  wait.waiter.emplace(*session_.services.waiters, keys, interest, event_);
  return std::nullopt;
}

void BlockingRunner::note_empty_try(Wait& wait, Try& empty) {
  if (empty.outcome.line != line_) {
    wait.waiter.reset();  // It has joined the lines of an earlier command, and passes their wake-up on.
    line_ = std::move(empty.outcome.line);
  }
  if (wait.waiter) wait.waiter->found_nothing();
  wait.kept = std::move(empty.outcome.kept);
  wait.timeout_answer = std::move(empty.finished.answer).value_or("");
  wait.retry_at = MonotonicTime::max();
  wait.pause_end.reset();
  has_waited_ = true;
  runner_.forget_value_sizes();
  owner_.on_empty_try(empty.finished);
}

// It leaves its lines, because a push would wait for its pop. It waits as through a failover, or for its own timeout if
// that is longer.
void BlockingRunner::note_paused_try(Wait& wait, Try& paused) {
  wait.waiter.reset();
  if (!wait.pause_end) wait.pause_end = std::max(session_.deadline().time(), wait.timeout_at.value_or(MonotonicTime()));
  wait.timeout_answer = std::move(paused.finished.answer).value_or("");
  wait.retry_at = MonotonicClock::now() + failed_try_pause;
  owner_.on_empty_try(paused.finished);
}

Task<std::optional<BlockingRunner::Finished>> BlockingRunner::sleep(Wait& wait, const Run& run) {
  while (true) {
    const Interruption interruption = owner_.interruption();
    // Libraries connect again if they get no answer.
    const bool closes =
        wait.pause_end ? interruption != Interruption::none : interruption == Interruption::client_is_gone;
    if (closes) co_return Finished();
    if (const auto error = permission_error(run)) co_return finished_with_error(run, *error);
    const MonotonicTime now = MonotonicClock::now();
    const MonotonicTime end = wait.pause_end.value_or(wait.timeout_at.value_or(MonotonicTime::max()));
    if (interruption == Interruption::server_stops || now >= end) co_return Finished{std::move(wait.timeout_answer)};
    const bool pauses = wait.retry_at != MonotonicTime::max();
    if (pauses ? now >= wait.retry_at : wait.waiter && wait.waiter->is_woken()) co_return std::nullopt;
    set_alarm(std::min(end, wait.retry_at), now);
    sleeps_ = true;
    co_await event_.wait();
    sleeps_ = false;
    const std::optional<Unblocking> unblocking = std::exchange(unblocking_, std::nullopt);
    if (unblocking == Unblocking::error)
      co_return finished_with_error(run, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
    if (unblocking) co_return Finished{std::move(wait.timeout_answer)};
  }
}

std::optional<std::string> BlockingRunner::permission_error(const Run& run) {
  Identity& identity = session_.identity;
  if (identity.api_key() == nullptr && identity.is_authenticated()) return std::nullopt;
  session_.renew_api_key();
  const Step& step = run.steps.front();
  if (!identity.is_authenticated()) return identity.refuse_unauthenticated(step.command->name);
  if (identity.shared_api_key() == checked_key_) return std::nullopt;
  checked_key_ = identity.shared_api_key();
  const Arguments arguments = step.request.arguments();
  for (const KeyUse& use : step.command->key_uses(arguments)) {
    if (!identity.may(use.needs, arguments[use.argument], step.command->name))
      return std::string(no_permission_for_key);
  }
  return std::nullopt;
}

BlockingRunner::Finished BlockingRunner::finished_with_error(const Run& run, std::string_view error) {
  Finished finished;
  Reply(finished.answer.emplace(), run.steps.front().dialect).error(error);
  return finished;
}

bool BlockingRunner::unblock(Unblocking how) {
  if (!sleeps_ || unblocking_) return false;
  unblocking_ = how;
  nudge();
  return true;
}

void BlockingRunner::nudge() {
  if (is_asleep()) event_.signal();
}

void BlockingRunner::set_alarm(MonotonicTime time, MonotonicTime now) {
  if (time > now + alarm_horizon || time >= next_alarm_) return;
  next_alarm_ = time;
  alarms_.spawn(ring_at(time));
}

Task<void> BlockingRunner::ring_at(MonotonicTime time) {
  co_await sleep_until(time);
  if (next_alarm_ == time) next_alarm_ = MonotonicTime::max();
  nudge();
}

// ---- one try

Task<BlockingRunner::Try> BlockingRunner::run_try(std::shared_ptr<Run>& run, const Wait& wait, bool only_looks) {
  const bool hands_over = !only_looks && run->steps.front().command->has(flags::hands_over);
  const MonotonicTime begun = MonotonicClock::now();
  PopGate& gate = *session_.services.pop_gate;
  if (hands_over && !gate.begin_pop(begun)) {  // It waits until the stop closes its connection.
    co_return Try{.finished = finished_with_error(*run, "TRYAGAIN the server is shutting down"),
                  .outcome = {.timeout = std::chrono::milliseconds(0)},
                  .is_paused = true};
  }
  HandOver* const hand_over = hands_over ? session_.services.hand_over : nullptr;
  const auto blocking = std::make_shared<Blocking>(Blocking{only_looks, wait.kept});
  if (hand_over != nullptr) run->keys.push_back({blocking->ticket.emplace(hand_over->begin_try()).key()});
  run->blocking = blocking;
  run->is_large = run->keys.size() > bulk_arguments_min;  // Only a large run charges its keys before they are loaded.

  Try tried;
  std::string& answer = tried.finished.answer.emplace();
  // Earlier answers do not count here: a try must not wait for its client while others are behind it in line.
  tried.finished.progress = co_await runner_.advance(run, answer, 0);
  tried.finished.busy = MonotonicClock::now() - begun;
  const std::optional<ErrorCode> failure = tried.finished.progress.failure;
  const bool is_unknown = failure == ErrorCode::outcome_unknown;
  if (failure) {
    run = copy_of_command(*run);
    const bool lasts = failure == ErrorCode::data_damaged || failure == ErrorCode::internal;
    tried.may_be_repeated = !lasts && (!is_unknown || hand_over != nullptr);
    tried.is_paused = failure == ErrorCode::storage_full;
    if (tried.is_paused) tried.outcome.timeout = blocking->outcome.timeout;
    if (tried.finished.progress.closes) tried.finished.answer.reset();
  } else {
    if (!answer.starts_with('-')) tried.outcome = std::move(blocking->outcome);
    if (only_looks && !tried.outcome.waits) tried.outcome.needs_write_step = true;
    if (hand_over != nullptr) run->keys.pop_back();
  }
  if (tried.outcome.taken) gate.end_pop(begun + tried.finished.busy);
  if (blocking->ticket) end_hand_over(*blocking->ticket, is_unknown, tried);
  co_return tried;
}

void BlockingRunner::end_hand_over(const HandOver::Ticket& ticket, bool is_unknown, Try& tried) {
  using Stored = HandOver::Stored;
  HandOver& hand_over = *session_.services.hand_over;
  if (!tried.outcome.taken) return hand_over.end_try(ticket, is_unknown ? Stored::unknown : Stored::no);
  hand_over.end_try(ticket, Stored::yes);
  if (owner_.is_client_gone_now()) {
    hand_over.give_back(ticket.id());
    tried.finished.answer.reset();
  } else {
    tried.finished.entry = ticket.id();
  }
}

}  // namespace armazem::resp
