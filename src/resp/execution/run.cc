#include "resp/execution/run.h"

#include <algorithm>
#include <iterator>
#include <numeric>
#include <utility>

#include "core/text.h"
#include "resp/limits.h"

namespace armazem::resp {
namespace {

// A few milliseconds. After this much, others go first.
constexpr std::size_t turn_work = std::size_t{4} << 20;
constexpr std::chrono::milliseconds turn_time{4};
// A script that computes for less than this delays other writes no more than an ordinary command does, and the write
// step shares its time fairly among clients. A pause after it would only leave the step idle.
constexpr std::chrono::milliseconds light_script_time_max{1};
// With more bytes of arguments, values or answers, a unit can hold up the writes of others as a script can.
constexpr std::size_t costly_bytes = std::size_t{256} << 10;
constexpr std::chrono::nanoseconds byte_read_time{1};  // A fast disk reads a gigabyte in a second.
constexpr std::size_t answers_kept_bytes = std::size_t{16} << 10;
constexpr std::size_t steps_kept = 32;
// A large transaction gets this beyond --script-time, so a script meets its own limit first, which has the better error.
constexpr std::chrono::milliseconds large_unit_extra_time{200};
// The scripts of an ordinary EXEC may take this many times the time of one.
constexpr int short_scripts_in_exec = 10;

std::string too_much_error(std::string_view limit, std::string_view advice) {
  return "ERR the command reads or writes more bytes than one transaction may (" + std::string(limit) + "); " +
         std::string(advice);
}

bool is_write(const Step& step) noexcept {
  if (step.kind != Step::Kind::command) return false;
  return (step.key_count > 0 || step.script || step.command->has(flags::publishes)) && step.command->writes();
}

// An error that begins with ERR becomes the reason of an EXECABORT.
void discard_exec(Allowance& allowance) {
  if (!allowance.refusal.empty()) allowance.refusal.replace(0, 3, "EXECABORT Transaction discarded because");
}

}  // namespace

void Run::run(TransactionView& view) {
  answers.clear();
  lookups = {};
  steps_done = 0;
  stop = Stop::none;
  uses_large_collection = owes_time = false;
  is_in_write_step_ = writes();
  if (steps_begun == 0) light_script_time_ = {};
  for (std::size_t i = 0; is_in_write_step_ && i < std::min(steps.size(), steps_kept); ++i) steps[i].request.prefetch();
  perform_units(view);
  has_missed = has_missed || view.workspace().is_void();
  charge_untimed(view.take_unwanted_bytes());
}

// Two costs are only known afterwards: the work on pages, and the values that the embedded store reads although DEL or
// EXISTS needs none. Refusing the run would only repeat them. The connection's next write waits instead.
void Run::charge_untimed(std::size_t work) {
  if (work <= costly_bytes) return;
  owes_time = true;
  const MonotonicTime now = MonotonicClock::now();
  ScriptTime(*limits.scripts_paid_at).charge(now - static_cast<std::int64_t>(work) * byte_read_time, now, true);
}

void Run::perform_units(TransactionView& view) {
  const std::size_t work_max = is_large ? large_unit_work_max : std::max(unit_work_min, 8 * limits.value_bytes_max);
  const auto script_time =
      is_large ? limits.script_time_max : std::min(limits.script_time_max, script_limits::short_time_max);
  Allowance allowance{limits.value_bytes_max, limits.answer_bytes_max, work_max, script_time};
  if (is_large) {
    allowance.processor_end = processor_time() + limits.script_time_max + large_unit_extra_time;
    allowance.next_look = turn_work;
  }
  for (std::size_t first_key = 0; steps_done < steps.size() && allowance.work < turn_work;) {
    Step& step = steps[steps_done];
    is_timed_ = is_large || is_costly(view, steps_done, first_key);
    const bool is_new = steps_done >= steps_begun;
    if (is_new && light_script_time_ > turn_time) return;
    if (is_timed_ && is_new && MonotonicClock::now() < ScriptTime(*limits.scripts_paid_at).next_turn()) {
      stop = Stop::scripts_must_wait;
      return;
    }
    if (is_new) steps_begun = steps_done + 1;
    const std::size_t begin = answers.size();
    const std::size_t work_before = allowance.work;
    const Lookups lookups_before = lookups;
    if (step.kind == Step::Kind::exec) {
      step.has_succeeded = perform_exec(view, steps_done, first_key, allowance);
    } else {
      perform(view, step, first_key, allowance);
    }
    if (!is_timed_ && is_in_write_step_) charge_untimed(std::min(allowance.work - work_before, work_max));
    if (has_exceeded(view, allowance)) {
      step.has_succeeded = false;
      const std::optional<std::string> error = give_up_unit(view, allowance);
      answers.resize(begin);
      lookups = lookups_before;
      if (!error) return;
      Reply(answers, step.dialect).error(*error);
      allowance.work = turn_work;
    }
    only_looks() ? view.roll_back() : view.commit();
    first_key += keys_of(steps_done, end_of_unit(steps_done));
    steps_done = end_of_unit(steps_done);
  }
}

bool Run::has_exceeded(const TransactionView& view, const Allowance& allowance) const noexcept {
  return answers.size() > allowance.answer_bytes_max || allowance.lacks_room || allowance.work > allowance.work_max ||
         !allowance.refusal.empty() || view.writes_too_much() || view.workspace().obstacle() != Obstacle::none;
}

// A unit that is not the first begins the next run, which is all its own.
std::optional<std::string> Run::give_up_unit(TransactionView& view, const Allowance& allowance) {
  const Obstacle obstacle = view.workspace().obstacle();
  if (steps_done == 0 && obstacle == Obstacle::locked) return std::nullopt;  // That becomes the run's Ending.
  const bool has_too_many_bytes = obstacle == Obstacle::reads_too_much || view.writes_too_much();
  view.roll_back();
  if (steps_done > 0) return std::nullopt;
  if (obstacle == Obstacle::damaged) return "ERR a stored record fails its checks; nothing was changed";

  uses_large_collection = allowance.is_for_collection || view.workspace().has_used_pages();
  const bool lacks_room =
      allowance.refusal.empty() && (answers.size() > allowance.answer_bytes_max || allowance.lacks_room);
  if (lacks_room || (obstacle == Obstacle::reads_too_much && !is_in_write_step_)) {
    stop = Stop::needs_room;
    return std::nullopt;
  }
  const std::span<const Step> unit = std::span(steps).first(end_of_unit(0));
  const auto has_script = [](const Step& step) { return step.script != nullptr; };
  const bool could_be_large = uses_large_collection || std::ranges::any_of(unit, has_script);
  if (could_be_large && !is_large && (limits.may_be_large || std::ranges::none_of(unit, is_write))) {
    stop = Stop::needs_to_be_large;
    return std::nullopt;
  }
  if (!allowance.refusal.empty()) return allowance.refusal;
  const std::string limit = has_too_many_bytes ? std::to_string(view.bytes_max()) + " bytes"
                                               : std::to_string(allowance.work_max) + " bytes of work";
  const std::string_view advice =
      lists_keys() ? send_outside_multi : "work on smaller ranges, or use HSCAN, SSCAN or ZSCAN";
  if (is_large && !has_too_many_bytes) return too_much_error(limit + ", or --script-time", advice);
  return too_much_error(could_be_large && !is_large ? limit + " without the permission 'script'" : limit, advice);
}

std::string Run::perform(TransactionView& view, const Step& step, std::size_t first_key, Allowance& allowance) {
  if (step.kind == Step::Kind::answered) {
    answers.append(step.answer);
    return {};
  }
  boost::container::small_vector<std::size_t, 4> indexes(step.key_count);
  std::iota(indexes.begin(), indexes.end(), first_key);
  Reply reply(answers, step.dialect);
  Call call(step.request.arguments(), {indexes.data(), indexes.size()}, view, reply, allowance);
  call.database = step.database;
  call.script = step.script.get();
  if (step.script) step.script->forbidden.reset();  // A void pass may have made up a name.
  call.writes = step.command->writes();
  call.broker = limits.broker;
  call.notified = limits.notified;
  const MonotonicTime begun = is_timed_ ? MonotonicClock::now() : MonotonicTime();
  const std::chrono::nanoseconds script_time_before = allowance.script_time;
  const std::size_t work_before = allowance.work;
  call.blocking = blocking.get();
  if (blocking) blocking->outcome = {};
  step.command->on_view()(call);
  if (!call.writes && !step.script) {
    for (const std::size_t key : indexes) ++(view.get(key).live ? lookups.hits : lookups.misses);
  }
  if (only_looks()) {
    const auto is_written = [&view](std::size_t key) { return view.is_uncommitted(key); };
    blocking->outcome.needs_write_step = std::ranges::any_of(indexes, is_written);
  }
  allowance.work += std::exchange(view.workspace().work, 0);
  if (is_timed_) {
    const bool was_heavy = !allowance.refusal.empty() || allowance.work > turn_work;
    const std::chrono::nanoseconds script_time = allowance.script_time - script_time_before;
    const bool was_light = step.script && !was_heavy && script_time < light_script_time_max &&
                           allowance.work - work_before <= costly_bytes;
    // An EXEC, or a script that needs many passes, cannot stop when its turn ends, so its client pays for the rest.
    if (was_light && is_in_write_step_ && light_script_time_ <= turn_time) {
      light_script_time_ += MonotonicClock::now() - begun;
    } else {
      ScriptTime(*limits.scripts_paid_at).charge(begun, MonotonicClock::now(), was_heavy, script_time);
    }
  }
  return std::move(call.unexpected_error);
}

bool Run::perform_exec(TransactionView& view, std::size_t step, std::size_t first_key, Allowance& allowance) {
  const Step& exec = steps[step];
  Reply reply(answers, exec.dialect);
  for (const Watched& watched : exec.watched) {
    if (!watched.has_changed(view, first_key++)) continue;
    reply.null_array();
    return false;
  }
  reply.array(exec.members);
  std::optional<std::chrono::nanoseconds> scripts_end;
  for (const Step& member : std::span(steps).subspan(step + 1, exec.members)) {
    if (member.script) {
      perform_script_of_exec(view, member, first_key, allowance, scripts_end);
    } else {
      allowance.refusal = perform(view, member, first_key, allowance);
    }
    first_key += member.key_count;
    if (has_exceeded(view, allowance)) break;
  }
  discard_exec(allowance);
  return true;
}

// The scripts share their time, because nothing can come between them.
void Run::perform_script_of_exec(TransactionView& view, const Step& step, std::size_t first_key, Allowance& allowance,
                                 std::optional<std::chrono::nanoseconds>& end) {
  const std::chrono::milliseconds of_one = allowance.script_time_max;
  const std::chrono::milliseconds of_all = std::min(short_scripts_in_exec * of_one, limits.script_time_max);
  const std::chrono::nanoseconds now = processor_time();
  const bool is_first = !end;
  if (is_first) end = now + of_all;
  if (now < *end) {
    allowance.script_time_max = std::min(of_one, std::chrono::ceil<std::chrono::milliseconds>(*end - now));
    perform(view, step, first_key, allowance);
    allowance.script_time_max = of_one;
    if (is_first || allowance.refusal.empty() || processor_time() < *end) return;
  }
  allowance.refusal = "ERR the scripts of one transaction exceeded their limit of " + std::to_string(of_all.count()) +
                      " ms of processor time (--script-time)";
}

bool Run::is_costly(const TransactionView& view, std::size_t step, std::size_t first_key) const noexcept {
  std::size_t bytes = limits.answer_bytes_max;
  for (const Step& one : std::span(steps).subspan(step, 1 + steps[step].members)) {
    if (one.script) return true;
    if (!is_in_write_step_) continue;
    bytes += one.request.size_bytes();
    for (std::size_t i = 0; i < one.key_count; ++i) bytes += view.get(first_key++).bytes.size();
  }
  return bytes > costly_bytes && is_in_write_step_;
}

std::size_t Run::keys_of(std::size_t first_step, std::size_t end_step) const noexcept {
  std::size_t count = 0;
  for (std::size_t i = first_step; i < end_step; ++i) count += steps[i].key_count;
  return count;
}

bool Run::lists_keys() const noexcept {
  return std::ranges::any_of(std::span(steps).first(end_of_unit(0)),
                             [](const Step& step) { return step.script && !step.script->script; });
}

bool Run::writes() const noexcept { return !only_looks() && std::ranges::any_of(steps, is_write); }

std::shared_ptr<Run> Run::split_off(std::size_t step) {
  auto rest = std::make_shared<Run>();
  rest->limits = limits;
  const auto first_key = keys.begin() + static_cast<std::ptrdiff_t>(keys_of(0, step));
  rest->keys.assign(std::make_move_iterator(first_key), std::make_move_iterator(keys.end()));
  keys.erase(first_key, keys.end());
  const auto first_step = steps.begin() + static_cast<std::ptrdiff_t>(step);
  rest->steps.assign(std::make_move_iterator(first_step), std::make_move_iterator(steps.end()));
  steps.erase(first_step, steps.end());
  for (const Step& moved : rest->steps) rest->argument_bytes += moved.request.size_bytes();
  argument_bytes -= rest->argument_bytes;
  return rest;
}

void Run::refuse(std::string_view error, std::string& out) const {
  for (std::size_t i = 0; i < steps.size(); i = end_of_unit(i)) {
    if (steps[i].kind == Step::Kind::answered) {
      out.append(steps[i].answer);
    } else {
      Reply(out, steps[i].dialect).error(error);
    }
  }
}

void Run::clear() {
  keys.clear();
  steps.clear();
  blocking.reset();
  lookups = {};
  argument_bytes = 0;
  is_closed = is_large = false;
  if (answers.capacity() > answers_kept_bytes) free_buffer(answers);
  if (steps.capacity() > steps_kept) steps.shrink_to_fit();
  if (keys.capacity() > steps_kept) keys.shrink_to_fit();
}

}  // namespace armazem::resp
