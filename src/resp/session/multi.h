// The state of MULTI and WATCH on one connection.
//
// After MULTI, the planner checks each command and queues it here. If it refuses one, the queue is emptied and EXEC
// fails. WATCH registers nothing in the store: it keeps the version of each key. EXEC takes the queue and the watches
// and becomes one unit of a run, which compares the versions and runs the commands in the same transaction.
//
// Thread rule: the connection's loop.
#pragma once

#include <boost/container/deque.hpp>

#include <cstddef>
#include <memory>
#include <optional>
#include <set>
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
  friend bool operator<(const Watched& a, const Watched& b) noexcept { return a.key < b.key; }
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
  // Unlike std::deque, it allocates nothing while it is empty.
  using Queue = boost::container::deque<CheckedCommand>;

  // `shares` must outlive it.
  explicit Multi(Shares& shares) noexcept : shares_(shares) {}

  // ---- the queue

  [[nodiscard]] bool is_open() const noexcept { return state_ != State::closed; }
  [[nodiscard]] std::size_t queued() const noexcept { return commands_.size(); }
  [[nodiscard]] std::size_t queued_bytes() const noexcept { return bytes_; }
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
  // Call it after each run, which holds the commands of an EXEC. It gives back what the queue no longer needs. If it
  // returns false, the queue has outgrown its memory: await `wait_for_memory` before the next command is read.
  bool settle_memory() noexcept;
  Task<void> wait_for_memory();

  struct Exec {
    enum class Verdict : std::uint8_t { runs, command_refused, watch_failed };
    Verdict verdict = Verdict::runs;
    Queue commands;
    std::vector<Watched> watched = {};
    std::string error = {};  // It may say why a command was refused.
  };
  // Returns what EXEC must do, and then acts as `discard`.
  [[nodiscard]] Exec take_exec();

  // ---- the watches

  [[nodiscard]] bool has_watches() const noexcept { return !watched_.empty(); }
  // Returns the memory that the watches need while these names are looked up.
  [[nodiscard]] std::size_t bytes_with_watches(Arguments names) const noexcept;
  // A key that is watched already keeps its first version.
  void watch(Watched key);
  // Makes the next EXEC answer as if a watched key had changed.
  void fail_watch() noexcept { has_watch_failed_ = true; }
  void unwatch() noexcept;

 private:
  enum class State : std::uint8_t { closed, queuing, refused };

  [[nodiscard]] std::optional<std::string> check_memory();
  void empty_queue() noexcept;

  Shares& shares_;
  State state_ = State::closed;
  Queue commands_;
  std::set<std::shared_ptr<const Script>> scripts_;
  std::size_t server_commands_ = 0;
  std::size_t bytes_ = 0;
  std::string memory_error_;  // EXEC repeats it, because libraries show only that answer.
  std::set<Watched> watched_;
  std::size_t watched_bytes_ = 0;
  bool has_watch_failed_ = false;
};

}  // namespace armazem::resp
