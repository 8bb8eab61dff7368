// The commands that a client has sent together, as one transaction. So a pipeline shares one sync, keeps its order and
// reads its own writes. As in Redis, a command that fails does not undo the others.
//
// A run may stop early, when it has used up what one client may take at a time. The rest is the next run.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ports/limit_claim.h"
#include "ports/overwrites.h"
#include "resp/commands/blocking.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/key_log.h"
#include "resp/commands/refusals.h"
#include "resp/scripts/script.h"
#include "resp/session/choices.h"
#include "resp/session/multi.h"
#include "resp/session/presence.h"

namespace armazem::resp {

struct CommandMemory;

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
  bool tracks_reads = false;  // Its client may cache the answer.
};

class Run final : public OverwritingTransaction, public LimitClaim {
 public:
  Run() noexcept { memory = &meter; }

  CostMeter meter;
  std::shared_ptr<CommandMemory> shares;  // The meter uses them, and the store may outlive the connection.
  const Broker* broker = nullptr;
  EventClasses notified = 0;
  std::vector<Step> steps;  // With `overwrites`, its only step stands for all of them.
  std::string overwritten_text;  // They point into it.
  std::shared_ptr<Blocking> blocking;  // It is set if the only step is a try of a command that may wait.
  std::unique_ptr<KeyLog> key_log;  // It is set while CLIENT TRACKING is on.
  // It takes no more commands: they depend on whether its last EXEC succeeds, or it has enough scripts.
  bool is_closed = false;
  bool is_divided = false;  // Each of its units gets a transaction of its own.
  // Earlier passes of this attempt have begun these steps, so the end of the turn does not stop them.
  std::size_t steps_begun = 0;
  std::size_t held_bytes_max = 0;  // With answers of up to this size, its connection goes on before the sync.
  // If this ticket of its connection has failed, the run is skipped. The earlier run must be repeated first.
  CommitTicket follows;

  // These two can rise while the store has the run. Each pass looks at them, except the further passes of a long script:
  // that would never finish for a client with a short timeout.
  std::shared_ptr<const std::atomic<Dropped>> dropped_for_client;
  std::atomic<Dropped> dropped_for_deadline{Dropped::nothing};

  void run(TransactionView& view) override;
  void note_overwritten() override;
  [[nodiscard]] bool names_its_keys() const noexcept override;
  [[nodiscard]] bool takes_ticket() const noexcept override {
    return steps_done > 0 && held_bytes_max > 0 && answers.size() <= held_bytes_max;
  }

  [[nodiscard]] bool writes() const noexcept;
  // Returns how many commands each step stands for.
  [[nodiscard]] std::size_t commands_per_step() const noexcept { return std::max<std::size_t>(overwrites.size(), 1); }
  [[nodiscard]] std::size_t command_count() const noexcept { return steps.size() * commands_per_step(); }
  // Returns true if more than one of its units needs the store.
  [[nodiscard]] bool has_several_units() const noexcept;
  // Where the command, or the EXEC with its commands, ends that begins at this step.
  [[nodiscard]] std::size_t end_of_unit(std::size_t step) const noexcept { return step + 1 + steps[step].members; }
  // Takes the steps from this one on.
  [[nodiscard]] std::shared_ptr<Run> split_off(std::size_t step);
  // Appends the answers of steps that the store did not run. It may still do so, so this changes nothing.
  void refuse(std::string_view error, std::string& out) const;
  // For the next commands of the same connection.
  void clear();

  // ---- after `run`

  // The keys that commands which only read have found, and those that they have not. Scripts do not count.
  struct Lookups {
    std::size_t hits = 0;
    std::size_t misses = 0;
  };
  Lookups lookups;
  std::vector<RefusedCommand> refusals;
  enum class Skip : std::uint8_t { none, client_has_gone, earlier_run_has_failed };
  Skip skip = Skip::none;
  bool ends_input = false;  // A removal was dropped, and the client's later writes may rely on it.
  std::string answers;
  std::size_t steps_done = 0;  // If it is 0, the meter says why.

 private:
  [[nodiscard]] bool only_looks() const noexcept { return blocking && blocking->only_looks; }
  // Returns false if the unit that runs now must be rolled back.
  [[nodiscard]] bool is_within_limits(TransactionView& view);
  // Returns Call::unexpected_error.
  std::string perform(TransactionView& view, const Step& step, std::size_t first_key);
  // Returns false if a watched key has changed.
  bool perform_exec(TransactionView& view, std::size_t step, std::size_t first_key);
  [[nodiscard]] std::size_t keys_of(std::size_t first_step, std::size_t end_step) const noexcept;
  [[nodiscard]] Dropped dropped() const noexcept;
  // Commits the unit whose answer begins at this position, unless it only looks or is a pop that nobody would get.
  void end_unit(TransactionView& view, Step& step, std::size_t answer_start, bool drops_pops);
  void note_pop(std::string_view answer) noexcept;

  UnitEffects effects_;
};

}  // namespace armazem::resp
