#include "http/server/server.h"

#include <boost/intrusive/list.hpp>

#include <cstring>

#include "async/scope.h"
#include "core/assert.h"
#include "http/protocol/field_values.h"
#include "http/server/api.h"
#include "http/server/connection.h"
#include "io/log.h"
#include "io/socket.h"

namespace armazem::http {
namespace {

constexpr std::chrono::milliseconds sweep_interval{200};
constexpr std::chrono::milliseconds accept_pause{100};  // when the process is out of descriptors
constexpr std::chrono::minutes accept_warning_interval{1};
// Connections beyond the bound that may wait for their refusal; more are closed without an answer.
constexpr std::size_t refusals_max = 64;
constexpr std::size_t refusals_per_address_max = 16;

// The headers of every answer. A browser must not guess types, nor let pages of other origins embed a value as a script
// or a picture; after one answer by TLS it uses nothing else for a year.
std::string common_headers(const ServerOptions& options) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  std::string lines = "\r\nDate: ";  // after the status
  append_http_date(lines, static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::seconds>(now).count()));
  lines.append("\r\nX-Content-Type-Options: nosniff\r\nCross-Origin-Resource-Policy: same-origin\r\n");
  if (options.certificate != nullptr) lines.append("Strict-Transport-Security: max-age=31536000\r\n");
  return lines;
}

}  // namespace

// What the server has on one loop: a listening socket and its connections.
class Server::LoopServer {
 public:
  LoopServer(io::IoLoop& loop, Server& server, Api& api, Budgets& budgets, ServerMetrics& all, std::size_t index)
      : server_(server),
        context_{loop, index, api, server.clients_, budgets, all[index], server.options_, server.closing_},
        scope_(loop) {}

  // The port that is listened on: the given one, or the one that was free when 0 was given.
  Result<std::uint16_t> listen(std::uint16_t port, bool first) {
    Result<io::ListenSocket> socket = io::listen_on(context_.options.address, port, first);
    if (!socket) return fail(std::move(socket.error()));
    listener_ = std::make_unique<io::IoHandle>(std::move(socket->descriptor), context_.loop);
    return socket->port;
  }

  // For all loops, which take its connections in turn.
  Result<void> listen_at(const std::string& path) {
    Result<io::FileDescriptor> socket = io::listen_at(path);
    if (!socket) return fail(std::move(socket.error()));
    shared_listener_ = std::make_unique<io::IoHandle>(std::move(*socket), context_.loop);
    return {};
  }

  void start() {
    running_.start(context_.loop, sweep_all());  // first, because it also writes the headers of every answer
    running_.start(context_.loop, accept_all(*listener_));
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
    listener_->cancel();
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
      LoopServer& taker = &listener == shared_listener_.get() ? server_.next_loop_server() : *this;
      if (&taker == this) {
        scope_.spawn(serve(std::move(accept.socket)));
      } else {
        taker.running_.start(taker.context_.loop, taker.take(std::move(accept.socket)));
      }
    }
    listener.close();
  }

  Task<void> take(io::FileDescriptor socket) {
    if (!context_.stopping) scope_.spawn(serve(std::move(socket)));
    co_return;
  }

  // A trusted proxy has many clients: of its connections only the total counts.
  Task<void> serve(io::FileDescriptor socket) {
    const PeerAddress peer = peer_of(socket.get());
    const std::shared_ptr<Client> client = context_.clients.find(network_of(peer));
    BudgetShare place(server_.places_);
    BudgetShare refusal(server_.refusals_);
    if (!context_.options.trusted_proxies.contains(peer)) place.belong_to(&client->connections);
    const bool has_place = place.grow_to(1);
    if (!has_place) {
      context_.metrics.reject(Rejection::connections);
      refusal.belong_to(&client->refusals);
      if (!refusal.grow_to(1)) co_return;  // the socket closes here
    }
    Connection connection(std::move(socket), peer, context_);
    connections_.push_back(connection);
    context_.metrics.connections.add();
    context_.metrics.accepted.add();
    std::optional<Problem> no_place;
    if (!has_place) {
      const std::string_view setting = place.client_is_full() ? "--connections-per-address" : "--max-connections";
      no_place = place.refusal("too-many-connections", "connections", setting);
    }
    co_await connection.run(std::move(no_place));
    context_.metrics.connections.subtract();
  }

  Task<void> sweep_all() {
    while (!context_.stopping || !connections_.empty()) {
      const MonotonicTime now = MonotonicClock::now();
      context_.common_headers = common_headers(context_.options);
      context_.coarse_now = now;
      context_.failure_logged = false;
      context_.slow_logged = false;
      const bool over = now >= grace_end_;
      for (auto next = connections_.begin(); next != connections_.end();) {
        Connection& connection = *next++;
        if (over) {
          ++cut_;
          connection.abort();
        } else {
          connection.sweep(now);
        }
      }
      if (over) grace_end_ = MonotonicTime::max();
      if (context_.loop_index == 0) context_.api.tick(scope_, now);
      co_await sleep_until(now + (context_.stopping ? sweep_interval / 10 : sweep_interval));
    }
    co_await scope_.join();
  }

  Server& server_;
  LoopContext context_;
  std::unique_ptr<io::IoHandle> listener_;
  std::unique_ptr<io::IoHandle> shared_listener_;  // the first loop's: the Unix socket
  TaskScope scope_;
  boost::intrusive::list<Connection, boost::intrusive::constant_time_size<false>> connections_;
  MonotonicTime grace_end_ = MonotonicTime::max();
  std::size_t cut_ = 0;
  BackgroundTasks running_;
};

Server::Server(ServerOptions options, io::LoopGroup& loops)
    : options_(std::move(options)),
      clients_(loops),
      places_(options_.connections_max, options_.connections_per_address_max > 0
                                            ? options_.connections_per_address_max
                                            : std::max<std::size_t>(1, options_.connections_max / 4)),
      refusals_(refusals_max, refusals_per_address_max) {}

Result<std::unique_ptr<Server>> Server::start(ServerOptions options, io::LoopGroup& loops, Api& api, Budgets& budgets,
                                              ServerMetrics& metrics) {
  ARMAZEM_ASSERT(metrics.size() == loops.size());
  std::unique_ptr<Server> server(new Server(std::move(options), loops));
  std::uint16_t port = server->options_.port;
  for (std::size_t i = 0; i < loops.size(); ++i) {
    auto one = std::make_unique<LoopServer>(loops[i], *server, api, budgets, metrics, i);
    // The first decides the port when any will do.
    const Result<std::uint16_t> listening = one->listen(port, i == 0);
    if (!listening) return fail(listening.error());
    port = *listening;
    server->loop_servers_.push_back(std::move(one));
  }
  server->port_ = port;
  if (const std::string& path = server->options_.socket_path; !path.empty()) {
    if (const Result<void> listening = server->loop_servers_.front()->listen_at(path); !listening) {
      return fail(listening.error());
    }
  }
  for (const auto& one : server->loop_servers_) one->start();
  return server;
}

Server::~Server() { stop(std::chrono::milliseconds(0)); }

std::size_t Server::stop(std::chrono::milliseconds grace) {
  drain();
  std::size_t cut = 0;
  for (auto& one : loop_servers_) one->begin_stop(MonotonicClock::now() + grace);
  for (auto& one : loop_servers_) cut += one->join();
  loop_servers_.clear();
  return cut;
}

}  // namespace armazem::http
