// The line by which a trusted proxy names its client: "PROXY TCP4 client server port port", version 1 of the PROXY
// protocol. The listener saw only the proxy's address, so this class counts the connection for the client.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstdint>
#include <memory>

#include "resp/protocol/request_parser.h"
#include "resp/session/session.h"

namespace armazem::resp {

class ProxyLine {
 public:
  // `is_allowed` says that the connection may begin with the line. The references must outlive this object.
  ProxyLine(bool is_allowed, const NetworkList& trusted_proxies, Budget& connections) noexcept
      : is_allowed_(is_allowed), trusted_proxies_(trusted_proxies), place_(connections) {}

  enum class Outcome : std::uint8_t {
    is_command,  // The request is not such a line.
    taken,
    refused,  // The client that it names has too many connections.
  };
  // Call it with each request. Only the first can be the line, which gives the session its address.
  [[nodiscard]] Outcome take(Arguments arguments, Session& session);
  [[nodiscard]] bool was_taken() const noexcept { return was_taken_; }
  // The connection no longer counts for the client that the line has named.
  void leave_account() noexcept { place_.leave_account(); }

 private:
  bool is_allowed_;
  bool was_taken_ = false;
  const NetworkList& trusted_proxies_;
  std::shared_ptr<Client> named_client_;  // It has the account of `place_`.
  BudgetShare place_;
};

}  // namespace armazem::resp
