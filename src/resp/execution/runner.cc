#include "resp/execution/runner.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "core/text.h"
#include "io/log.h"
#include "resp/execution/run_keys.h"
#include "resp/introspection/introspection.h"
#include "resp/pubsub/broker.h"
#include "resp/tracking/tracker.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

using RunDone = Result<Transactor::Done>;

// The store reads values before their size is known, so the memory for them is taken in steps.
constexpr std::size_t read_growth = 8;
constexpr std::size_t ordinary_read_bytes_max = std::size_t{4} << 20;
// A push waits this long for the pops of its waiters.
constexpr std::chrono::seconds serving_time_max{1};
constexpr std::chrono::seconds logged_script_time{1};

std::size_t middle_unit(const Run& run) noexcept {
  std::size_t step = run.end_of_unit(0);
  while (step < run.steps.size() / 2 && run.end_of_unit(step) < run.steps.size()) step = run.end_of_unit(step);
  return step;
}

// Of two parts that were split off one after the other.
std::shared_ptr<Run> joined(std::shared_ptr<Run> first, const std::shared_ptr<Run>& second) {
  if (!second) return first;
  std::ranges::move(second->steps, std::back_inserter(first->steps));
  std::ranges::move(second->keys, std::back_inserter(first->keys));
  first->argument_bytes += second->argument_bytes;
  return first;
}

bool may_remove(const Step& step) noexcept {
  if (step.kind != Step::Kind::command) return false;
  const Command& command = *step.command;
  return command.has(flags::pops | flags::trims | flags::removes) || (command.keys.of_first & needs::removal) != 0;
}

bool is_publication(const Step& step) noexcept {
  return step.command != nullptr && step.command->has(flags::publishes);
}

// It may count too many, because a wake-up is only a hint.
std::size_t pushed_elements(const Step& step) noexcept {
  if (step.kind != Step::Kind::command) return 0;
  const std::string_view name = step.command->name;
  const std::size_t arguments = step.request.arguments().size();
  if (name == "lpush" || name == "rpush") return arguments - 2;
  if (name == "zadd") return arguments / 2 - 1;
  return name == "xadd" ? 1 : 0;
}

const Script* first_script(const Run& run) noexcept {
  const auto found =
      std::ranges::find_if(run.steps, [](const Step& step) { return step.script && step.script->script; });
  return found != run.steps.end() ? found->script->script.get() : nullptr;
}

std::string refusal_of(Run& run) {
  run.meter.refuse(
      "ERR the command needs too many round trips to the database for --script-time; pass its keys in KEYS, or "
      "work on smaller ranges");
  std::string error = note_refusal(run.meter.error()) + run.meter.detail();
  const bool aborts_exec = run.steps.front().kind == Step::Kind::exec && error.starts_with("ERR");
  return aborts_exec ? error.replace(0, 3, "EXECABORT Transaction discarded because") : error;
}

}  // namespace

void append_answers(std::string& out, std::string& answers) {
  if (out.empty() && answers.size() > output_kept_bytes) {
    out.swap(answers);
  } else {
    out.append(answers);
  }
}

