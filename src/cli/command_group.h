// A command that runs in a process group of its own, and that does not outlive its permission to run.
//
// A guard process kills the group when the permission ends, or when this process dies. So it also holds if this process
// is stopped or killed. Signals that ask this process to end or to reload go to the group instead. The group gets the
// terminal when it first needs it.
//
// Thread rule: one thread. One object per process, because signal handlers belong to the process.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "core/time.h"
#include "io/socket.h"

namespace armazem::cli {

class CommandGroup {
 public:
  CommandGroup() = default;
  CommandGroup(const CommandGroup&) = delete;
  CommandGroup& operator=(const CommandGroup&) = delete;
  // Kills what is left of the group, and takes the terminal back.
  ~CommandGroup();

  // `variable`: NAME=value, added to the environment. `end`: the group may run until then.
  // Returns 0, or the errno of the failure; ETIME: `end` came before the command could begin.
  [[nodiscard]] int start(std::vector<std::string> words, std::string variable, MonotonicTime end);
  // Replaces the time until which the group may run.
  void permit(MonotonicTime end) const;
  // Takes note of processes that have ended or stopped. Never blocks.
  void look_after();
  void send(int signal) const;

  // Of the command, as a shell reports it: 128 + N after signal N. nullopt: it is running.
  [[nodiscard]] std::optional<int> exit_code() const noexcept { return exit_code_; }
  // The command has ended, and so has all that it started.
  [[nodiscard]] bool is_empty() const noexcept { return group_ == 0; }

 private:
  int start_guard();
  void lend_terminal();

  pid_t group_ = 0;  // also the id of the command's process
  pid_t guard_ = 0;
  io::FileDescriptor to_guard_;
  io::FileDescriptor lent_terminal_;
  bool needs_terminal_ = false;
  std::optional<int> exit_code_;
};

}  // namespace armazem::cli
