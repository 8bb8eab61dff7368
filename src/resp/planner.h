// Turns the requests of one connection into the steps of a run: finds the command, checks it, and declares its keys. What
// concerns only the connection is answered here, and takes its place in the run.
//
// Thread rule: the connection's loop.
#pragma once

#include <memory>

#include "resp/run.h"
#include "resp/session/session.h"

namespace armazem::resp {

class Planner {
 public:
  // `session` must outlive it.
  explicit Planner(Session& session) noexcept : session_(session) {}

  // False: it must wait for all that is in `run`. Finish the run, and then call `plan_alone`.
  [[nodiscard]] bool plan(Request& request, Run& run);
  Task<void> plan_alone(Request request, Run& run);

 private:
  [[nodiscard]] std::optional<std::string> refusal(const Command* command, Arguments arguments);
  [[nodiscard]] std::optional<std::string> refusal_in_multi(const Command& command, const Request& request);
  [[nodiscard]] bool is_queued(const Command& command) const noexcept;
  void refuse(const Command* command, std::string_view error, Run& run);
  void accept(QueuedCommand checked, Run& run);
  void add_step(QueuedCommand checked, Run& run);
  void add_exec(const Command& exec, Run& run);
  void add_members(std::vector<QueuedCommand> members, Run& run);
  // For the answer of a command that needs no more.
  Reply answer(const Command* command, Run& run) const;

  Session& session_;
};

}  // namespace armazem::resp
