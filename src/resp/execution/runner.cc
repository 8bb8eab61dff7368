#include "resp/execution/runner.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "core/text.h"
#include "io/log.h"
#include "resp/execution/plain_sets.h"
#include "resp/execution/run_keys.h"
#include "resp/introspection/introspection.h"
#include "resp/pubsub/broker.h"
#include "resp/tracking/tracker.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// The store reads values before their size is known, so the memory for them is taken in steps.
constexpr std::size_t read_growth = 8;
constexpr std::size_t ordinary_read_bytes_max = std::size_t{4} << 20;
// A push waits this long for the pops of its waiters.
constexpr std::chrono::seconds serving_time_max{1};
constexpr std::chrono::seconds logged_script_time{1};
constexpr std::chrono::milliseconds memory_pause{200};
constexpr std::chrono::seconds memory_pauses_max{10};
constexpr std::size_t negligible_bytes = std::size_t{1} << 20;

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

// The state of one call of `advance`.
struct Runner::Advance {
  std::shared_ptr<Run> run;
  std::string& out;
  std::size_t unsent;
  AnswerQueue* held;
  StoreWait wait;
  std::size_t slots = 0;  // A large run has this many different keys.
  Progress progress = {};
  std::optional<MonotonicTime> first_memory_pause = {};

  [[nodiscard]] bool has_held() const noexcept { return held != nullptr && held->has_held(); }
  void keep_first(std::size_t steps) {
    if (steps < run->steps.size()) progress.rest = joined(run->split_off(steps), progress.rest);
  }
  void keep_first_unit() { keep_first(run->end_of_unit(0)); }
  void refuse_first_unit() {
    keep_first_unit();
    run->refuse(refusal_of(*run), out);
  }
};

Task<Runner::Progress> Runner::advance(std::shared_ptr<Run> run, std::string& out, std::size_t unsent,
                                       AnswerQueue* held) {
  Advance state{std::move(run), out, unsent, held, StoreWait(session_)};
  if (state.run->is_divided) state.keep_first_unit();
  // A small read must not wait because an earlier one was large.
  if (read_bytes_ > uncounted_answer_bytes && session_.services.gate.is_short(MonotonicClock::now()))
    forget_value_sizes();
  for (bool repeats = true; repeats;) {
    const RunDone done = co_await attempt(state);
    if (done && !state.run->overwrites.empty() && state.run->steps_done == 0) {
      plan_sets_singly(session_, *state.run);
      state.wait.restart();
      continue;
    }
    const NextAttempt next = next_attempt(result_of(state, done));
    repeats = co_await act_on(next, state, done);
  }
  if (!state.progress.failed) {
    audit_scripts(*state.run);
    state.run->shares->command.release();
  }
  co_return std::move(state.progress);
}

// ---- attempt

// Unless the run has a ticket afterwards, the held runs have been answered.
Task<Runner::RunDone> Runner::attempt(Advance& state) {
  Run& run = *state.run;
  bool& waited = state.progress.waited;
  if (session_.services.broker->is_behind() && std::ranges::any_of(run.steps, is_publication)) {
    waited = true;
    co_await session_.services.broker->pause_publisher();
  }
  RunDone done = Transactor::Done::reads_too_much;
  if (session_.requester.place.must_wait() && run.writes()) {
    waited = true;
    Result<void> turn = co_await state.wait.await_turn(session_.requester.place);
    if (!turn) done = fail(std::move(turn.error()));
    if (session_.requester.place.has_waited() && !session_.outlet->stays_open()) is_in_closed_line_ = true;
  }
  run.held_bytes_max = state.held != nullptr && may_be_held(run) ? state.held->room(state.unsent) : 0;
  if (state.has_held() && run.held_bytes_max == 0) {
    waited = true;
    co_await state.held->settle();
  }
  if (run.is_large && state.slots == 0) state.slots = co_await count_different_keys(run, session_.shares.turn());
  run.follows = state.has_held() ? state.held->last_ticket() : nullptr;
  if (done && prepare(run, state.slots * limits::declared_key_bytes, state.unsent)) {
    Task<RunDone> submitting = run.is_large ? submit_large(state) : submit(state);
    waited = waited || !submitting.ready();
    submitted_ = &run;
    done = co_await std::move(submitting);
    submitted_ = nullptr;
  }
  if (state.has_held() && !run.ticket) co_await state.held->settle();
  // The pops may need the overdraft.
  if (announcement_ && done && !session_.requester.has_overdraft())
    co_await announcement_->served(Deadline::after(MonotonicClock::now(), serving_time_max));
  announcement_.reset();
  if (done && run.skip == Run::Skip::client_has_gone)
    done = fail(ErrorCode::deadline_exceeded, std::string(client_has_closed));
  if (done && !run.is_large && !run.writes()) session_.shares.turn().spend(run.meter.script_time());
  co_return done;
}

