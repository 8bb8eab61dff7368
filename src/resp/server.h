// The Redis protocol, for a Listener. To its clients, each process looks like one standalone Redis.
//
// Thread rule: as Protocol.
#pragma once

#include <chrono>
#include <cstddef>
#include <limits>
#include <memory>

#include "io/tls.h"
#include "monitoring/slow_requests.h"
#include "resp/metrics.h"
#include "resp/session/services.h"
#include "server/listener.h"

namespace armazem::resp {

// What they point to must outlive the server.
struct ServerOptions {
  const io::ServerCertificate* certificate = nullptr;  // if set: TLS
  SlowRequests* slow_requests = nullptr;  // if set: learns of them
  NetworkList trusted_proxies;  // may name their client, by version 1 of the PROXY protocol
  std::chrono::milliseconds handshake_timeout{10'000};
  std::chrono::milliseconds request_timeout{30'000};  // from a request's first byte
  // After AUTH there is no such limit, because pools keep their connections.
  std::chrono::milliseconds unauthenticated_timeout{75'000};
  std::chrono::milliseconds write_timeout{30'000};  // for a client that neither sends nor reads
  // For a client that a proxy names. The listener counts all others.
  std::size_t connections_per_address_max = std::numeric_limits<std::size_t>::max();
};

class Server final : public Protocol {
 public:
  // `metrics`, made for as many loops as the listener has, must outlive the server.
  Server(Services services, ServerOptions options, ServerMetrics& metrics)
      : services_(std::move(services)), options_(std::move(options)), metrics_(metrics) {}

  [[nodiscard]] std::unique_ptr<ClientConnection> connect(io::FileDescriptor socket, const PeerAddress& peer,
                                                          const ListenerLoop& on) override;
  void count_refusal(const ListenerLoop& on) override { metrics_[on.index].refused.add(); }
  [[nodiscard]] bool begin_sweep(const ListenerLoop& on) override { return services_.gate.sweep(on.coarse_now); }

 private:
  const Services services_;
  const ServerOptions options_;
  ServerMetrics& metrics_;
  // The total is the listener's concern.
  Budget proxied_{std::numeric_limits<std::size_t>::max(), options_.connections_per_address_max};
};

}  // namespace armazem::resp
