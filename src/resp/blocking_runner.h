// Runs the commands of one connection that may wait for their keys (docs/adr/0032).
//
// A command tries, joins the lines of its keys, and tries again after each wake-up. In between it holds no lock, thread
// or connection to the store. A try that would write looks at a snapshot first, so an empty poll writes nothing. The
// timeout never interrupts a try.
//
// Thread rule: the connection's loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "async/event.h"
#include "async/scope.h"
#include "resp/runner.h"
#include "service/hand_over.h"
#include "service/waiter_lines.h"

namespace armazem::resp {

class BlockingRunner {
 public:
  enum class Interruption : std::uint8_t { none, server_stops, client_is_gone };

  // The references must outlive it. `interruption` is asked before and after each try, and after each `nudge`.
  BlockingRunner(Session& session, Runner& runner, Executor& loop, std::function<Interruption()> interruption)
      : session_(session), runner_(runner), interruption_(std::move(interruption)), alarms_(loop) {}

  struct Finished {
    std::optional<std::string> answer;  // There is none if the client is gone.
    std::optional<HandOver::EntryId> entry = {};  // The caller must confirm it or give it back.
    Runner::Progress progress = {};  // It is that of the last try.
    std::chrono::nanoseconds busy{0};  // The last try has taken this time.
  };
  // The only step of `run` is a command with flags::blocks. `run` is replaced by a copy if the store may still have it.
  Task<Finished> finish(std::shared_ptr<Run>& run);

  // Makes a waiting command check its client, its API key and its timeout. To be called at least every 200 ms.
  void nudge();
  // It must have ended before the runner is destroyed.
  Task<void> close() { return alarms_.join(); }

 private:
  // The state of one command between its tries.
  struct Wait {
    std::optional<WaiterLines::Waiter> waiter;
    std::optional<std::string> kept;  // It is set once the command has waited.
    std::string timeout_answer;
    MonotonicTime timeout_at = MonotonicTime::max();
    MonotonicTime retry_at = MonotonicTime::max();  // It is set after the store has failed.
  };
  struct Try {
    Finished finished;
    Blocking::Outcome outcome = {};
    bool may_be_repeated = false;  // The store has failed, but the try has no lasting effect.
  };

  // Returns the error if the client has no room for another waiter.
  [[nodiscard]] std::optional<std::string> join_lines(Wait& wait, const Run& run);
  void note_empty_try(Wait& wait, Try& empty);
  // Returns nullopt when the next try is due, and otherwise the end of the command.
  Task<std::optional<Finished>> sleep(Wait& wait, const Run& run);
  [[nodiscard]] std::optional<std::string> permission_error(const Run& run);
  [[nodiscard]] static Finished finished_with_error(const Run& run, std::string_view error);
  void set_alarm(MonotonicTime time, MonotonicTime now);
  Task<void> ring_at(MonotonicTime time);

  Task<Try> run_try(std::shared_ptr<Run>& run, const Wait& wait, bool only_looks);
  void end_hand_over(const HandOver::Ticket& ticket, bool is_unknown, Try& tried);

  Session& session_;
  Runner& runner_;
  const std::function<Interruption()> interruption_;
  Event event_;
  TaskScope alarms_;
  MonotonicTime next_alarm_ = MonotonicTime::max();
  std::shared_ptr<const ApiKey> checked_key_;  // The waiting command is permitted to this form of the API key.
  // A worker's next command usually meets what its last one met. These two save it a read.
  bool has_waited_ = false;
  bool has_left_elements_ = false;
};

}  // namespace armazem::resp
