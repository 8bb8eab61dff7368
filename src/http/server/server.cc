#include "http/server/server.h"

#include <cstdint>
#include <utility>

#include "core/assert.h"
#include "http/protocol/field_values.h"
#include "http/server/connection.h"

namespace armazem::http {
namespace {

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

Server::Server(ServerOptions options) : options_(std::move(options)) {}

Server::~Server() = default;

Result<std::unique_ptr<Server>> Server::start(ServerOptions options, io::LoopGroup& loops, Api& api,
                                              ConnectionBudget& connections, admission::Gate& gate,
                                              ServerMetrics& metrics) {
  ARMAZEM_ASSERT(metrics.size() == loops.size());
  std::unique_ptr<Server> server(new Server(std::move(options)));
  for (LoopMetrics& of_loop : metrics) {
    server->contexts_.push_back(
        std::make_unique<LoopContext>(LoopContext{api, connections.clients, gate, of_loop, server->options_}));
  }
  Result<std::unique_ptr<Listener>> listener = Listener::start(server->options_, loops, connections, *server);
  if (!listener) return fail(std::move(listener.error()));
  server->listener_ = std::move(*listener);
  return server;
}

std::unique_ptr<ClientConnection> Server::connect(io::FileDescriptor socket, const PeerAddress& peer,
                                                  const ListenerLoop& on) {
  return std::make_unique<Connection>(std::move(socket), peer, on, *contexts_[on.index]);
}

void Server::count_refusal(const ListenerLoop& on) { contexts_[on.index]->metrics.reject(Rejection::connections); }

bool Server::begin_sweep(const ListenerLoop& on) {
  LoopContext& context = *contexts_[on.index];
  context.common_headers = common_headers(options_);
  context.failure_logged = false;
  context.slow_logged = false;
  return context.gate.sweep(on.coarse_now);
}

}  // namespace armazem::http
