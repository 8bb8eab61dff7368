#include "server/listener.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <boost/intrusive/list.hpp>

#include <cstring>

#include "async/scope.h"
#include "io/io_handle.h"
#include "io/log.h"
#include "io/socket.h"
#include "server/limit_refusals.h"

namespace armazem {
namespace {

constexpr std::chrono::milliseconds sweep_interval{200};
constexpr std::chrono::seconds noticeable_pause{1};
constexpr std::chrono::milliseconds accept_pause{100};  // when the process is out of descriptors
constexpr std::chrono::minutes accept_warning_interval{1};

}  // namespace

// What a listener has on one loop: a listening socket and its connections.
class Listener::OnLoop {
 public:
  OnLoop(Listener& owner, io::IoLoop& loop, std::size_t index)
      : owner_(owner), context_{loop, index, owner.draining_}, scope_(loop) {}

  // The port that is listened on: the given one, or the one that was free when 0 was given.
  Result<std::uint16_t> listen(const ListenerOptions& options, std::uint16_t port, bool first) {
    Result<io::ListenSocket> socket = io::listen_on(options.address, port, first, options.only_its_family);
    if (!socket) return fail(std::move(socket.error()));
    owner_.budget_.limit_buffers(socket->descriptor.get());
    listener_ = std::make_unique<io::IoHandle>(std::move(socket->descriptor), context_.loop);
    return socket->port;
  }

  // For all loops, which take its connections in turn.
  Result<void> listen_at(const std::string& path, unsigned mode) {
    Result<io::FileDescriptor> socket = io::listen_at(path, mode);
    if (!socket) return fail(std::move(socket.error()));
    shared_listener_ = std::make_unique<io::IoHandle>(std::move(*socket), context_.loop);
    return {};
  }

  void start() {
    running_.start(context_.loop, sweep_all());  // first: Protocol::begin_sweep promises it
    if (listener_) running_.start(context_.loop, accept_all(*listener_));
    if (shared_listener_) running_.start(context_.loop, accept_all(*shared_listener_));
  }

  // From outside the loop.
  void begin_stop(MonotonicTime grace_end) { running_.start(context_.loop, stop_within(grace_end)); }

  std::size_t join() {
    running_.wait();
    return cut_;
  }

 private:
  Task<void> stop_within(MonotonicTime grace_end) {
    context_.stopping = true;
    grace_end_ = grace_end;
    if (listener_) listener_->cancel();
    if (shared_listener_) shared_listener_->cancel();  // the file stays: it may already be another server's
    for (auto next = connections_.begin(); next != connections_.end();) (next++)->begin_stop();
    co_return;
  }

  Task<void> accept_all(io::IoHandle& listener) {
    MonotonicTime next_warning = MonotonicTime::min();
    while (!context_.stopping) {
      io::AcceptNext accept(listener);
      const int error = co_await accept;
      if (context_.stopping) break;
      if (error != 0) {
        const MonotonicTime now = MonotonicClock::now();
        if (now >= next_warning) {
          log::warn("accept failed", {{"error", std::strerror(error)}});
          next_warning = now + accept_warning_interval;
        }
        co_await sleep_until(now + accept_pause);
        continue;
      }
      OnLoop& taker = taker_of(listener, accept.socket);
      if (&taker == this) {
        scope_.spawn(serve(std::move(accept.socket)));
      } else {
        taker.running_.start(taker.context_.loop, taker.take(std::move(accept.socket)));
      }
    }
    listener.close();
  }

  OnLoop& taker_of(const io::IoHandle& listener, const io::FileDescriptor& socket) {
    const auto& loops = owner_.on_loops_;
    if (&listener == shared_listener_.get()) return *loops[passed_on_++ % loops.size()];
    const bool is_spared = owner_.leaves_core_to_local_clients_ && loops.size() > 1 && loops.back().get() == this;
    return is_spared && is_loopback(peer_of(socket.get())) ? *loops[passed_on_++ % (loops.size() - 1)] : *this;
  }

  Task<void> take(io::FileDescriptor socket) {
    if (!context_.stopping) scope_.spawn(serve(std::move(socket)));
    co_return;
  }

