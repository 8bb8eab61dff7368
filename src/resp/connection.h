// One client of the Redis protocol. It reads all commands that have arrived, plans them as a run, has the gate admit that, and
// submits it. The parts in link/ do the work of each step.
//
// It goes on reading while answers wait, because a client may send a whole pipeline before it reads. It never closes
// over a command that has begun: most clients would send that again, and an INCR would count twice. Nothing is read while a
// command waits, but the loop still learns when the client closes.
//
// Thread rule: the loop that owns the socket.
#pragma once

#include <optional>
#include <string>

#include "resp/execution/plain_gets.h"
#include "resp/execution/planner.h"
#include "resp/link/backpressure.h"
#include "resp/link/delivery_watch.h"
#include "resp/link/link.h"
#include "resp/link/request_reader.h"
#include "resp/link/submitter.h"
#include "resp/proxy_line.h"
#include "resp/server.h"

namespace armazem::resp {

class Connection final : public ClientConnection, private Outlet {
 public:
  // The references must outlive the connection.
  Connection(io::FileDescriptor socket, const PeerAddress& peer, const ListenerLoop& on, const Services& services,
             const ServerOptions& options, LoopMetrics& metrics, Budget& proxied);

  Task<void> run(std::optional<NoRoom> refusal) override;
  void sweep(MonotonicTime now) override;
  void begin_stop() override;
  void abort() override;

 private:
  enum class Read : std::uint8_t {
    received,
    interrupted,  // It has waited for something else, so the state may have changed.
    ended,
  };
  enum class Planned : std::uint8_t {
    all,  // The run has all requests that have arrived.
    enough,  // The run is full, and more requests may be in the input.
    exclusive,  // `request_` must follow the run.
    last,  // The connection ends after the run.
  };

  Task<void> serve();
  Task<Read> read();
  [[nodiscard]] bool must_settle_before_read() noexcept;
  [[nodiscard]] Planned plan(MonotonicTime begun);
  [[nodiscard]] Planned plan_requests(Run& run);
  void admit(Planned planned);
  Task<void> submit_exclusive();
  void send(Planned planned);
  Task<void> leave();

  void on_drained();
  // Returns false if the connection must end, because others need its memory.
  [[nodiscard]] bool sweep_memory(MonotonicTime now);
  void sweep_idle(MonotonicTime now);

  [[nodiscard]] std::string& push_buffer() noexcept override { return link_.out.buffer(); }
  std::size_t send_pushed() override;
  void disconnect() override { abort(); }
  void end_after_answers() override;
  bool unblock(Unblocking how) override { return submitter_.blocking().unblock(how); }
  [[nodiscard]] std::size_t unsent() const noexcept override { return link_.out.unsent(); }
  [[nodiscard]] bool stays_open() const noexcept override { return link_.stays_open(); }

  Session session_;
  Link link_;
  ProxyLine proxy_line_;
  RequestReader reader_{link_};
  Planner planner_{session_};
  PlainGets plain_gets_{session_, link_.metrics};
  Backpressure backpressure_{link_, reader_};
  Submitter submitter_{link_, reader_, backpressure_};
  DeliveryWatch delivery_watch_{link_, proxy_line_};
  Request request_;  // It is the last one that was parsed.
};

}  // namespace armazem::resp