// The next commands must not depend on whether the run succeeds. They do after a SELECT in an EXEC, and if a failure
// closes the connection.
bool Runner::may_be_held(const Run& run) const noexcept {
  return run.writes() && !run.is_large && session_.only_gets_answers() &&
         (session_.outlet->stays_open() || is_in_closed_line_) && !closes_at(session_, ErrorCode::outcome_unknown) &&
         std::ranges::none_of(run.steps, [](const Step& step) { return step.choices != nullptr; });
}

// This only paces the commits (service/commit_pacing.h). The hand-over keeps what a blocking pop takes. A connection that
// sends scripts in pipelines gains too much from deferred syncs to count each script as a pop.
bool Runner::may_pop(const Run& run) noexcept {
  if (run.blocking) return run.steps.front().command->has(flags::removes);
  const auto scripts = std::ranges::count_if(run.steps, [](const Step& step) { return step.script != nullptr; });
  pipelines_scripts_ = pipelines_scripts_ || scripts > 1;
  return (scripts > 0 && !pipelines_scripts_) || std::ranges::any_of(run.steps, may_remove);
}

bool Runner::prepare(Run& run, std::size_t slot_bytes, std::size_t unsent) {
  const Services& services = session_.services;
  const ApiKey* const api_key = session_.identity.api_key();
  const bool writes = run.writes();
  if (run.shares != session_.shares.command_memory()) run.shares = session_.shares.command_memory();
  run.broker = services.broker;
  run.notified = services.broker->settings().notified();
  run.client = tag_of(session_.shares.client().get());
  run.steps_begun = 0;
  run.skip = Run::Skip::none;
  const auto& dropped = session_.presence.shared_dropped();
  if (run.dropped_for_client != dropped) run.dropped_for_client = dropped;
  const bool is_new = written_bytes_ + run.argument_bytes <= new_connection_bytes_max;
  run.reserve = {is_new ? ReserveClaim::Sender::new_connection : ReserveClaim::Sender::connection,
                 *services.jobs_out_bytes};
  const CostLimits limits{
      .is_large = run.is_large,
      .may_take_long = !run.is_large || !writes || api_key == nullptr || api_key->allows_somewhere(Right::script),
      .value_bytes_max = services.value_bytes_max,
      .time = services.script_time,
      .command_permit = &run.shares->command,
      .answer_permit = &run.shares->answers,
      .unsent_bytes = unsent,
      .may_overdraw = unsent <= uncounted_answer_bytes || session_.requester.has_overdraft()};
  std::size_t loaded_bytes = 0;
  if (run.is_large && writes) loaded_bytes = slot_bytes;
  if (!run.is_large && !writes && !run.keys.empty()) loaded_bytes = read_bytes_;
  if (!services.is_alone) run.meter.scans.limit_to(ScanBound::members_on_sql_max);
  if (!run.meter.begin_attempt(limits, loaded_bytes)) return false;
  if (run.is_large && !writes && !run.meter.hold_data(slot_bytes)) return false;
  if (session_.tracker) {
    run.key_log = std::make_unique<KeyLog>(run);
    session_.tracker->begin_run(writes);
  }
  run.may_pop = writes && !is_in_closed_line_ && may_pop(run);
  if (is_in_closed_line_) run.is_pipelined = true;
  if (writes) announce_pushes(run);
  if (announcement_) run.held_bytes_max = 0;
  return true;
}

// On SQL, a pop that comes too early would cost a commit. And a pop may itself be waiting for a connection that has closed.
void Runner::announce_pushes(const Run& run) {
  WaiterLines* const waiters = session_.services.waiters;
  if (waiters == nullptr || waiters->size() == 0 || !session_.services.is_alone || !session_.outlet->stays_open())
    return;
  std::size_t key = 0;
  for (const Step& step : std::span(run.steps).first(std::min(run.steps.size(), run_steps_max))) {
    if (const std::size_t elements = pushed_elements(step)) {
      if (!announcement_) announcement_.emplace(*waiters);
      announcement_->add(run.keys[key].key.text(), elements);
    }
    key += step.key_count;
  }
}

