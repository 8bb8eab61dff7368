// The HTTP server: a listener whose connections speak HTTP, with their options and metrics.
//
// Thread rule: `start` and the destructor on one thread that is none of the loops.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "access/addresses.h"
#include "admission/gate.h"
#include "core/result.h"
#include "http/server/metrics.h"
#include "io/io_loop.h"
#include "monitoring/slow_requests.h"
#include "server/listener.h"

namespace armazem::io {
class ServerCertificate;
}

namespace armazem::http {

struct Api;
struct LoopContext;

struct ServerOptions : ListenerOptions {
  std::size_t threads = 1;  // loops
  std::size_t connections_max = 16'384;
  std::size_t connections_per_address_max = 0;  // See ConnectionBudget for 0.
  NetworkList trusted_proxies;  // their X-Forwarded-For names the client
  const io::ServerCertificate* certificate = nullptr;  // if set: TLS. Outlives the server
  SlowRequests* slow_requests = nullptr;  // if set: learns of them. Outlives the server
  std::vector<std::string> cors_origins;  // of web pages whose scripts may use this server; "*": all
  // From a request's first byte to the end of its headers; for a TLS handshake, too.
  std::chrono::milliseconds header_timeout{10'000};
  std::chrono::milliseconds body_timeout{30'000};
  std::chrono::milliseconds idle_timeout{75'000};  // between requests
  std::chrono::milliseconds write_timeout{30'000};  // for a client that does not read its answer
  std::chrono::milliseconds store_timeout{10'000};  // A write waits this long for those of closed connections.
  bool orders_writes = true;  // Requests of a separate admin listener neither wait for closed clients nor hold writes up.
};

class Server final : public Protocol {
 public:
  // Listens and serves when it returns. precondition: the address cannot be used; the message says why.
  // All references must outlive the server; `metrics` is made for as many loops.
  static Result<std::unique_ptr<Server>> start(ServerOptions options, io::LoopGroup& loops, Api& api,
                                               ConnectionBudget& connections, admission::Gate& gate,
                                               ServerMetrics& metrics);
  // Stops without grace if that has not been done.
  ~Server() override;

  // While it drains or stops, answers carry 'Connection: close'.
  [[nodiscard]] Listener& listener() const noexcept { return *listener_; }

 private:
  explicit Server(ServerOptions options);
  std::unique_ptr<ClientConnection> connect(io::FileDescriptor socket, const PeerAddress& peer,
                                            const ListenerLoop& on) override;
  void count_refusal(const ListenerLoop& on) override;
  [[nodiscard]] bool begin_sweep(const ListenerLoop& on) override;

  const ServerOptions options_;
  std::vector<std::unique_ptr<LoopContext>> contexts_;  // one for each loop
  std::unique_ptr<Listener> listener_;
};

}  // namespace armazem::http
