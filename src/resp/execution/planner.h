// Turns the requests of one connection into the steps of a run: finds the command, checks it, and declares its keys. What
// concerns only the connection is answered here, and takes its place in the run.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "resp/execution/run.h"
#include "resp/session/session.h"

namespace armazem::resp {

class Planner {
 public:
  // `session` must outlive it.
  explicit Planner(Session& session) noexcept : session_(session) {}

  // Takes the request and returns true, unless it must wait for all that is in `run`. In that case, finish the run and
  // then call `plan_exclusive`.
  [[nodiscard]] bool plan(Request& request, Run& run);
  // Runs an exclusive command, or plans one that first needs the store, such as an EVAL of a new script. A command
  // that may wait becomes the only step of the run.
  Task<void> plan_exclusive(Request request, Run& run);
  // Answers a request that the parser has dropped.
  void refuse_dropped(std::string_view name, std::string_view error, Run& run);

  // Returns the size of the answers that have been put into runs since `begin_run`. No share counts them, so the
  // connection ends a run when they are many.
  [[nodiscard]] std::size_t uncounted_bytes() const noexcept { return uncounted_bytes_; }
  void begin_run() noexcept { uncounted_bytes_ = script_bytes_ = 0; }

 private:
  [[nodiscard]] bool is_bulk(const Command& command, const Request& request) const noexcept;
  // Returns the error if the command is unknown, has a wrong arity, or is not permitted.
  [[nodiscard]] std::optional<std::string> refusal(const Command* command, Arguments arguments);
  Task<void> plan_script(const Command& command, Request request, Run& run);
  void refuse(const Command* command, std::string_view error, Run& run);
  void accept(CheckedCommand checked, Run& run);
  void add_step(CheckedCommand checked, Run& run);
  void add_exec(const Command& exec, Run& run);
  void add_members(Multi::Queue members, Run& run);
  // Adds a step that needs nothing of the store, and returns the place for its answer.
  Reply answer(const Command* command, Run& run) const;

  Session& session_;
  std::size_t uncounted_bytes_ = 0;
  std::size_t script_bytes_ = 0;  // It counts each different script of the run once.
};

}  // namespace armazem::resp
