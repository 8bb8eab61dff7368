// Runs the commands of one connection that may wait for their keys (docs/design/workers.md).
//
// A command tries, joins the lines of its keys, and tries again after each wake-up. In between it holds no lock, thread
// or connection to the store. A try that would write looks at a snapshot first, so an empty poll writes nothing. The
// timeout never interrupts a try.
//
// A command is *paused* if it has found something that it may not take now, because the disk is full or the server is
// about to stop. It then polls, and never answers as if its keys were empty.
//
// Thread rule: the connection's loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "async/event.h"
#include "async/scope.h"
#include "resp/execution/runner.h"
#include "service/hand_over.h"
#include "service/waiter_lines.h"

namespace armazem::resp {

class BlockingRunner {
 public:
  enum class Interruption : std::uint8_t { none, server_stops, client_is_gone };

  struct Finished {
    std::optional<std::string> answer;  // There is none if the connection must close.
    std::optional<HandOver::EntryId> entry = {};  // The caller must confirm it or give it back.
    Runner::Progress progress = {};  // It is that of the last try.
    std::chrono::nanoseconds busy{0};  // The last try has taken this time.
  };

  // The connection.
  class Owner {
   public:
    // It is asked between two tries and after each `nudge`, so it must be cheap.
    [[nodiscard]] virtual Interruption interruption() const noexcept = 0;
    // It is asked after a pop, and must not rely on what the loop has seen before.
    [[nodiscard]] virtual bool is_client_gone_now() const noexcept = 0;
    // The command has found nothing, and is going to wait.
    virtual void on_empty_try(const Finished& empty) = 0;
    // Returns when the client may have the loop for another try.
    virtual Task<void> await_turn() = 0;

   protected:
    ~Owner() = default;
  };

  // The references must outlive it.
  BlockingRunner(Session& session, Runner& runner, Executor& loop, Owner& owner)
      : session_(session), runner_(runner), owner_(owner), alarms_(loop) {}

  // The only step of `run` is a command with flags::blocks. `run` is replaced by a copy if the store may still have it.
  Task<Finished> finish(std::shared_ptr<Run>& run);

  // Makes a waiting command check its client, its API key and its timeout. To be called at least every 200 ms.
  void nudge();
  // Returns false if no command is asleep.
  bool unblock(Unblocking how);
  // A command waits between two tries.
  [[nodiscard]] bool is_asleep() const noexcept { return event_.awaited(); }
  // It must have ended before the runner is destroyed.
  Task<void> close() { return alarms_.join(); }

 private:
  // The state of one command between its tries.
  struct Wait {
    std::optional<WaiterLines::Waiter> waiter;
    std::optional<std::string> kept;  // It is set once the command has waited.
    std::string timeout_answer;
    std::optional<MonotonicTime> timeout_at;
    MonotonicTime retry_at = MonotonicTime::max();  // It is set after the store has failed.
    std::optional<MonotonicTime> pause_end;  // While it is set, `timeout_answer` is an error.
  };
  struct Try {
    Finished finished;
    Blocking::Outcome outcome = {};
    bool may_be_repeated = false;  // The store has failed, but the try has no lasting effect.
    bool is_paused = false;
  };

  // Returns the memory that the wait needs beyond the connection's allowance.
  [[nodiscard]] std::size_t bytes_of_wait(const Run& run) const noexcept;
  // Returns the error if the client has no room for another waiter.
  [[nodiscard]] std::optional<std::string> join_lines(Wait& wait, const Run& run);
  void note_empty_try(Wait& wait, Try& empty);
  void note_paused_try(Wait& wait, Try& paused);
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
  Owner& owner_;
  Event event_;
  bool sleeps_ = false;  // It stays true while a nudge is on its way.
  std::optional<Unblocking> unblocking_;
  TaskScope alarms_;
  MonotonicTime next_alarm_ = MonotonicTime::max();
  std::shared_ptr<const ApiKey> checked_key_;  // The waiting command is permitted to this form of the API key.
  // A worker's next command usually meets what its last one met. These two save it a read.
  bool has_waited_ = false;
  bool has_left_elements_ = false;
  std::string line_;  // It is Blocking::Outcome::line of the last empty try.
};

}  // namespace armazem::resp