Task<Runner::Progress> Runner::advance(std::shared_ptr<Run> run, std::string& out, std::size_t unsent, HeldRuns* held) {
  Progress progress;
  const auto keep_first = [&](std::size_t steps) {
    if (steps < run->steps.size()) progress.rest = joined(run->split_off(steps), progress.rest);
  };
  const auto has_held = [held] { return held != nullptr && !held->empty(); };
  if (session_.services.broker->is_behind() && std::ranges::any_of(run->steps, is_publication)) {
    co_await session_.services.broker->pause_publisher();
    progress.waited = true;
  }
  // A small read must not wait because an earlier one was large.
  if (read_bytes_ > uncounted_answer_bytes && session_.services.memory.is_short(MonotonicClock::now()))
    forget_value_sizes();
  // Each command is judged alone once a full disk has refused its pipeline, so reads and returning jobs go on.
  if (run->is_divided) keep_first(run->end_of_unit(0));
  std::optional<StoreWait> store_wait;
  std::size_t slots = 0;
  for (bool repeats = true; repeats;) {
    run->held_bytes_max = held != nullptr && may_be_held(*run) ? held->room(unsent) : 0;
    if (has_held() && run->held_bytes_max == 0) {
      progress.waited = true;
      co_await held->drain();
    }
    run->follows = has_held() ? held->last_ticket() : nullptr;
    if (run->is_large && slots == 0) slots = co_await count_different_keys(*run, session_.shares.turn());
    if (!store_wait) store_wait.emplace(session_);
    Task<RunDone> attempting = attempt(run, slots * limits::declared_key_bytes, unsent, store_wait->deadline());
    progress.waited = progress.waited || !attempting.ready();
    submitted_ = run.get();
    RunDone done = co_await std::move(attempting);
    submitted_ = nullptr;
    if (has_held() && !run->ticket) co_await held->drain();
    if (announcement_ && session_.shares.memory.has_reserve()) announcement_.reset();  // The pops may need the reserve.
    if (announcement_ && done) co_await announcement_->served(Deadline::after(MonotonicClock::now(), serving_time_max));
    announcement_.reset();
    if (done && run->was_skipped && !run->is_withdrawn) continue;
    if (done && run->was_skipped) done = fail(ErrorCode::deadline_exceeded, "the client has closed");
    if (!done) {
      progress.waited = true;
      if (done.error().code == ErrorCode::storage_full && run->has_several_units()) {
        run->is_divided = true;
        keep_first(run->end_of_unit(0));
        continue;
      }
      repeats = co_await pause_after(done.error().code, *run, *store_wait);
      if (repeats) continue;
      progress.failed = true;
      progress.failure = done.error().code;
      progress.closes = closes_at(session_, done.error().code);
      // Libraries connect again if they get no answer. A client that has only closed its sending side needs one.
      const bool is_silent = progress.closes && (session_.ending || progress.failure == ErrorCode::outcome_unknown);
      if (!is_silent) run->refuse(store_error(session_, done.error()), out);
      co_return progress;
    }
    store_wait.reset();
    if (!run->is_large && !run->writes()) session_.shares.turn().spend(run->meter.script_time());
    const AttemptResult result = result_of(*run, *done, unsent);
    if (!result.has_answers) free_buffer(run->answers);
    switch (next_attempt(result)) {
      case NextAttempt::none:
        keep_first(run->steps_done);
        // The client's cache may depend on other connections of its pool.
        if (session_.tracker && run->newest != Tick()) co_await session_.services.feed.catch_up();
        note_decision(*run);
        progress.has_overdrawn = run->reserve.has_overdrawn;
        if (!run->ticket) take_answers(*run, out);
        repeats = false;
        break;
      case NextAttempt::read_more: read_bytes_ *= read_growth; break;
      case NextAttempt::first_half: keep_first(middle_unit(*run)); break;
      case NextAttempt::first_unit_as_large:
        keep_first(run->end_of_unit(0));
        run->is_large = true;
        break;
      case NextAttempt::after_client_has_read:
        keep_first(0);
        progress.rest->is_large = run->is_large && progress.rest->end_of_unit(0) == progress.rest->steps.size();
        progress.awaits_client = true;
        repeats = false;
        break;
      case NextAttempt::after_memory_is_free:
        progress.waited = true;
        repeats = co_await wait_for_memory(run->meter.shortage());
        if (repeats) break;
        [[fallthrough]];
      case NextAttempt::refuse_first_unit:
        keep_first(run->end_of_unit(0));
        run->refuse(refusal_of(*run), out);
        repeats = false;
        break;
    }
  }
  audit_scripts(*run);
  run->shares->command.release();
  co_return progress;
}

// The next commands must not depend on whether the run succeeds. They do after a SELECT in an EXEC, and if a failure
// closes the connection.
bool Runner::may_be_held(const Run& run) const noexcept {
  return run.writes() && !run.is_large && session_.only_gets_answers() && session_.outlet->stays_open() &&
         !closes_at(session_, ErrorCode::outcome_unknown) &&
         std::ranges::none_of(run.steps, [](const Step& step) { return step.choices != nullptr; });
}

