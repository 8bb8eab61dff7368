// One client of the Redis protocol: takes all commands that have arrived, runs them, sends their answers.
//
// It goes on reading while answers wait, because a client may send a whole pipeline before it reads. It never closes
// over a command that has begun: most clients would send that again, and an INCR would count twice.
//
// Requests own their bytes and the output sends without the connection's help. So a command that waits holds neither
// buffer. Nothing is read meanwhile; the loop still learns when the client closes.
//
// Thread rule: the loop that owns the socket.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "async/event.h"
#include "io/io_handle.h"
#include "resp/deliveries.h"
#include "resp/execution/blocking_runner.h"
#include "resp/execution/plain_gets.h"
#include "resp/execution/planner.h"
#include "resp/execution/run_recorder.h"
#include "resp/execution/runner.h"
#include "resp/input.h"
#include "resp/output.h"
#include "resp/proxy_line.h"
#include "resp/server.h"
#include "server/pace.h"

namespace armazem::resp {

class Connection final : public ClientConnection,
                         private Output::Owner,
                         private BlockingRunner::Owner,
                         private HeldRuns::Owner,
                         private Outlet {
 public:
  // The references must outlive the connection.
  Connection(io::FileDescriptor socket, const PeerAddress& peer, const ListenerLoop& on, const Services& services,
             const ServerOptions& options, LoopMetrics& metrics, Budget& proxied);

  Task<void> run(std::optional<NoRoom> refusal) override;
  void sweep(MonotonicTime now) override;
  void begin_stop() override;
  void abort() override;

 private:
  enum class Gathered : std::uint8_t {
    all,  // The run has all requests that have arrived.
    enough,  // The run is full, and more requests may be in the input.
    exclusive,  // `request_` must follow the run.
    last,  // The connection ends after the run.
  };
  // What the connection's coroutine is doing.
  enum class Phase : std::uint8_t {
    running,
    writing,  // The commands that it runs may write.
    paying,  // They wait for the client's rate.
    reading,
    shrinking,  // It was reading, and has been woken to free its buffers.
    waiting_for_client,  // Its answers lack memory until the client reads.
    draining,  // Only the last answers are left.
  };
  // What has arrived since `gather` has last run.
  enum class Ahead : std::uint8_t {
    nothing,
    sent,  // Requests came while the last run waited.
    received,  // The input has bytes that `gather` has not seen.
  };

  [[nodiscard]] bool is_reading() const noexcept { return phase_ == Phase::reading || phase_ == Phase::shrinking; }
  [[nodiscard]] bool ends() const noexcept { return session_.presence.ends(); }
  [[nodiscard]] bool is_lost() const noexcept { return session_.presence.is_lost(); }
  [[nodiscard]] bool has_closed() const noexcept { return socket_.hung_up() || session_.presence.has_gone(); }
  Task<void> serve();
  [[nodiscard]] Gathered gather(MonotonicTime begun);
  // Returns false if the next requests need a run.
  [[nodiscard]] bool answer_plain_gets(MonotonicTime begun);
  [[nodiscard]] RequestLimits request_limits() const noexcept;
  // Runs all steps of `run_`, and appends their answers to the output or holds them.
  Task<void> finish_run(MonotonicTime begun);
  // The same for a run whose only step may wait for its keys.
  Task<void> finish_blocking_run();
  // Returns false, and refuses the run, if the connection ends before the client's rate allows its commands.
  Task<bool> pay_for_run(std::size_t commands);
  // Call it once for each run. Returns whether CLIENT REPLY drops its answers.
  [[nodiscard]] bool take_silence() noexcept;
  // Sends the answers so far, together, as soon as none of them is held.
  void send_answers();
  void account_for(const Run& done, MonotonicTime begun, const Runner::Progress& progress);
  void spend_turn(const Run& done, std::chrono::nanoseconds spent, const Runner::Progress& progress);
  // Keeps only as much of the input buffer as the unread bytes need.
  void shrink_input();
  [[nodiscard]] std::size_t memory_of_input(std::size_t capacity) const noexcept;
  // Returns the space for the next read. It is empty if there is no memory for it now.
  [[nodiscard]] std::span<char> space_to_read();
  // A request that gets no memory is dropped. The space is empty if that is not possible.
  Task<std::span<char>> wait_for_space();
  Task<void> wait_for_queue_memory();
  // Waits until the client has taken its answers, or until there is memory for further ones.
  Task<void> wait_for_client(bool command_lacks_memory);
  // Receives requests without running them. Returns false if it has got none.
  Task<bool> read_ahead();
  void settle_overdraft_token() noexcept;
  // The holder of the overdraft cannot wait for others, but its own answers leave when its client reads.
  [[nodiscard]] bool can_client_free_memory() const noexcept {
    return out_.unsent() > 0 && session_.requester.has_overdraft();
  }
  void free_buffers() noexcept;
  [[nodiscard]] bool goes_on_after(const io::IoResult& received);
  // Returns the position in the output up to which the client's system has acknowledged it, or a lower one.
  [[nodiscard]] std::uint64_t arrived_position() const noexcept;
  // The same for the bytes that have left this system.
  [[nodiscard]] std::uint64_t sent_position() const noexcept;
  [[nodiscard]] bool proxy_reports_failures() const noexcept;
  [[nodiscard]] std::chrono::seconds delivery_grace() const noexcept;
  [[nodiscard]] bool is_delivery_overdue(MonotonicTime now) const noexcept;
  Task<void> end_deliveries();
  Task<void> linger();
  void sweep_memory(MonotonicTime now);
  void count_output() noexcept;
  void note_answer_progress(MonotonicTime now) noexcept;

  // These are in connection_close.cc. Call the first after `gather`.
  void note_arrival(Gathered gathered);
  [[nodiscard]] std::size_t unrun_bytes() const noexcept;
  void on_hang_up();
  [[nodiscard]] std::optional<Presence::Wait> wait_for_server() const noexcept;
  void look_at_close(MonotonicTime now, bool has_just_read = false);
  [[nodiscard]] bool may_hide_close() const noexcept;
  Task<void> check_client_past_bound();
  void give_up_place(bool drops_writes) noexcept;
  void note_progress(const Run& done, MonotonicTime now);

  void on_write_error() override;
  void on_drained() override;

  void answer_held(const HeldRuns::Held& held, const Result<void>& committed) override;
  Task<void> repeat_held(HeldRuns::Held held, Error failure) override;
  void send_held_answers() override;

  [[nodiscard]] BlockingRunner::Interruption interruption() const noexcept override;
  [[nodiscard]] bool is_client_gone_now() const noexcept override;
  void on_empty_try(const BlockingRunner::Finished& empty) override;
  Task<void> await_turn() override;

  [[nodiscard]] std::string& push_buffer() noexcept override { return out_.buffer(); }
  std::size_t send_pushed() override;
  void disconnect() override { abort(); }
  void end_after_answers() override;
  bool unblock(Unblocking how) override { return blocking_runner_.unblock(how); }
  [[nodiscard]] std::size_t unsent() const noexcept override { return out_.unsent(); }
  [[nodiscard]] bool stays_open() const noexcept override { return !ends() && !has_closed(); }

  const ListenerLoop& on_;
  const ServerOptions& options_;
  LoopMetrics& metrics_;
  io::IoHandle socket_;
  Session session_;
  Planner planner_{session_};
  Runner runner_{session_};
  HeldRuns held_{on_.loop, *this};
  PlainGets plain_gets_{session_, metrics_};
  BlockingRunner blocking_runner_{session_, runner_, on_.loop, *this};
  Deliveries deliveries_{session_.services.hand_over};
  RunRecorder recorder_{metrics_, options_.slow_requests, session_};
  ProxyLine proxy_line_;
  Input in_;
  Output out_{socket_, on_, options_.write_timeout, *this};
  RequestParser parser_;
  Request request_;  // It is the last one that was parsed.
  std::shared_ptr<Run> run_ = std::make_shared<Run>();

  Phase phase_ = Phase::running;
  Ahead ahead_ = Ahead::nothing;
  bool has_uncharged_input_ = false;
  // Its one byte keeps the overdraft for a pipeline whose client does not read yet.
  admission::Permit overdraft_token_{session_.requester, admission::MemoryUse::commands};
  Event output_event_;  // It is signalled when the output has drained, and at each sweep.
  std::uint64_t written_at_sweep_ = 0;
  std::uint64_t written_before_sweep_ = 0;  // It is that of the sweep before the last one.
  MonotonicTime last_output_;  // A sweep has last found then that the socket took bytes, such as a push.
  std::uint64_t received_bytes_ = 0;
  int last_read_error_ = 0;
  MonotonicTime last_read_;
  MonotonicTime last_progress_;  // Commands were last answered then, or read while none was held.
  std::size_t unrun_bytes_at_close_ = 0;
  bool is_past_bound_ = false;  // It has closed, and newer writes wait for it no longer.
  std::uint64_t counted_output_bytes_ = 0;
  MonotonicTime read_due_ = MonotonicTime::max();
  Pace request_pace_;
  Pace answer_pace_;
  std::uint64_t paced_position_ = 0;  // `answer_pace_` has counted the output up to here.
  MonotonicTime last_answer_step_;
};

}  // namespace armazem::resp
