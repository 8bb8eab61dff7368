// Takes the runs of one connection to the store, and divides those that are too large for one transaction.
//
// Commands that only read see one snapshot. All others are one transaction in the store's write step. Neither uses the
// cache or the queue, so every answer is linearizable, and durable if it is that of a write.
//
// Thread rule: the connection's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "resp/execution/run.h"
#include "resp/session/session.h"

namespace armazem::resp {

class Runner {
 public:
  // `session` must outlive it.
  explicit Runner(Session& session) noexcept : session_(session) {}

  struct Progress {
    std::shared_ptr<Run> rest;  // null: `run` had no more steps
    bool waited = false;  // others had the loop meanwhile
    bool failed = false;  // the store did
    std::optional<ErrorCode> failure = {};  // It says why.
    bool awaits_client = false;  // `rest` has no room until the client has taken the earlier answers
  };
  // Answers the first steps, usually all, into `out`, and leaves only these in `run`. After `failed`, the store may
  // still have `run`. `unsent`: bytes of earlier answers that the connection still holds.
  Task<Progress> advance(std::shared_ptr<Run> run, std::string& out, std::size_t unsent);

  // Begins with small answers again.
  void forget_room() noexcept { room_ = uncounted_room; }

 private:
  static constexpr std::size_t uncounted_room = 4 * uncounted_bytes_max;

  Task<Result<Transactor::Done>> execute(const std::shared_ptr<Run>& run, Progress& progress);
  Task<Result<Transactor::Done>> write_in_line(std::shared_ptr<Run> run);
  [[nodiscard]] Deadline deadline_of(const Run& run) const noexcept;
  // `has_run` says that the run itself has asked for room. Otherwise the store could not load its keys.
  [[nodiscard]] std::size_t room_limit(const Run& run, bool has_run) const noexcept;
  [[nodiscard]] std::string room_error(const Run& run, bool has_run, bool could_have_more) const;
  void take_choices(Run& run);
  void log_denials_of_scripts(const Run& run);
  [[nodiscard]] bool grow_room(std::size_t limit, std::size_t unsent);

  Session& session_;
  std::size_t room_ = uncounted_room;  // for the values that a run reads, and for its answers
  bool owes_time_ = false;  // See Run::owes_time.
};

}  // namespace armazem::resp