// The hand-over keeps what a blocking pop takes. Libraries that send scripts in pipelines, such as BullMQ, keep their
// active jobs in the store.
bool Runner::may_pop(const Run& run) noexcept {
  if (run.blocking) return run.steps.front().command->name == "xreadgroup";
  const auto scripts = std::ranges::count_if(run.steps, [](const Step& step) { return step.script != nullptr; });
  pipelines_scripts_ = pipelines_scripts_ || scripts > 1;
  return (scripts > 0 && !pipelines_scripts_) || std::ranges::any_of(run.steps, may_remove);
}

Task<bool> Runner::pause_after(ErrorCode failure, Run& run, StoreWait& store_wait) {
  if (failure == ErrorCode::outcome_unknown) {
    run.is_withdrawn = true;  // The store still has it, with its memory.
    session_.shares.leave_command_memory();
    return Task<bool>(false);
  }
  free_buffer(run.answers);
  run.shares->command.release();
  // A command that already waits for its keys keeps its own timeout.
  if (run.blocking && run.blocking->kept) return Task<bool>(false);
  return store_wait.pause_after(failure);
}

Task<RunDone> Runner::attempt(const std::shared_ptr<Run>& run, std::size_t slot_bytes, std::size_t unsent,
                              Deadline deadline) {
  const Services& services = session_.services;
  const ApiKey* const api_key = session_.identity.api_key();
  const bool writes = run->writes();
  if (run->shares != session_.shares.command_memory()) run->shares = session_.shares.command_memory();
  run->broker = services.broker;
  run->notified = services.broker->notifications().notified();
  run->client = tag_of(session_.shares.client().get());
  run->steps_begun = 0;
  run->was_skipped = false;
  run->is_withdrawn.store(session_.has_given_up, std::memory_order_relaxed);
  const bool is_new = written_bytes_ + run->argument_bytes <= new_connection_bytes_max;
  run->reserve = {is_new ? ReserveClaim::Sender::new_connection : ReserveClaim::Sender::connection};
  const CostLimits limits{
      .is_large = run->is_large,
      .may_take_long = !run->is_large || !writes || api_key == nullptr || api_key->allows_somewhere(Right::script),
      .value_bytes_max = services.value_bytes_max,
      .time = services.script_time,
      .command_share = &run->shares->command,
      .answer_share = &run->shares->answers,
      .unsent_bytes = unsent,
      .may_take_reserve = unsent <= uncounted_answer_bytes || session_.shares.memory.has_reserve()};
  std::size_t loaded_bytes = 0;
  if (run->is_large && writes) loaded_bytes = slot_bytes;
  if (!run->is_large && !writes && !run->keys.empty()) loaded_bytes = read_bytes_;
  if (!run->meter.begin_attempt(limits, loaded_bytes)) return Task<RunDone>(Transactor::Done::reads_too_much);
  if (run->is_large && !writes && !run->meter.hold_data(slot_bytes)) {
    return Task<RunDone>(Transactor::Done::reads_too_much);
  }
  if (session_.tracker) {
    run->key_log = std::make_unique<KeyLog>(*run);
    session_.tracker->begin_run(writes);
  }
  run->may_pop = writes && may_pop(*run);
  if (writes) announce_pushes(*run);
  if (announcement_) run->held_bytes_max = 0;
  return run->is_large ? attempt_large(run, deadline) : submit(run, deadline);
}

// On SQL, a pop that comes too early would cost a commit.
void Runner::announce_pushes(const Run& run) {
  WaiterLines* const waiters = session_.services.waiters;
  if (waiters == nullptr || waiters->size() == 0 || !session_.services.is_alone) return;
  std::size_t key = 0;
  for (const Step& step : std::span(run.steps).first(std::min(run.steps.size(), run_steps_max))) {
    if (const std::size_t elements = pushed_elements(step)) {
      if (!announcement_) announcement_.emplace(*waiters);
      announcement_->add(run.keys[key].key.text(), elements);
    }
    key += step.key_count;
  }
}