Task<Runner::RunDone> Runner::submit_large(Advance& state) {
  Run* const run = state.run.get();
  run->large_bytes_max = session_.services.gate.budget_bytes();
  const Script* const script = first_script(*run);
  const RunningScripts::Entry killable(*session_.services.running_scripts, session_.identity.owner(), run->meter,
                                       run->writes());
  std::optional<Line::Places> place;
  if (script != nullptr && !run->writes()) {
    co_await place.emplace(session_.shares.client()->reading_scripts, 1).free();
    state.wait.restart();
  }
  if (is_interrupted_) co_return fail(ErrorCode::deadline_exceeded, "the connection has ended");
  RunDone done = co_await submit(state);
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
Task<Runner::RunDone> Runner::submit(Advance& state) {
  Transactor& transactor = session_.services.transactor;
  Run& run = *state.run;
  if (run.writes()) return transactor.write(state.run, state.wait.deadline(), transactor.large_extra_time());
  const bool may_wait_longer = run.is_large || session_.services.is_alone;
  return transactor.read(run, run.is_large ? run.large_bytes_max : read_bytes_,
                         may_wait_longer ? state.wait.deadline_behind_large_transaction() : state.wait.deadline());
}

// ---- judge

AttemptResult Runner::result_of(const Advance& state, const RunDone& done) const noexcept {
  const Run& run = *state.run;
  if (!done) {
    const bool is_disk_full = done.error().code == ErrorCode::storage_full;
    return {.has_failed = true, .can_be_divided = is_disk_full && run.has_several_units()};
  }
  if (run.skip == Run::Skip::earlier_run_has_failed) return {.was_skipped = true};
  const bool has_run = *done == Transactor::Done::yes;
  if (has_run && run.steps_done > 0) return {.has_answers = true};
  const bool lacks_memory = run.meter.exceeded() == Exceeded::memory;
  // What a void pass has exceeded means nothing.
  return {.exceeded = has_run || lacks_memory ? run.meter.exceeded() : Exceeded::nothing,
          .was_large = run.is_large,
          .is_one_unit = run.end_of_unit(0) == run.steps.size(),
          .may_read_more = !run.writes() && read_bytes_ < ordinary_read_bytes_max,
          .has_unsent_answers = state.unsent > 0,
          .may_get_memory = lacks_memory && run.meter.shortage().permit->may_wait()};
}

// ---- wait

Task<bool> Runner::act_on(NextAttempt next, Advance& state, const RunDone& done) {
  Run& run = *state.run;
  Progress& progress = state.progress;
  if (done && next != NextAttempt::same) state.wait.restart();
  if (done && next != NextAttempt::none) free_buffer(run.answers);
  switch (next) {
    case NextAttempt::none:
      if (session_.tracker && run.newest != Tick()) return catch_up_and_finish(state);
      finish(state);
      return Task<bool>(false);
    case NextAttempt::same: break;
    case NextAttempt::after_store_recovers: return wait_for_store(state, done.error());
    case NextAttempt::unit_by_unit:  // So reads and returning jobs are not refused with their neighbours.
      run.is_divided = true;
      state.keep_first_unit();
      break;
    case NextAttempt::read_more: read_bytes_ *= read_growth; break;
    case NextAttempt::first_half: state.keep_first(middle_unit(run)); break;
    case NextAttempt::first_unit_as_large:
      state.keep_first_unit();
      run.is_large = true;
      break;
    case NextAttempt::after_client_has_read:
      state.keep_first(0);
      progress.rest->is_large = run.is_large && progress.rest->end_of_unit(0) == progress.rest->steps.size();
      progress.awaits_client = true;
      return Task<bool>(false);
    case NextAttempt::after_memory_is_free: return wait_for_memory(state);
    case NextAttempt::refuse_first_unit: return pause_or_refuse(state);
  }
  return Task<bool>(true);
}

Task<bool> Runner::wait_for_store(Advance& state, const Error& failure) {
  Run& run = *state.run;
  Progress& progress = state.progress;
  progress.waited = true;
  const bool is_unknown = failure.code == ErrorCode::outcome_unknown;
  if (is_unknown) {  // The store still has the run, with its memory. On one server, it comes before all newer writes.
    run.dropped_for_deadline = session_.services.is_alone ? Dropped::pops : Dropped::writes;
    session_.shares.leave_command_memory();
  } else {
    free_buffer(run.answers);
    if (run.shares) run.shares->command.release();
    // A command that already waits for its keys keeps its own timeout.
    bool repeats = !run.blocking || !run.blocking->kept;
    if (repeats) repeats = co_await state.wait.pause_after(failure.code);
    if (repeats) co_return true;
  }
  progress.failed = true;
  progress.failure = failure.code;
  progress.closes = closes_at(session_, failure.code);
  // Libraries connect again if they get no answer. A client that has only closed its sending side needs one.
  const bool is_silent = progress.closes && ((session_.ending && !session_.presence.has_gone()) || is_unknown);
  if (!is_silent) run.refuse(store_error(failure), state.out);
  co_return false;
}

// It asks for twice as much, so a command whose need grows is repeated only a few times.
Task<bool> Runner::wait_for_memory(Advance& state) {
  const auto [permit, lacking] = state.run->meter.shortage();
  state.progress.waited = true;
  const std::size_t bytes = std::max(lacking, std::min(2 * lacking, permit->guaranteed() / 2));
  const bool has_memory = co_await session_.requester.admit(
      *permit, {.bytes = bytes, .only_reads = !state.run->writes() && !state.run->blocking, .starts_over = true});
  if (has_memory) co_return true;
  co_return co_await pause_or_refuse(state);
}

// A small container may lack the memory only because other connections have it. The holder of the overdraft cannot wait for
// those, so the command holds nothing and tries again. A job that a pop has found fits again in any case.
bool Runner::may_fit_later(const Advance& state) const noexcept {
  const Run& run = *state.run;
  const auto [permit, bytes] = run.meter.shortage();
  if (run.meter.exceeded() != Exceeded::memory || bytes > permit->max() || !session_.outlet->stays_open()) return false;
  if (!run.blocking && !permit->can_never_fit()) return false;  // It has already waited in line.
  if (!state.first_memory_pause) return true;
  if (!run.blocking && run.writes()) return false;  // Each try would hold up all other writes.
  const admission::Gate& gate = session_.services.gate;
  const std::size_t own = run.shares->command.held() + run.shares->answers.held();
  const bool others_hold =
      gate.used(admission::MemoryUse::commands) + gate.used(admission::MemoryUse::answers) > own + negligible_bytes;
  return (run.blocking || others_hold) && MonotonicClock::now() < *state.first_memory_pause + memory_pauses_max;
}

// A scan may fit with a shorter page.
Task<bool> Runner::pause_or_refuse(Advance& state) {
  Run& run = *state.run;
  if (!run.meter.is_killed() && run.meter.scans.shrink(run.meter.exceeded() == Exceeded::memory)) {
    run.shares->command.release();
    if (state.unsent == 0) run.shares->answers.release();
    co_return true;
  }
  if (may_fit_later(state)) {
    state.progress.waited = true;
    state.first_memory_pause = state.first_memory_pause.value_or(MonotonicClock::now());
    run.shares->command.release();
    if (state.unsent == 0) run.shares->answers.release();
    co_await sleep_until(MonotonicClock::now() + memory_pause);
    if (session_.outlet->stays_open()) co_return true;
  }
  state.refuse_first_unit();
  co_return false;
}

// The client's cache may depend on other connections of its pool.
Task<bool> Runner::catch_up_and_finish(Advance& state) {
  co_await session_.services.feed.catch_up();
  finish(state);
  co_return false;
}

void Runner::finish(Advance& state) {
  Run& run = *state.run;
  state.keep_first(run.steps_done);
  if (run.ends_input) session_.presence.note_gone(false);
  state.progress.has_overdrawn = run.reserve.has_overdrawn;
  if (run.reserve.pop != ReserveClaim::Pop::none) note_last_pop(run.reserve.popped_bytes);
  if (run.newest != Tick()) written_bytes_ += run.argument_bytes;
  for (std::string& error : run.meter.answered_refusals) note_refusal(std::move(error));
  if (!run.ticket) take_answers(run, state.out);
}

void Runner::note_last_pop(std::size_t bytes) noexcept {
  if (bytes != last_pop_bytes_) *session_.services.jobs_out_bytes += bytes - std::exchange(last_pop_bytes_, bytes);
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
