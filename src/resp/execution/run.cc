#include "resp/execution/run.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <numeric>
#include <utility>

#include "core/text.h"

namespace armazem::resp {
namespace {

constexpr std::size_t answers_kept_bytes = std::size_t{4} << 10;
constexpr std::size_t steps_kept = 32;
// Cheap commands count no work, but an EXEC may have a million of them.
constexpr std::size_t members_between_checks = 256;

// GETs of one large value load it once, but each copies it. In a full container, the kernel must first free each page of
// these copies, so their time counts as well as their size.
class AnswerTurn {
 public:
  [[nodiscard]] bool is_over(std::size_t answer_bytes) noexcept {
    if (answer_bytes < timed_bytes_min) return false;
    const MonotonicTime now = MonotonicClock::now();
    end_ = std::min(end_, now + time_max);
    return answer_bytes > bytes_max || now > end_;
  }

 private:
  static constexpr std::size_t timed_bytes_min = std::size_t{256} << 10;
  static constexpr std::size_t bytes_max = std::size_t{4} << 20;
  static constexpr std::chrono::milliseconds time_max{20};

  MonotonicTime end_ = MonotonicTime::max();
};

bool is_write(const Step& step) noexcept {
  if (step.kind != Step::Kind::command) return false;
  return (step.key_count > 0 || step.script || step.command->has(flags::publishes)) && step.command->writes();
}

// Users' bytes come only after the first line that announces a string, so they cannot change the result.
bool has_string(std::string_view answer) noexcept {
  for (std::size_t line = 0; line < answer.size(); line = std::min(answer.find('\n', line), answer.size()) + 1) {
    if (answer[line] == '$' && !answer.substr(line).starts_with("$-1")) return true;
  }
  return false;
}

// It skips each string by its length, so users' bytes cannot change the result.
std::size_t longest_string_bytes(std::string_view answer) noexcept {
  std::size_t longest = 0;
  for (std::size_t line = 0; line < answer.size();) {
    const std::size_t end = std::min(answer.find('\n', line), answer.size());
    std::size_t bytes = 0;
    if (answer[line] == '$') std::from_chars(answer.data() + line + 1, answer.data() + end, bytes);
    longest = std::max(longest, bytes);
    line = end + 1 + bytes;
  }
  return longest;
}

// It is true if the unit only removes members, or if it removes something and answers with data.
bool may_lose_job(const UnitEffects& effects, std::string_view answer) noexcept {
  if (effects.removes_members && !effects.writes_more) return true;
  return (effects.removes_members || effects.deletes_keys) && has_string(answer);
}

}  // namespace

void Run::run(TransactionView& view) {
  answers.clear();
  lookups = {};
  refusals.clear();
  reserve = {reserve.sender, reserve.jobs_out_bytes};
  drains = true;
  steps_done = 0;
  ends_input = false;
  meter.begin_pass();
  if (key_log) key_log->begin_pass();
  const bool only_reads = !writes();
  const Dropped drops = only_reads ? Dropped::nothing : dropped();
  skip = follows && follows->has_failed() ? Skip::earlier_run_has_failed : Skip::none;
  if (drops == Dropped::writes) skip = Skip::client_has_gone;
  wants_overwrites = !overwrites.empty() && skip == Skip::none && notified == 0;
  if (skip != Skip::none || !overwrites.empty()) return;
  const std::size_t prefetched = only_reads ? 0 : std::min(steps.size(), steps_kept);
  for (std::size_t i = 0; i < prefetched; ++i) steps[i].request.prefetch();
  AnswerTurn answer_turn;
  for (std::size_t first_key = 0; steps_done < steps.size() && !ends_input; steps_done = end_of_unit(steps_done)) {
    // A long write gives the loop to another thread (io/strand.h), and its rest would be lost if its client has closed.
    const bool keeps_loop = only_reads && answer_turn.is_over(answers.size());
    if (steps_done >= steps_begun && (meter.is_turn_over() || keeps_loop)) return;
    steps_begun = std::max(steps_begun, steps_done + 1);
    Step& step = steps[steps_done];
    const std::size_t answers_before = answers.size();
    const Lookups lookups_before = lookups;
    const std::size_t refusals_before = refusals.size();
    effects_ = {};
    if (step.kind == Step::Kind::exec) {
      step.has_succeeded = perform_exec(view, steps_done, first_key);
    } else {
      perform(view, step, first_key);
    }
    meter.end_unit(view.workspace().is_void());
    if (!is_within_limits(view)) {
      step.has_succeeded = false;
      answers.resize(answers_before);
      lookups = lookups_before;
      if (steps_done > 0) refusals.resize(refusals_before);  // A later unit runs again, in the next run.
      // A lock that stops the first unit becomes the transaction's Ending.
      if (steps_done > 0 || view.workspace().obstacle() != Obstacle::locked) view.roll_back();
      return;
    }
    end_unit(view, step, answers_before, drops == Dropped::pops);
    first_key += keys_of(steps_done, end_of_unit(steps_done));
  }
}

void Run::note_overwritten() {
  Reply reply(answers, steps.front().dialect);
  for (std::size_t i = 0; i < overwrites.size(); ++i) reply.ok();
  steps_done = 1;
}

Dropped Run::dropped() const noexcept {
  if (meter.long_script_begun()) return Dropped::nothing;
  return std::max(dropped_for_deadline.load(), dropped_for_client ? dropped_for_client->load() : Dropped::nothing);
}

void Run::end_unit(TransactionView& view, Step& step, std::size_t answer_start, bool drops_pops) {
  if (only_looks()) return view.roll_back();
  if (drops_pops && may_lose_job(effects_, std::string_view(answers).substr(answer_start))) {
    ends_input = effects_.has_removed && !has_string(std::string_view(answers).substr(answer_start));
    step.has_succeeded = false;
    answers.resize(answer_start);
    Reply(answers, step.dialect).error("TRYAGAIN " + std::string(client_has_closed));
    return view.roll_back();
  }
  view.commit();
  drains = drains && !effects_.begins_by_adding.value_or(false);
  if (key_log) key_log->note_commit(view);
  const std::string_view answer = std::string_view(answers).substr(answer_start);
  // A capped list is trimmed beside a push, and hands out nothing.
  const bool reads_and_trims = effects_.has_trimmed && !effects_.writes_more && has_string(answer);
  if (effects_.has_popped || reads_and_trims) note_pop(answer);
}

void Run::note_pop(std::string_view answer) noexcept {
  using Pop = ReserveClaim::Pop;
  reserve.pop = blocking ? Pop::blocking : Pop::single;
  if (has_several_units()) reserve.pop = Pop::in_pipeline;
  reserve.popped_bytes += answer.size();
  reserve.largest_job_bytes = std::max(reserve.largest_job_bytes, longest_string_bytes(answer));
}

bool Run::is_within_limits(TransactionView& view) {
  meter.hold_answer(answers.size());
  return may_commit(view, meter);
}

std::string Run::perform(TransactionView& view, const Step& step, std::size_t first_key) {
  if (step.kind == Step::Kind::answered) {
    answers.append(step.answer);
    return {};
  }
  boost::container::small_vector<std::size_t, 4> indexes(step.key_count);
  std::iota(indexes.begin(), indexes.end(), first_key);
  Reply reply(answers, step.dialect);
  Call call(step.request.arguments(), {indexes.data(), indexes.size()}, view, reply, meter);
  call.database = step.database;
  call.script = step.script.get();
  if (step.script) step.script->forget_pass();
  call.broker = broker;
  call.notified = notified;
  call.blocking = blocking.get();
  if (blocking) blocking->outcome = {};
  call.refusals = &refusals;
  call.key_log = key_log.get();
  call.effects = &effects_;
  if (key_log) key_log->begin_step(step.tracks_reads);
  const std::size_t answer_start = answers.size();
  call.execute(*step.command, step.command->on_view());
  if (key_log && !step.script) key_log->note(call);
  // The error of a script is its own, or that of a command whose refusal it has kept already.
  if (!step.command->runs_script())
    keep_refusal(std::string_view(answers).substr(answer_start), call.arguments, refusals);
  if (!call.writes && !step.script) {
    for (const std::size_t key : indexes) ++(view.get(key).live ? lookups.hits : lookups.misses);
  }
  if (only_looks()) blocking->outcome.needs_write_step = view.has_uncommitted_keys();
  return std::move(call.unexpected_error);
}

bool Run::perform_exec(TransactionView& view, std::size_t step, std::size_t first_key) {
  const Step& exec = steps[step];
  Reply reply(answers, exec.dialect);
  for (const Watched& watched : exec.watched) {
    if (!watched.has_changed(view, first_key++)) continue;
    reply.null_array();
    return false;
  }
  reply.array(exec.members);
  for (std::size_t i = 1; i <= exec.members && is_within_limits(view) && meter.spend(0); ++i) {
    if (i % members_between_checks == 0) meter.check_time();
    const Step& member = steps[step + i];
    if (std::string error = perform(view, member, first_key); !error.empty()) meter.refuse(std::move(error));
    first_key += member.key_count;
  }
  return true;
}

std::size_t Run::keys_of(std::size_t first_step, std::size_t end_step) const noexcept {
  std::size_t count = 0;
  for (std::size_t i = first_step; i < end_step; ++i) count += steps[i].key_count;
  return count;
}

bool Run::writes() const noexcept {
  return !overwrites.empty() || (!only_looks() && std::ranges::any_of(steps, is_write));
}

bool Run::has_several_units() const noexcept {
  int units = 0;
  for (std::size_t i = 0; i < steps.size() && units < 2; i = end_of_unit(i)) {
    if (steps[i].kind != Step::Kind::answered) ++units;
  }
  return units > 1;
}

// Redis asks scripts to name their keys, too. A flush in MULTI runs as a script without any.
bool Run::names_its_keys() const noexcept {
  return std::ranges::none_of(steps,
                              [](const Step& step) { return step.script && step.key_count == 0 && is_write(step); });
}

std::shared_ptr<Run> Run::split_off(std::size_t step) {
  auto rest = std::make_shared<Run>();
  const auto first_key = keys.begin() + static_cast<std::ptrdiff_t>(keys_of(0, step));
  rest->keys.assign(std::make_move_iterator(first_key), std::make_move_iterator(keys.end()));
  keys.erase(first_key, keys.end());
  const auto first_step = steps.begin() + static_cast<std::ptrdiff_t>(step);
  rest->steps.assign(std::make_move_iterator(first_step), std::make_move_iterator(steps.end()));
  steps.erase(first_step, steps.end());
  for (const Step& moved : rest->steps) rest->argument_bytes += moved.request.size_bytes();
  argument_bytes -= rest->argument_bytes;
  rest->is_divided = is_divided;
  return rest;
}

void Run::refuse(std::string_view error, std::string& out) const {
  for (std::size_t i = 0; i < steps.size(); i = end_of_unit(i)) {
    if (steps[i].kind == Step::Kind::answered) {
      out.append(steps[i].answer);
    } else {
      for (std::size_t count = commands_per_step(); count > 0; --count) Reply(out, steps[i].dialect).error(error);
    }
  }
}

void Run::clear() {
  keys.clear();
  steps.clear();
  overwrites.clear();
  if (overwritten_text.capacity() > answers_kept_bytes) free_buffer(overwritten_text);
  if (overwrites.capacity() > steps_kept) overwrites.shrink_to_fit();
  blocking.reset();
  key_log.reset();
  ticket.reset();
  follows.reset();
  lookups = {};
  refusals = std::vector<RefusedCommand>();
  argument_bytes = 0;
  meter.scans = {};
  is_closed = is_divided = is_large = goes_last = is_pipelined = is_sent_ahead = false;
  if (answers.capacity() > answers_kept_bytes) free_buffer(answers);
  if (steps.capacity() > steps_kept) steps.shrink_to_fit();
  if (keys.capacity() > steps_kept) keys.shrink_to_fit();
}

}  // namespace armazem::resp