Task<RunDone> Runner::attempt_large(std::shared_ptr<Run> run, Deadline deadline) {
  run->large_bytes_max = session_.services.memory.max();
  const Script* const script = first_script(*run);
  const RunningScripts::Entry killable(*session_.services.running_scripts, session_.identity.owner(), run->meter,
                                       run->writes());
  std::optional<Line::Places> place;
  if (script != nullptr && !run->writes()) {
    co_await place.emplace(session_.shares.client()->reading_scripts, 1).free();
    deadline = session_.deadline();
  }
  if (is_interrupted_) co_return fail(ErrorCode::deadline_exceeded, "the connection has ended");
  RunDone done = co_await submit(run, deadline);
  if (!done) run->meter.interrupt();
  if (!done || script == nullptr || !run->writes()) co_return done;
  const MonotonicTime now = MonotonicClock::now();
  if (const auto held = now - run->meter.long_script_begun().value_or(now); held >= logged_script_time) {
    log::warn("a script has held other writes",
              {{"sha", script->sha},
               {"milliseconds", std::chrono::duration_cast<std::chrono::milliseconds>(held).count()},
               {"api_key", session_.identity.owner()}});
  }
  co_return done;
}

// A read of the embedded store waits for a large transaction if that may renew one of its keys.
Task<RunDone> Runner::submit(const std::shared_ptr<Run>& run, Deadline deadline) {
  Transactor& transactor = session_.services.transactor;
  if (run->writes()) return transactor.write(run, deadline, transactor.large_extra_time());
  if (run->is_large || session_.services.is_alone)
    deadline = Deadline::after(deadline.time(), transactor.large_extra_time());
  return transactor.read(*run, run->is_large ? run->large_bytes_max : read_bytes_, deadline);
}

AttemptResult Runner::result_of(const Run& run, Transactor::Done done, std::size_t unsent) const noexcept {
  const bool has_run = done == Transactor::Done::yes;
  if (has_run && run.steps_done > 0) return {.has_answers = true};
  const auto [share, bytes] = run.meter.shortage();
  const bool lacks_memory = run.meter.exceeded() == Exceeded::memory;
  // What a void pass has exceeded means nothing.
  return {.exceeded = has_run || lacks_memory ? run.meter.exceeded() : Exceeded::nothing,
          .was_large = run.is_large,
          .is_one_unit = run.end_of_unit(0) == run.steps.size(),
          .may_read_more = !run.writes() && read_bytes_ < ordinary_read_bytes_max,
          .has_unsent_answers = unsent > 0,
          .may_get_memory = lacks_memory && share->may_wait_for(bytes)};
}

// It asks for twice as much, so a command whose need grows is repeated only a few times.
Task<bool> Runner::wait_for_memory(CostMeter::Shortage shortage) {
  shortage.share->release();
  const std::size_t bytes = std::max(shortage.bytes, std::min(2 * shortage.bytes, shortage.share->guaranteed() / 2));
  return session_.shares.wait_for(*shortage.share, bytes);
}

void Runner::note_decision(Run& run) {
  if (run.newest != Tick()) written_bytes_ += run.argument_bytes;
  for (std::string& error : run.meter.answered_refusals) note_refusal(std::move(error));
}

void Runner::take_answers(Run& run, std::string& out) {
  append_answers(out, run.answers);
  if (session_.tracker && run.key_log) session_.tracker->end_run(*run.key_log);
  for (Step& step : run.steps) {
    if (step.choices && step.has_succeeded) session_.choose(std::move(*step.choices));
  }
}

void Runner::audit_scripts(const Run& run) {
  for (const Step& step : run.steps) {
    if (!step.script) continue;
    if (!step.script->audited_command.empty()) session_.identity.log_operation(step.script->audited_command);
    const auto& flushed = step.script->flushed_databases;
    for (int database = 0; flushed.any() && database < redis_databases; ++database) {
      if (flushed[static_cast<std::size_t>(database)]) session_.services.introspection->census.note_flush(database);
    }
    if (step.script->resets_slow_log) {
      session_.identity.log_operation("slowlog reset");
      session_.services.introspection->slow_commands.clear();
    }
    const std::optional<ScriptContext::Forbidden>& forbidden = step.script->forbidden;
    if (forbidden) std::ignore = session_.identity.may(forbidden->wanted, forbidden->name, step.command->name);
  }
}

}  // namespace armazem::resp
