// The state of MULTI and WATCH on one connection.
//
// After MULTI, the planner checks each command and queues it here. If it refuses one, the queue is emptied and EXEC
// fails. WATCH registers nothing in the store: it keeps the version of each key. EXEC takes the queue and the watches
// and becomes one unit of a run, which compares the versions and runs the commands in the same transaction.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/transaction.h"
#include "resp/commands/command.h"
#include "resp/scripts/script.h"

namespace armazem::resp {

class Shares;

// A key as WATCH saw it.
struct Watched {
  Key key;
  Version version;  // It is nil if the key had no record.
  bool live = false;
  MonotonicTime since;

  // Whether EXEC must fail because of this key, which has that index in the view. Any thread may call it.
  [[nodiscard]] bool has_changed(const TransactionView& view, std::size_t index) const;
};

// A command whose arity and permissions have been checked.
struct CheckedCommand {
  const Command* command = nullptr;
  Request request = {};
  std::shared_ptr<const Script> script = nullptr;
  std::string error = {};  // If it is not empty, the command does not run, and this is its answer.
  std::string answer = {};  // The same for one that has run when it was queued. It is in the protocol's form.
};

class Multi {
 public:
  // `shares` must outlive it.
  explicit Multi(Shares& shares) noexcept : shares_(shares) {}

  // ---- the queue

  [[nodiscard]] bool is_open() const noexcept { return state_ != State::closed; }
  [[nodiscard]] std::size_t queued() const noexcept { return commands_.size(); }
  // It must not be open.
  void open() noexcept { state_ = State::queuing; }
  [[nodiscard]] bool queues(const Command& command) const noexcept {
    return is_open() && !command.has(flags::not_queued);
  }
  // Counts a command against the limits before it is queued. `step_bytes` is the memory that it will need in a run.
  // This and `enqueue` return the error if the command cannot be queued; then call `refuse`.
  [[nodiscard]] std::optional<std::string> admit(const Command& command, const Request& request,
                                                 std::size_t step_bytes);
  [[nodiscard]] std::optional<std::string> enqueue(CheckedCommand checked);
  // Makes EXEC fail. It does nothing outside MULTI.
  void refuse() noexcept;
  // Leaves MULTI, but keeps the watches.
  void close() noexcept;
  // Leaves MULTI and ends the watches.
  void discard() noexcept;
  // Gives back the memory of a queue that has ended. Call it only after the run, which holds the commands of an EXEC.
  void release_memory() noexcept;

  struct Exec {
    enum class Verdict : std::uint8_t { runs, command_refused, watch_failed };
    Verdict verdict = Verdict::runs;
    std::vector<CheckedCommand> commands;
    std::vector<Watched> watched;
  };
  // Returns what EXEC must do, and then acts as `discard`.
  [[nodiscard]] Exec take_exec() noexcept;

  // ---- the watches

  [[nodiscard]] bool has_watches() const noexcept { return !watched_.empty(); }
  // These two return the error if the connection cannot watch so many more keys, or keys with such long names.
  [[nodiscard]] std::optional<std::string> check_watch_count(std::size_t more) const;
  [[nodiscard]] std::optional<std::string> reserve_watches(std::span<const DeclaredKey> more);
  // A key that is watched already keeps its first version.
  void watch(Watched key);
  // Makes the next EXEC answer as if a watched key had changed.
  void fail_watch() noexcept { has_watch_failed_ = true; }
  void unwatch() noexcept;

 private:
  enum class State : std::uint8_t { closed, queuing, refused };

  void empty_queue() noexcept;

  Shares& shares_;
  State state_ = State::closed;
  std::vector<CheckedCommand> commands_;
  std::size_t weight_ = 0;  // It counts against `queued_commands_max`.
  std::size_t bytes_ = 0;
  std::vector<Watched> watched_;
  bool has_watch_failed_ = false;
};

}  // namespace armazem::resp
