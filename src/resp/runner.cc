#include "resp/runner.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "resp/store_calls.h"

namespace armazem::resp {
namespace {

using RunDone = Result<Transactor::Done>;

// A run with more keys waits in its client's line, as a batch of HTTP does.
constexpr std::size_t keys_without_line_max = 16;
// Beyond this, several commands do not ask for more room, but go one after the other.
constexpr std::size_t shared_room_max = std::size_t{4} << 20;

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

}  // namespace

Task<Runner::Progress> Runner::advance(std::shared_ptr<Run> run, std::string& out, std::size_t unsent) {
  const std::size_t bytes_max = session_.services.transactor.bytes_max();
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
  while (true) {
    const RunDone done = co_await execute(run, progress);
    if (!done) {
      run->refuse(store_error(done.error()), out);
      progress.failed = true;
      break;
    }
    const bool has_run = *done == Transactor::Done::yes;
    if (has_run && run->steps_done > 0) {
      out.append(run->answers);
      keep_first(run->steps_done);
      owes_time_ = owes_time_ || run->has_unwanted_values;
      take_choices(*run);
      log_denials_of_scripts(*run);
      break;
    }
    if (has_run && run->stop == Run::Stop::scripts_must_wait) {
      co_await sleep_until(ScriptTime(session_.shares.client()->scripts_paid_at).next_turn());
      progress.waited = true;
      continue;
    }
    // Nothing was done, for lack of room.
    const bool is_one_unit = run->end_of_unit(0) == run->steps.size();
    const bool needs_room = has_run || !run->writes();
    const std::size_t limit = has_run ? 2 * bytes_max : is_one_unit ? bytes_max : shared_room_max;
    if (needs_room && grow_room(limit, unsent)) continue;
    if (needs_room && room_ < limit && unsent > 0) {
      keep_first(0);
      progress.awaits_client = true;
      break;
    }
    if (!is_one_unit) {
      keep_first(has_run ? run->end_of_unit(0) : middle_unit(*run));
      continue;
    }
    run->refuse(needs_room && room_ < limit
                    ? "TRYAGAIN too many bytes of answers were not taken yet (--answer-bytes)"
                    : "ERR one command or transaction may read " + std::to_string(bytes_max) + " bytes of values",
                out);
    break;
  }
  co_return progress;
}

Task<RunDone> Runner::execute(const std::shared_ptr<Run>& run, Progress& progress) {
  const Services& services = session_.services;
  run->limits.value_bytes_max = services.value_bytes_max;
  run->limits.answer_bytes_max = room_;
  run->limits.script_time_max = services.script_time_max;
  run->client = tag_of(session_.shares.client().get());
  std::atomic<MonotonicTime>* const scripts_paid_at = &session_.shares.client()->scripts_paid_at;
  if (run->limits.scripts_paid_at.get() != scripts_paid_at)
    run->limits.scripts_paid_at = {session_.shares.client(), scripts_paid_at};
  if (run->keys.empty()) {
    run_on_snapshot(*run, {services.time.wall_ms(), {}});
    return Task<RunDone>(Transactor::Done::yes);
  }
  Task<RunDone> running = !run->writes() ? services.transactor.read(*run, room_, session_.deadline())
                          : run->keys.size() > keys_without_line_max
                              ? write_in_line(run)
                              : services.transactor.write(run, session_.deadline());
  progress.waited = progress.waited || !running.ready();
  return running;
}

Task<RunDone> Runner::write_in_line(std::shared_ptr<Run> run) {
  const Deadline deadline = session_.deadline();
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
