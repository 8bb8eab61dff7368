#include "resp/execution/cost_meter.h"

#include <algorithm>

#include "admission/permit.h"
#include "io/cpu_time.h"

namespace armazem::resp {
namespace {

// Other clients of an I/O loop hardly notice this much.
namespace ordinary {
constexpr std::chrono::milliseconds time_max{10};
constexpr std::size_t work_max = std::size_t{16} << 20;
constexpr std::size_t memory_max = std::size_t{32} << 20;
constexpr std::size_t block_bytes_max = std::size_t{4} << 20;
}  // namespace ordinary

constexpr std::size_t turn_work = std::size_t{4} << 20;
constexpr std::chrono::milliseconds turn_time{4};
constexpr std::size_t work_between_checks = std::size_t{1} << 20;
// A command may do this much, or eight times --value-max, whatever the permissions and --script-time are.
constexpr std::size_t short_work_min = std::size_t{64} << 20;
// Work is only an estimate, so a large transaction may begin this much even with a short --script-time.
constexpr std::size_t long_work_min = std::size_t{2} << 30;
// Commands get this beyond --script-time, so a script meets its own limit first.
constexpr std::chrono::milliseconds command_extra_time{200};
// Lua's slowest instructions, such as comparing strings of NUL bytes, go through this much.
constexpr std::size_t lua_bytes_per_ms = 100'000;
constexpr std::size_t lua_header_bytes = 64;

// Only as many commands run as there are threads, so this much of each is not counted.
constexpr std::size_t uncounted_command_bytes = std::size_t{4} << 20;
constexpr std::size_t claimed_step_bytes = std::size_t{64} << 10;
// A command that gathers or sorts members keeps about this much for each.
constexpr std::size_t gathered_member_bytes = 96;

std::string time_limit_text(std::chrono::milliseconds time) {
  return std::to_string(time.count()) + " ms of processor time (--script-time)";
}

std::size_t lua_bytes_in(std::chrono::milliseconds time) noexcept {
  return static_cast<std::size_t>(time.count()) * lua_bytes_per_ms;
}

}  // namespace

// Asking the system costs more than a short script. So for a millisecond, the thread is taken to have been running.
std::chrono::nanoseconds processor_time() noexcept {
  thread_local MonotonicTime asked_at = MonotonicTime::min();
  thread_local std::chrono::nanoseconds used{0};
  thread_local std::chrono::nanoseconds last{0};
  const MonotonicTime now = MonotonicClock::now();
  if (now >= asked_at + std::chrono::milliseconds(1)) {
    used = io::thread_cpu_time();
    asked_at = now;
  }
  // If it was not running, the next answer of the system is below that estimate.
  last = std::max(last, used + (now - asked_at));
  return last;
}

bool CostMeter::begin_attempt(const CostLimits& limits, std::size_t loaded_bytes) noexcept {
  limits_ = limits;
  state_.store(State::no_script, std::memory_order_relaxed);
  script_time_ = {};
  long_script_begun_.reset();
  memory_of_ = {};
  commit_bytes_ = 0;
  memory_ = loaded_bytes;
  memory_granted_ = std::max(loaded_bytes, uncounted_command_bytes);
  answer_granted_ = uncounted_answer_bytes;
  begin_pass();
  return loaded_bytes <= uncounted_answer_bytes || claim(limits_.command_permit, loaded_bytes);
}

void CostMeter::begin_pass() noexcept {
  exceeded_ = Exceeded::nothing;
  detail_.clear();
  answered_refusals.clear();
  scans.begin_pass();
  work_ = 0;
  next_check_ = work_between_checks;
}

// After a void pass the script runs again, so it can still be killed.
void CostMeter::end_unit(bool is_void) noexcept {
  State running = State::runs_script;
  const bool ends_script = limits_.is_large && first_script_begun_ && !is_void;
  if (ends_script && !state_.compare_exchange_strong(running, State::no_script)) check_time();
  unit_begun_ = first_script_begun_ = std::nullopt;
}

bool CostMeter::is_turn_over() const noexcept { return work_ >= turn_work || script_time_ >= turn_time; }

// ---- time

bool CostMeter::check_time() noexcept {
  next_check_ = work_ + work_between_checks;
  if (state_ == State::killed) refuse("ERR Script killed by user with SCRIPT KILL; its writes were dropped");
  const std::chrono::nanoseconds now = limits_.clock();
  const auto since = [now](std::optional<std::chrono::nanoseconds>& begun) {
    return now - *(begun = begun.value_or(now));
  };
  const TimeLimits& time = limits_.time;
  if (!limits_.is_large) {
    if (since(unit_begun_) > ordinary::time_max) exceed({});
  } else if (phase_ == Phase::command) {
    const bool is_late = since(unit_begun_) > time.total + command_extra_time;
    if (is_late && work_ > short_work_max()) exceed(time_limit_text(time.total));
  } else if (since(first_script_begun_) > time.total) {
    exceed(time_limit_text(time.total));
  } else if (phase_ == Phase::script && since(phase_begun_) > time.without_command) {
    exceed(std::to_string(time.without_command.count()) +
           " ms of processor time without a command (--script-time-between-commands)");
  }
  return check_work(0);
}

bool CostMeter::check_work(std::size_t more) noexcept {
  if (!limits_.is_large) {
    if (work_ + more > ordinary::work_max) exceed({});
  } else if (!limits_.may_take_long && work_ + more > short_work_max()) {
    exceed(std::to_string(short_work_max()) + " bytes of work without the permission 'script'");
  } else if (more > long_work_min && std::chrono::nanoseconds(more) > limits_.time.total) {
    exceed(time_limit_text(limits_.time.total));
  }
  return goes_on();
}

std::size_t CostMeter::short_work_max() const noexcept { return std::max(short_work_min, 8 * limits_.value_bytes_max); }

bool CostMeter::affords(std::uint64_t members, std::size_t work_of_each) noexcept {
  members = std::min(members, std::uint64_t{1} << 40);  // The products below must not overflow.
  const std::size_t held = memory_of_[static_cast<std::size_t>(Memory::members)];
  return check_work(members * work_of_each) && hold(Memory::members, std::max(held, members * gathered_member_bytes));
}

bool CostMeter::affords_block(double bytes) noexcept {
  if (bytes <= static_cast<double>(ordinary::block_bytes_max)) return goes_on();
  const std::size_t most =
      std::max({ordinary::block_bytes_max, limits_.value_bytes_max, lua_bytes_in(limits_.time.total)});
  if (!limits_.is_large || bytes > static_cast<double>(most + lua_header_bytes)) {
    exceed(std::to_string(most) + " bytes for one string or table (--script-time)");
  }
  return goes_on();
}

// ---- memory

bool CostMeter::claim_memory() noexcept {
  if (!limits_.is_large && memory_ > ordinary::memory_max) {
    exceed({});
    return false;
  }
  if (!claim(limits_.command_permit, memory_ + claimed_step_bytes)) return false;
  memory_granted_ = memory_ + claimed_step_bytes;
  return true;
}

bool CostMeter::claim_answer(std::size_t bytes) noexcept {
  const std::size_t granted = bytes + claimed_step_bytes;
  if (!hold(Memory::answer, 2 * granted) || !claim(limits_.answer_permit, limits_.unsent_bytes + granted)) return false;
  answer_granted_ = granted;
  return true;
}

bool CostMeter::claim(admission::Permit* permit, std::size_t bytes) noexcept {
  if (exceeded_ == Exceeded::memory) return false;  // The permit must keep the reason of the first failure.
  if (permit == nullptr) return true;
  if (permit == limits_.command_permit) permit->expect_commit(commit_bytes_);
  // An answer is copied when its buffer doubles.
  const auto copy_of = [this](Memory answer) { return memory_of_[static_cast<std::size_t>(answer)] / 2; };
  const std::size_t unallocated = commit_bytes_ + copy_of(Memory::answer) + copy_of(Memory::answer_to_script);
  const auto source = limits_.may_overdraw ? admission::Source::pool_or_overdraft : admission::Source::pool;
  if (permit->grow({.bytes = bytes, .source = source, .unallocated_bytes = unallocated})) return true;
  if (!goes_on()) return false;
  exceeded_ = Exceeded::memory;
  shortage_ = {permit, bytes};
  const bool is_for_answer =
      permit == limits_.answer_permit || memory_of_[static_cast<std::size_t>(Memory::answer)] > bytes / 3;
  if (is_for_answer && permit->can_never_fit()) detail_ = ". Read smaller ranges, or use HSCAN, SSCAN or ZSCAN";
  const NoRoom refusal = permit->refusal();
  // A limit below the maximum is what the command's other permit has left over.
  const admission::Permit* const other =
      permit == limits_.answer_permit ? limits_.command_permit : limits_.answer_permit;
  const std::size_t beside = other != nullptr && refusal.limit < permit->max() ? other->held() : 0;
  error_ = permit->can_never_fit()
               ? error_of(std::to_string(refusal.limit + beside) + " bytes of memory (" +
                          std::string(permit->setting()) + "): it needs at least " + std::to_string(bytes + beside))
               : "TRYAGAIN " + refusal.detail;
  return false;
}

// ---- scripts

void CostMeter::begin_script() noexcept {
  enter(Phase::script);
  script_begun_ = limits_.clock();
  unit_begun_ = unit_begun_.value_or(script_begun_);
  first_script_begun_ = first_script_begun_.value_or(script_begun_);
  if (!limits_.is_large) return;
  State none = State::no_script;
  state_.compare_exchange_strong(none, State::runs_script);
  if (!long_script_begun_) long_script_begun_ = MonotonicClock::now();
}

void CostMeter::enter(Phase phase) noexcept {
  phase_ = phase;
  phase_begun_.reset();
  hold(Memory::answer_to_script, 0);
}

void CostMeter::end_script() noexcept {
  script_time_ += limits_.clock() - script_begun_;
  hold(Memory::script, 0);
  enter(Phase::command);
}

std::size_t CostMeter::unchecked_bytes_max() const noexcept {
  return std::max(2 * ordinary::block_bytes_max, limits_.is_large ? lua_bytes_in(limits_.time.without_command) : 0);
}

bool CostMeter::kill_script() noexcept {
  State running = State::runs_script;
  return state_.compare_exchange_strong(running, State::killed);
}

// ---- refusals

void CostMeter::refuse(std::string error) noexcept {
  if (!goes_on()) return;
  exceeded_ = Exceeded::final_limit;
  error_ = std::move(error);
}

void CostMeter::exceed(std::string_view limit) noexcept {
  if (limits_.is_large) return refuse(error_of(limit));
  if (goes_on()) exceeded_ = Exceeded::ordinary_limit;
}

std::string CostMeter::error_of(std::string_view limit) const {
  if (phase_ == Phase::command)
    return "ERR the command exceeded its limit of " + std::string(limit) + "; nothing was changed";
  return "ERR the script exceeded its limit of " + std::string(limit) + "; its writes were dropped";
}

}  // namespace armazem::resp
