// Accepts and watches the connections of one protocol: on every loop a listening socket of its own (SO_REUSEPORT), and
// its own connections. It takes no part in requests.
//
// Thread rule: `start` and the stop from one thread that is none of the loops.
#pragma once

#include <boost/intrusive/list_hook.hpp>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "access/addresses.h"
#include "async/task.h"
#include "core/result.h"
#include "core/time.h"
#include "io/io_loop.h"
#include "io/socket.h"
#include "server/clients.h"

namespace armazem {

struct ListenerOptions {
  std::string address = "127.0.0.1";
  std::uint16_t port = 8000;  // 0: any free one
  std::string socket_path;    // if set: also listens on this Unix socket
  // The last loop passes the connections of this machine's own clients to the other loops. Such a client needs a core,
  // too. When it has to share one with a loop, batches get smaller and each of them wakes more threads.
  bool leaves_core_to_local_clients = false;
  bool has_port = true;  // Without it, there is only the Unix socket.
  bool only_its_family = false;  // See io::listen_on.
  unsigned socket_mode = 0666;
};

// What a listener tells its connections on one loop. Outlives them.
struct ListenerLoop {
  io::IoLoop& loop;
  std::size_t index;
  const std::atomic<bool>& draining;  // clients should move to another server
  MonotonicTime coarse_now = MonotonicClock::now();  // as of the last sweep: exact enough for timeouts
  bool stopping = false;  // no new request is waited for
};

// Thread rule: the loop that owns the socket.
class ClientConnection
    : public boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
 public:
  virtual ~ClientConnection() = default;

  // Until the client, an error or a timeout ends the connection. A `refusal` is the only answer.
  virtual Task<void> run(std::optional<NoRoom> refusal) = 0;
  // A few times per second: ends what has waited too long.
  virtual void sweep(MonotonicTime now) = 0;
  // Closes now if no request is being served; else after its answer.
  virtual void begin_stop() = 0;
  // The grace time is over.
  virtual void abort() = 0;

  // The connection leaves the account of its address when it is authenticated. It is null if every connection counts.
  BudgetShare* exemptible_place = nullptr;
};

// Thread rule: called by every loop at the same time.
class Protocol {
 public:
  virtual ~Protocol() = default;

  [[nodiscard]] virtual std::unique_ptr<ClientConnection> connect(io::FileDescriptor socket, const PeerAddress& peer,
                                                                  const ListenerLoop& on) = 0;
  // A connection got no place. It may be closed without `connect`.
  virtual void count_refusal(const ListenerLoop& on) = 0;
  // Before the connections of that loop are swept, and before its first is accepted. Returns true if the next sweep
  // should come soon.
  [[nodiscard]] virtual bool begin_sweep(const ListenerLoop& on) = 0;
};

class Listener {
 public:
  // Listens and serves when it returns. precondition: the address cannot be used; the message says why.
  // `loops`, `budget` and `protocol` must outlive the listener.
  static Result<std::unique_ptr<Listener>> start(const ListenerOptions& options, io::LoopGroup& loops,
                                                 ConnectionBudget& budget, Protocol& protocol);
  // Stops without grace if that has not been done.
  ~Listener();

  [[nodiscard]] std::uint16_t port() const noexcept { return port_; }
  // Sets ListenerLoop::draining. Gives a load balancer time to notice before the stop.
  void drain() noexcept { draining_.store(true, std::memory_order_relaxed); }
  // Closes the listening sockets and idle connections, lets requests in flight end, and after the grace time cuts what
  // is left. Returns at once, so that several listeners can stop at the same time.
  void begin_stop(std::chrono::milliseconds grace);
  // After `begin_stop`: blocks until all connections are closed. Returns how many were cut.
  std::size_t join();
  // Both.
  std::size_t stop(std::chrono::milliseconds grace);

 private:
  class OnLoop;
  Listener(ConnectionBudget& budget, Protocol& protocol);

  ConnectionBudget& budget_;
  Protocol& protocol_;
  std::atomic<bool> draining_{false};
  std::vector<std::unique_ptr<OnLoop>> on_loops_;
  bool leaves_core_to_local_clients_ = false;
  std::uint16_t port_ = 0;
};

}  // namespace armazem
