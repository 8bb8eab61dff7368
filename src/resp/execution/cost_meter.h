// Counts the time and the memory of one attempt at a run, and decides when a command must stop (docs/design/memory.md).
//
// An ordinary attempt may be on an I/O loop, so its limits are small. A command that exceeds them runs again as a large
// transaction, which has the memory budget and --script-time. A command that is stopped may end anywhere, because its
// writes and its answer are dropped.
//
// Work is an estimate of time, in nanoseconds. It tells when to read the clock, and what is too long to begin.
//
// Thread rule: one thread at a time, except `interrupt` and `kill_script`.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/limits.h"
#include "core/memory_meter.h"
#include "core/time.h"
#include "resp/execution/scan_bound.h"
#include "resp/limits.h"

namespace armazem::admission {
class Permit;
}

namespace armazem::resp {

// Returns what this thread has used, within a millisecond. A process that is throttled does not exceed limits of this.
[[nodiscard]] std::chrono::nanoseconds processor_time() noexcept;

enum class Exceeded : std::uint8_t {
  nothing,
  ordinary_limit,  // A large transaction has more.
  memory,  // See CostMeter::shortage.
  final_limit,
};

struct CostLimits {
  bool is_large = false;
  bool may_take_long = true;  // Otherwise a large transaction, too, gets only a little work.
  std::size_t value_bytes_max = limits::value_bytes_default;
  TimeLimits time = {};
  // They must outlive the attempt. Without them, memory is free.
  admission::Permit* command_permit = nullptr;
  admission::Permit* answer_permit = nullptr;
  std::size_t unsent_bytes = 0;  // Earlier answers have this much of their permit.
  bool may_overdraw = true;
  std::chrono::nanoseconds (*clock)() noexcept = processor_time;
};

class CostMeter final : public MemoryMeter {
 public:
  enum class Memory : std::uint8_t { data, members, answer, script, answer_to_script };
  struct Shortage {
    admission::Permit* permit = nullptr;
    std::size_t bytes = 0;
  };

  // `loaded_bytes` is what the store may take before the run begins. Returns false if there is no memory for that.
  bool begin_attempt(const CostLimits& limits, std::size_t loaded_bytes = 0) noexcept;
  void begin_pass() noexcept;
  // Call it before a command, or a whole EXEC, is committed or rolled back.
  void end_unit(bool is_void) noexcept;
  // Returns true when the rest of the pipeline should let other clients go first.
  [[nodiscard]] bool is_turn_over() const noexcept;

  // ---- Those that return false have stopped the command.

  [[nodiscard]] bool goes_on() const noexcept { return exceeded_ == Exceeded::nothing; }
  void add_work(std::size_t work) noexcept { work_ += work; }
  [[nodiscard]] bool spend(std::size_t work) noexcept {
    work_ += work;
    return work_ < next_check_ ? goes_on() : check_time();
  }
  bool check_time() noexcept;
  // These two ask before work that cannot be interrupted: on many members, or on one string or table of a script.
  [[nodiscard]] bool affords(std::uint64_t members, std::size_t work_of_each) noexcept;
  [[nodiscard]] bool affords_block(double bytes) noexcept;
  // `bytes` is the total for that purpose.
  bool hold(Memory purpose, std::size_t bytes) noexcept {
    memory_ += bytes - std::exchange(memory_of_[static_cast<std::size_t>(purpose)], bytes);
    return memory_ <= memory_granted_ || claim_memory();
  }
  [[nodiscard]] bool hold_data(std::size_t bytes, std::size_t commit_bytes) noexcept override {
    commit_bytes_ = commit_bytes;
    return hold(Memory::data, bytes);
  }
  [[nodiscard]] bool hold_data(std::size_t bytes) noexcept { return hold_data(bytes, 0); }
  // An answer's buffer doubles when it grows. During a script's command, this is the answer to the script.
  bool hold_answer(std::size_t bytes) noexcept {
    if (phase_ == Phase::command_of_script) return hold(Memory::answer_to_script, 2 * bytes);
    return bytes <= answer_granted_ || claim_answer(bytes);
  }
  ScanBound scans;

  // ---- scripts

  enum class Phase : std::uint8_t { command, script, command_of_script };
  void begin_script() noexcept;
  void enter(Phase phase) noexcept;
  void end_script() noexcept;
  // Returns how many bytes a script may go through between two calls of `check_time`.
  [[nodiscard]] std::size_t unchecked_bytes_max() const noexcept;
  // Returns true if a script was running. Its writes will be dropped.
  bool kill_script() noexcept;
  void interrupt() noexcept { state_ = State::killed; }
  [[nodiscard]] bool is_killed() const noexcept { return state_ == State::killed; }

  // ---- refusals

  // Stops the command for good. `error` holds no key, because it is logged. `explain` adds what only the client sees.
  void refuse(std::string error) noexcept;
  void explain(std::string detail) noexcept { detail_ = std::move(detail); }
  // The store has limits of its own. In a large transaction, this one is final.
  void exceed(std::string_view limit) noexcept;
  // These are the errors of limits that commands have answered with.
  std::vector<std::string> answered_refusals;

  [[nodiscard]] Exceeded exceeded() const noexcept { return exceeded_; }
  [[nodiscard]] Shortage shortage() const noexcept { return shortage_; }
  [[nodiscard]] const std::string& error() const noexcept { return error_; }
  [[nodiscard]] const std::string& detail() const noexcept { return detail_; }
  [[nodiscard]] std::size_t value_bytes_max() const noexcept { return limits_.value_bytes_max; }
  // These count all passes of the attempt.
  [[nodiscard]] std::chrono::nanoseconds script_time() const noexcept { return script_time_; }
  [[nodiscard]] std::optional<MonotonicTime> long_script_begun() const noexcept { return long_script_begun_; }

 private:
  enum class State : std::uint8_t { no_script, runs_script, killed };

  bool claim_memory() noexcept;
  bool claim_answer(std::size_t bytes) noexcept;
  bool claim(admission::Permit* permit, std::size_t bytes) noexcept;
  bool check_work(std::size_t more) noexcept;
  [[nodiscard]] std::size_t short_work_max() const noexcept;
  [[nodiscard]] std::string error_of(std::string_view limit) const;

  CostLimits limits_;
  Exceeded exceeded_ = Exceeded::nothing;
  Phase phase_ = Phase::command;
  std::atomic<State> state_{State::no_script};
  Shortage shortage_;
  std::string error_;
  std::string detail_;

  std::size_t work_ = 0;
  std::size_t next_check_ = 0;
  // The clock is read only when it matters, so each of these is set by the first check that needs it.
  std::optional<std::chrono::nanoseconds> unit_begun_;
  std::optional<std::chrono::nanoseconds> phase_begun_;
  std::optional<std::chrono::nanoseconds> first_script_begun_;  // The scripts of an EXEC share their time.
  std::chrono::nanoseconds script_begun_{0};
  std::chrono::nanoseconds script_time_{0};
  std::optional<MonotonicTime> long_script_begun_;

  std::array<std::size_t, 5> memory_of_{};
  std::size_t memory_ = 0;
  std::size_t commit_bytes_ = 0;
  std::size_t memory_granted_ = 0;
  std::size_t answer_granted_ = 0;
};

}  // namespace armazem::resp
