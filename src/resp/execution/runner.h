// Takes the runs of one connection to the store, and divides those that are too large for one transaction.
//
// Commands that only read see one snapshot. All others are one transaction in the store's write step. Neither uses the
// cache or the queue, so every answer is linearizable, and durable if it is that of a write.
//
// `advance` is a loop: it makes an attempt, judges the result (next_attempt.h), and waits for what the next one needs.
//
// Thread rule: the connection's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "resp/execution/answer_queue.h"
#include "resp/execution/next_attempt.h"
#include "resp/execution/run.h"
#include "resp/session/store_wait.h"
#include "service/waiter_lines.h"

namespace armazem::resp {

// It takes a large buffer instead of copying it, if it can.
void append_answers(std::string& out, std::string& answers);

class Runner {
 public:
  // `session` must outlive it.
  explicit Runner(Session& session) noexcept : session_(session) {}
  Runner(const Runner&) = delete;
  Runner& operator=(const Runner&) = delete;
  ~Runner() { note_last_pop(0); }

  struct Progress {
    std::shared_ptr<Run> rest;  // null: `run` had no more steps
    bool waited = false;  // others had the loop meanwhile
    bool failed = false;  // the store did
    std::optional<ErrorCode> failure = {};  // It says why.
    bool closes = false;  // No later command of the connection may run.
    bool awaits_client = false;  // `rest` has no memory until the client has taken the earlier answers
    bool has_overdrawn = false;  // A full disk has admitted the run, but its client should slow down.
  };
  // Answers the first steps, usually all, into `out`, and leaves only these in `run`. After `failed`, the store may
  // still have `run`. `unsent`: bytes of earlier answers that the connection still holds.
  //
  // With `held`, a write may end at its decision. Then `run` has a ticket and keeps its answers, and the caller must hold
  // it there. In any other case, the held runs have been answered first.
  Task<Progress> advance(std::shared_ptr<Run> run, std::string& out, std::size_t unsent, AnswerQueue* held = nullptr);
  // Call it for a run with a ticket when that has ended well.
  void take_answers(Run& run, std::string& out);

  // Expects small values again.
  void forget_value_sizes() noexcept { read_bytes_ = uncounted_answer_bytes; }
  // Stops a large transaction that is under way, or is being prepared. Its client must get no answer.
  void interrupt() noexcept {
    is_interrupted_ = true;
    if (submitted_ != nullptr && submitted_->is_large) submitted_->meter.interrupt();
  }

  // Returns true while the store has a run that only reads.
  [[nodiscard]] bool is_reading() const noexcept { return submitted_ != nullptr && !submitted_->writes(); }

  // Makes a push that waits for its waiters check its deadline.
  void nudge() {
    if (announcement_) announcement_->nudge();
  }

 private:
  struct Advance;
  using RunDone = Result<Transactor::Done>;

  // ---- attempt
  Task<RunDone> attempt(Advance& state);
  [[nodiscard]] bool may_be_held(const Run& run) const noexcept;
  // Returns false if there is no memory for what the store will load.
  [[nodiscard]] bool prepare(Run& run, std::size_t slot_bytes, std::size_t unsent);
  [[nodiscard]] bool may_pop(const Run& run) noexcept;
  void announce_pushes(const Run& run);
  Task<RunDone> submit_large(Advance& state);
  Task<RunDone> submit(Advance& state);

  // ---- judge
  [[nodiscard]] AttemptResult result_of(const Advance& state, const RunDone& done) const noexcept;

  // ---- wait. These return true when another attempt is due.
  Task<bool> act_on(NextAttempt next, Advance& state, const RunDone& done);
  Task<bool> wait_for_store(Advance& state, const Error& failure);
  Task<bool> wait_for_memory(Advance& state);
  [[nodiscard]] bool may_fit_later(const Advance& state) const noexcept;
  Task<bool> pause_or_refuse(Advance& state);
  Task<bool> catch_up_and_finish(Advance& state);
  void finish(Advance& state);
  void note_last_pop(std::size_t bytes) noexcept;
  void audit_scripts(const Run& run);

  Session& session_;
  std::size_t last_pop_bytes_ = 0;
  std::size_t written_bytes_ = 0;  // These are the arguments of all writes so far.
  std::size_t read_bytes_ = uncounted_answer_bytes;  // An ordinary attempt that only reads may load this much.
  std::optional<WaiterLines::Announcement> announcement_;
  Run* submitted_ = nullptr;
  bool is_interrupted_ = false;
  bool pipelines_scripts_ = false;
  // It has closed, and has waited for other closed connections. Its runs are then held like those of a pipeline, so that
  // the next connection need not wait for their sync.
  bool is_in_closed_line_ = false;
};

}  // namespace armazem::resp
