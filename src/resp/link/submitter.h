// Takes one connection's runs to their answers: it waits for the client's rate, gives each run to the runner, and puts the
// result into the queue of answers.
//
// Only an ordinary write may begin while earlier ones wait for their sync. `await_earlier_runs` comes before everything else.
//
// Thread rule: the connection's loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>

#include "resp/execution/answer_queue.h"
#include "resp/execution/blocking_runner.h"
#include "resp/execution/run_recorder.h"
#include "resp/execution/runner.h"
#include "resp/link/backpressure.h"
#include "resp/link/close_watch.h"
#include "resp/link/request_reader.h"

namespace armazem::resp {

class Submitter final : private AnswerQueue::Owner, private BlockingRunner::Owner {
 public:
  // All three must outlive it.
  Submitter(Link& link, RequestReader& reader, Backpressure& backpressure)
      : link_(link), session_(link.session), reader_(reader), backpressure_(backpressure) {}

  // The planner fills this. The reference is valid until the connection's coroutine next waits for input or submits.
  [[nodiscard]] Run& run() const noexcept { return *run_; }
  [[nodiscard]] AnswerQueue& answers() noexcept { return answers_; }
  [[nodiscard]] CloseWatch& closes() noexcept { return closes_; }
  [[nodiscard]] BlockingRunner& blocking() noexcept { return blocking_runner_; }

  // Runs all steps of the run, and leaves it empty.
  Task<void> submit(MonotonicTime begun);
  // The same for a run whose only step may wait for its keys.
  Task<void> submit_blocking();
  // Waits until all earlier runs have their answers.
  Task<void> await_earlier_runs();

  // Frees what the last run has kept for the next.
  void renew_run() { run_ = std::make_shared<Run>(); }
  void forget_value_sizes() noexcept { runner_.forget_value_sizes(); }
  // Makes all that waits check its deadline.
  void nudge();
  // The client is lost.
  void interrupt();

 private:
  // Returns false, and refuses the run, if the connection ends before the client's rate allows its commands.
  Task<bool> pay_for(std::size_t commands);
  // Call it once for each run. Returns whether CLIENT REPLY drops its answers.
  [[nodiscard]] bool take_silence() noexcept;
  [[nodiscard]] static Runner::Progress take_ready_answer(const Step& step, std::string& out, bool has_waited);
  void finish_part(const std::shared_ptr<Run>& part, MonotonicTime begun, const Runner::Progress& progress);
  void account_for(const Run& done, MonotonicTime begun, const Runner::Progress& progress);
  void spend_turn(const Run& done, std::chrono::nanoseconds spent, const Runner::Progress& progress);

  void answer_held(const AnswerQueue::Held& held, const Result<void>& committed) override;
  Task<void> repeat_held(AnswerQueue::Held held, Error failure) override;

  [[nodiscard]] BlockingRunner::Interruption interruption() const noexcept override;
  [[nodiscard]] bool is_client_gone_now() const noexcept override;
  void on_empty_try(const BlockingRunner::Finished& empty) override;
  Task<void> await_turn() override;

  Link& link_;
  Session& session_;
  RequestReader& reader_;
  Backpressure& backpressure_;
  Runner runner_{session_};
  AnswerQueue answers_{link_.on.loop, link_.socket, link_.out, *this};
  CloseWatch closes_{link_, answers_, runner_};
  BlockingRunner blocking_runner_{session_, runner_, link_.on.loop, *this};
  RunRecorder recorder_{link_.metrics, link_.options.slow_requests, session_};
  std::shared_ptr<Run> run_ = std::make_shared<Run>();
};

}  // namespace armazem::resp
