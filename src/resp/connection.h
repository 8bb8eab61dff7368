// One client of the Redis protocol: takes all commands that have arrived, runs them, sends their answers.
//
// It goes on reading while answers wait, because a client may send a whole pipeline before it reads. It never closes
// over a command that has begun: most clients would send that again, and an INCR would count twice.
//
// Thread rule: the loop that owns the socket.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "async/event.h"
#include "async/scope.h"
#include "io/io_handle.h"
#include "resp/input.h"
#include "resp/planner.h"
#include "resp/runner.h"
#include "resp/server.h"

namespace armazem::resp {

class Connection final : public ClientConnection {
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
    all,  // that has arrived
    enough,  // for one run
    alone,  // `alone_` must follow the run
    last,  // the connection ends after the run
  };
  Task<void> serve();
  [[nodiscard]] Gathered gather();
  [[nodiscard]] bool takes_proxy_line(Arguments arguments);
  [[nodiscard]] bool admits(const PeerAddress& client);
  [[nodiscard]] RequestLimits request_limits() const noexcept;
  Task<void> finish_run(MonotonicTime begun);
  void note(const Run& done, MonotonicTime begun, const Runner::Progress& progress);
  // Empty: there is no memory for the rest of a request.
  [[nodiscard]] std::span<char> room_to_read();
  [[nodiscard]] bool goes_on_after(const io::IoResult& received);

  // ---- answers
  [[nodiscard]] std::size_t unsent() const noexcept { return out_.size() + sending_.size(); }
  void send();
  // True: the socket has not taken all of it yet.
  [[nodiscard]] bool begin_write();
  void end_write(const io::IoResult& result);
  Task<void> keep_writing();
  Task<void> linger();

  const ListenerLoop& on_;
  const ServerOptions& options_;
  LoopMetrics& metrics_;
  io::IoHandle socket_;
  bool ending_ = false;  // no further command begins
  bool lost_ = false;  // the client is gone
  Session session_;
  Planner planner_{session_};
  Runner runner_{session_};
  Input in_;
  RequestParser parser_;
  std::shared_ptr<Run> run_ = std::make_shared<Run>();
  Request alone_;
  bool may_come_by_proxy_;
  std::shared_ptr<Client> named_client_;  // the address that a proxy has named; it has the account of `named_place_`
  BudgetShare named_place_;
  bool is_refused_ = false;  // that address has too many connections

  std::string out_;  // gathers while `sending_` is sent
  std::string sending_;
  std::optional<io::WriteAll> write_;
  TaskScope writer_;

  bool reading_ = false;
  bool wakes_to_shrink_ = false;
  const MonotonicTime accepted_ = on_.coarse_now;
  MonotonicTime last_input_ = accepted_;
  MonotonicTime read_due_ = MonotonicTime::max();
  MonotonicTime write_due_ = MonotonicTime::max();
  MonotonicTime next_slow_line_ = MonotonicTime::min();
};

}  // namespace armazem::resp