  Task<void> serve(io::FileDescriptor socket) {
    ConnectionBudget& budget = owner_.budget_;
    const PeerAddress peer = peer_of(socket.get());
    const std::shared_ptr<Client> client = budget.clients.find(network_of(peer));
    BudgetShare place(budget.places);
    BudgetShare refusal(budget.refusals);
    const bool is_exempt = budget.exempts_known_clients && is_localhost(peer);
    if (!is_exempt && !budget.trusted_proxies.contains(peer)) place.belong_to(&client->connections);
    std::optional<NoRoom> no_place;
    if (!budget.has_memory()) {
      no_place = NoRoom{note_refusal("the container's memory limit leaves no room for more connections"),
                        budget.places.used()};
    } else if (!place.grow_to(1)) {
      const std::string_view setting = place.client_is_full() ? "--connections-per-address" : "--max-connections";
      no_place = place.refusal("connections", setting);
    }
    if (no_place) {
      owner_.protocol_.count_refusal(context_);
      refusal.belong_to(&client->refusals);
      if (!refusal.grow_to(1)) co_return;  // the socket closes here
    }
    const int on = 1;
    ::setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    const std::unique_ptr<ClientConnection> connection = owner_.protocol_.connect(std::move(socket), peer, context_);
    if (budget.exempts_known_clients) connection->exemptible_place = &place;
    connections_.push_back(*connection);
    co_await connection->run(std::move(no_place));
  }

  Task<void> sweep_all() {
    while (!context_.stopping || !connections_.empty()) {
      const MonotonicTime now = MonotonicClock::now();
      context_.coarse_now = now;
      const bool hurries = owner_.protocol_.begin_sweep(context_);
      const bool over = now >= grace_end_;
      for (auto next = connections_.begin(); next != connections_.end();) {
        ClientConnection& connection = *next++;
        if (over) {
          ++cut_;
          connection.abort();
        } else {
          connection.sweep(now);
        }
      }
      if (over) grace_end_ = MonotonicTime::max();
      co_await sleep_until(now + (context_.stopping || hurries ? sweep_interval / 10 : sweep_interval));
      // A pause of the server is no silence of its clients, so the connections first read what has arrived meanwhile.
      context_.coarse_now = MonotonicClock::now();
      if (context_.coarse_now > now + noticeable_pause) co_await sleep_until(context_.coarse_now + sweep_interval);
    }
    co_await scope_.join();
  }

  Listener& owner_;
  ListenerLoop context_;
  std::unique_ptr<io::IoHandle> listener_;
  std::unique_ptr<io::IoHandle> shared_listener_;  // the first loop's: the Unix socket
  TaskScope scope_;
  boost::intrusive::list<ClientConnection, boost::intrusive::constant_time_size<false>> connections_;
  MonotonicTime grace_end_ = MonotonicTime::max();
  std::size_t cut_ = 0;
  std::size_t passed_on_ = 0;  // The other loops take such connections in turn.
  BackgroundTasks running_;
};

Listener::Listener(ConnectionBudget& budget, Protocol& protocol) : budget_(budget), protocol_(protocol) {}

Result<std::unique_ptr<Listener>> Listener::start(const ListenerOptions& options, io::LoopGroup& loops,
                                                  ConnectionBudget& budget, Protocol& protocol) {
  std::unique_ptr<Listener> listener(new Listener(budget, protocol));
  std::uint16_t port = options.port;
  for (std::size_t i = 0; i < loops.size(); ++i) {
    const auto& one = listener->on_loops_.emplace_back(std::make_unique<OnLoop>(*listener, loops[i], i));
    if (!options.has_port) continue;
    // The first decides the port when any will do.
    const Result<std::uint16_t> listening = one->listen(options, port, i == 0);
    if (!listening) return fail(listening.error());
    port = *listening;
  }
  listener->port_ = port;
  listener->leaves_core_to_local_clients_ = options.leaves_core_to_local_clients;
  if (const std::string& path = options.socket_path; !path.empty()) {
    if (const Result<void> listening = listener->on_loops_.front()->listen_at(path, options.socket_mode); !listening) {
      return fail(listening.error());
    }
  }
  for (const auto& one : listener->on_loops_) one->start();
  return listener;
}

Listener::~Listener() { stop(std::chrono::milliseconds(0)); }

void Listener::begin_stop(std::chrono::milliseconds grace) {
  drain();
  for (auto& one : on_loops_) one->begin_stop(MonotonicClock::now() + grace);
}

std::size_t Listener::join() {
  std::size_t cut = 0;
  for (auto& one : on_loops_) cut += one->join();
  on_loops_.clear();
  return cut;
}

std::size_t Listener::stop(std::chrono::milliseconds grace) {
  begin_stop(grace);
  return join();
}

}  // namespace armazem
