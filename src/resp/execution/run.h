// The commands that a client has sent together, as one transaction. So a pipeline shares one sync, keeps its order and
// reads its own writes. As in Redis, a command that fails does not undo the others.
//
// A run may stop early, when it has used up what one client may take at a time. The rest is the next run.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/transaction.h"
#include "resp/commands/blocking.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/scripts/script.h"
#include "resp/session/choices.h"
#include "resp/session/multi.h"

namespace armazem::resp {

inline constexpr std::string_view send_outside_multi = "send KEYS, SCAN, DBSIZE and FLUSHDB outside MULTI";

struct Step {
  enum class Kind : std::uint8_t {
    answered,  // it needs nothing of the store
    command,
    exec,  // the next `members` steps are its commands; its keys are those of `watched`
  };
  Kind kind = Kind::answered;
  const Command* command = nullptr;  // null: unknown
  Dialect dialect = Dialect::resp2;
  int database = 0;
  std::size_t key_count = 0;  // they follow those of the step before it
  std::size_t members = 0;
  Request request = {};
  std::string answer = {};
  std::unique_ptr<ScriptContext> script = {};
  std::vector<Watched> watched = {};
  std::unique_ptr<ConnectionChoices> choices = {};  // Of an EXEC: the connection gets them if it succeeds.
  bool has_succeeded = false;  // Of an EXEC, after `Run::run`.
  bool is_counted = true;  // in the metrics. A queued command counts when it runs
};

class Run final : public Transaction {
 public:
  struct Limits {
    std::size_t value_bytes_max = 0;
    std::size_t answer_bytes_max = 0;
    std::chrono::milliseconds script_time_max = script_limits::time_default;
    bool may_be_large = false;
    std::shared_ptr<std::atomic<MonotonicTime>> scripts_paid_at;  // see ScriptTime
    const Broker* broker = nullptr;
    EventClasses notified = 0;
  };
  Limits limits;
  std::vector<Step> steps;
  std::shared_ptr<Blocking> blocking;  // It is set if the only step is a try of a command that may wait.
  // It takes no more commands: they depend on whether its last EXEC succeeds, or it has enough scripts.
  bool is_closed = false;
  // Earlier passes of this attempt have begun these steps, so the time of those passes does not make them wait.
  std::size_t steps_begun = 0;

  void run(TransactionView& view) override;

  [[nodiscard]] bool writes() const noexcept;
  // Whether its first unit is an EXEC with a command such as KEYS.
  [[nodiscard]] bool lists_keys() const noexcept;
  // Where the command, or the EXEC with its commands, ends that begins at this step.
  [[nodiscard]] std::size_t end_of_unit(std::size_t step) const noexcept { return step + 1 + steps[step].members; }
  // Takes the steps from this one on.
  [[nodiscard]] std::shared_ptr<Run> split_off(std::size_t step);
  // Appends the answers of steps that the store did not run. It may still do so, so this changes nothing.
  void refuse(std::string_view error, std::string& out) const;
  // For the next commands of the same connection.
  void clear();

  // ---- after `run`

  enum class Stop : std::uint8_t {
    none,  // or it just lets others go first
    needs_room,  // the answer of its first command is larger than `answer_bytes_max`
    needs_to_be_large,  // Its first command has exceeded a limit that Transaction::is_large would raise.
    scripts_must_wait,  // or other costly commands
  };
  // The keys that commands which only read have found, and those that they have not. Scripts do not count.
  struct Lookups {
    std::size_t hits = 0;
    std::size_t misses = 0;
  };
  Lookups lookups;
  std::string answers;
  std::size_t steps_done = 0;
  Stop stop = Stop::none;
  bool owes_time = false;  // It has done costly work that was not timed, and charged that to the client's ScriptTime.
  bool uses_large_collection = false;
  bool has_missed = false;  // A pass of this attempt was void. Runner resets it.

 private:
  [[nodiscard]] bool only_looks() const noexcept { return blocking && blocking->only_looks; }
  void charge_untimed(std::size_t work);
  void perform_units(TransactionView& view);
  [[nodiscard]] bool has_exceeded(const TransactionView& view, const Allowance& allowance) const noexcept;
  // Undoes the unit that has just run. Returns its error, or nullopt if the run stops before it.
  [[nodiscard]] std::optional<std::string> give_up_unit(TransactionView& view, const Allowance& allowance);
  // Returns Call::unexpected_error.
  std::string perform(TransactionView& view, const Step& step, std::size_t first_key, Allowance& allowance);
  // Returns false if a watched key has changed.
  bool perform_exec(TransactionView& view, std::size_t step, std::size_t first_key, Allowance& allowance);
  // `end` is the processor time until which the scripts of this EXEC may run. The first one sets it.
  void perform_script_of_exec(TransactionView& view, const Step& step, std::size_t first_key, Allowance& allowance,
                              std::optional<std::chrono::nanoseconds>& end);
  // Whether the unit that begins at this step counts against its client's ScriptTime.
  [[nodiscard]] bool is_costly(const TransactionView& view, std::size_t step, std::size_t first_key) const noexcept;
  [[nodiscard]] std::size_t keys_of(std::size_t first_step, std::size_t end_step) const noexcept;

  bool is_in_write_step_ = false;  // what only reads takes turns on its loop instead
  bool is_timed_ = false;  // the unit that runs now
  // The scripts that were not charged to the client's ScriptTime have taken this long, in all passes of this attempt.
  MonotonicClock::duration light_script_time_{};
};

}  // namespace armazem::resp
