#include "resp/execution/runner.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "resp/limits.h"
#include "resp/pubsub/broker.h"
#include "resp/store_calls.h"

namespace armazem::resp {
namespace {

using RunDone = Result<Transactor::Done>;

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

bool is_publication(const Step& step) noexcept {
  return step.command != nullptr && step.command->has(flags::publishes);
}

}  // namespace

Task<Runner::Progress> Runner::advance(std::shared_ptr<Run> run, std::string& out, std::size_t unsent) {
  if (room_ > uncounted_room && !session_.shares.hold_answer(unsent + room_)) forget_room();
  Progress progress;
  const auto keep_first = [&](std::size_t steps) {
    if (steps < run->steps.size()) progress.rest = joined(run->split_off(steps), progress.rest);
  };
  if (owes_time_ && run->writes()) {
    owes_time_ = false;
    const MonotonicTime turn = ScriptTime(session_.shares.client()->scripts_paid_at).next_turn();
    progress.waited = MonotonicClock::now() < turn;
    if (progress.waited) co_await sleep_until(turn);
  }
  if (session_.services.broker->is_behind() && std::ranges::any_of(run->steps, is_publication)) {
    co_await session_.services.broker->pause_publisher();
    progress.waited = true;
  }
  while (true) {
    const RunDone done = co_await execute(run, progress);
    if (!done) {
      run->refuse(store_error(done.error()), out);
      progress.failed = true;
      progress.failure = done.error().code;
      break;
    }
    const bool has_run = *done == Transactor::Done::yes;
    if (has_run && run->steps_done > 0) {
      out.append(run->answers);
      keep_first(run->steps_done);
      owes_time_ = owes_time_ || run->owes_time;
      take_choices(*run);
      log_denials_of_scripts(*run);
      break;
    }
    if (has_run && run->stop == Run::Stop::scripts_must_wait) {
      co_await sleep_until(ScriptTime(session_.shares.client()->scripts_paid_at).next_turn());
      progress.waited = true;
      continue;
    }
    const bool is_one_unit = run->end_of_unit(0) == run->steps.size();
    const bool took_too_many_passes = !has_run && run->has_missed && run->writes();
    const bool may_grow = is_one_unit && !run->is_large && run->limits.may_be_large;
    if (has_run ? run->stop == Run::Stop::needs_to_be_large : took_too_many_passes && may_grow) {
      keep_first(run->end_of_unit(0));
      run->is_large = true;
      continue;
    }
    // Nothing was done, for lack of room.
    const bool needs_room = has_run || !run->writes();
    const std::size_t limit = room_limit(*run, has_run);
    if (needs_room && grow_room(limit, unsent)) {
      // Such a read takes too long for an I/O loop.
      if (!has_run || !run->uses_large_collection || run->writes() || room_ <= shared_room_max) continue;
      keep_first(run->end_of_unit(0));
      run->is_large = true;
      continue;
    }
    if (needs_room && room_ < limit && unsent > 0) {
      keep_first(0);
      progress.awaits_client = true;
      break;
    }
    if (!is_one_unit) {
      keep_first(has_run ? run->end_of_unit(0) : middle_unit(*run));
      continue;
    }
    run->refuse(room_error(*run, has_run, needs_room && room_ < limit), out);
    break;
  }
  if (run->is_large) forget_room();  // Otherwise the next large read would begin on the I/O loop.
  co_return progress;
}

// A large collection may have as much room as the client's share allows.
std::size_t Runner::room_limit(const Run& run, bool has_run) const noexcept {
  const std::size_t bytes_max = session_.services.transactor.bytes_max();
  if (!has_run) return run.end_of_unit(0) == run.steps.size() ? bytes_max : shared_room_max;
  if (!run.uses_large_collection) return 2 * bytes_max;
  const std::size_t share = session_.services.budgets.answers.client_max();
  return std::min({std::max(2 * room_, shared_room_max), share, limits::large_transaction_bytes_max});
}

std::string Runner::room_error(const Run& run, bool has_run, bool could_have_more) const {
  const std::size_t bytes_max = session_.services.transactor.bytes_max();
  if (could_have_more) return "TRYAGAIN too many bytes of answers were not taken yet (--answer-bytes)";
  if (run.lists_keys()) {
    return "ERR the database has too many keys for one transaction; " + std::string(send_outside_multi);
  }
  if (has_run && run.uses_large_collection) {
    return "ERR the answer or the pages of this command have more than " + std::to_string(room_) +
           " bytes (--answer-bytes); read smaller ranges, or use HSCAN, SSCAN or ZSCAN";
  }
  if (!has_run && run.has_missed && run.writes()) {
    return "ERR the command needs too many round trips to the database for --store-timeout; pass its keys in KEYS, or "
           "work on smaller ranges";
  }
  return "ERR one command or transaction may read " + std::to_string(bytes_max) + " bytes of values";
}

Task<RunDone> Runner::execute(const std::shared_ptr<Run>& run, Progress& progress) {
  const Services& services = session_.services;
  run->limits.value_bytes_max = services.value_bytes_max;
  run->limits.answer_bytes_max = room_;
  run->limits.script_time_max = services.script_time_max;
  run->limits.broker = services.broker;
  run->limits.notified = services.broker->notifications().notified();
  run->client = tag_of(session_.shares.client().get());
  std::atomic<MonotonicTime>* const scripts_paid_at = &session_.shares.client()->scripts_paid_at;
  if (run->limits.scripts_paid_at.get() != scripts_paid_at)
    run->limits.scripts_paid_at = {session_.shares.client(), scripts_paid_at};
  const ApiKey* const api_key = session_.identity.api_key();
  run->limits.may_be_large = api_key == nullptr || api_key->allows_somewhere(Right::script);
  run->steps_begun = 0;
  run->has_missed = false;
  Task<RunDone> running = !run->writes() ? services.transactor.read(*run, room_, deadline_of(*run))
                          : run->keys.size() > keys_without_line_max
                              ? write_in_line(run)
                              : services.transactor.write(run, deadline_of(*run));
  progress.waited = progress.waited || !running.ready();
  return running;
}

// On SQL, a large transaction runs several times.
Deadline Runner::deadline_of(const Run& run) const noexcept {
  if (!run.is_large) return session_.deadline();
  return Deadline::after(MonotonicClock::now(), session_.services.transactor.store_timeout());
}

Task<RunDone> Runner::write_in_line(std::shared_ptr<Run> run) {
  const Deadline deadline = deadline_of(*run);
  Line::Places places(session_.shares.client()->batch_writes, std::min(run->keys.size(), limits::batch_operations_max));
  co_await places.free();
  co_return co_await session_.services.transactor.write(std::move(run), deadline);
}

void Runner::take_choices(Run& run) {
  for (Step& step : run.steps) {
    if (step.choices && step.has_succeeded) session_.choose(std::move(*step.choices));
  }
}

void Runner::log_denials_of_scripts(const Run& run) {
  if (session_.identity.api_key() == nullptr) return;
  for (const Step& step : run.steps) {
    if (!step.script) continue;
    const std::optional<ScriptContext::Forbidden>& forbidden = step.script->forbidden;
    if (forbidden) std::ignore = session_.identity.may(forbidden->wanted, forbidden->name, step.command->name);
  }
}

bool Runner::grow_room(std::size_t limit, std::size_t unsent) {
  constexpr std::size_t factor = 4;
  const std::size_t more = std::min(factor * room_, limit);
  if (more <= room_ || !session_.shares.hold_answer(unsent + more)) return false;
  room_ = more;
  return true;
}

}  // namespace armazem::resp
