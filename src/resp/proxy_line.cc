#include "resp/proxy_line.h"

#include <utility>

namespace armazem::resp {

ProxyLine::Outcome ProxyLine::take(Arguments arguments, Session& session) {
  if (!std::exchange(is_allowed_, false) || arguments.front() != "PROXY") return Outcome::is_command;
  const auto client = arguments.size() > 2 ? parse_address(arguments[2]) : std::nullopt;
  if (!client) return Outcome::taken;
  session.identity.come_from(*client);
  // Another proxy has many clients, so its connections have no limit of their own.
  if (trusted_proxies_.contains(*client)) return Outcome::taken;
  named_client_ = session.services.clients.find(network_of(*client));
  place_.belong_to(&named_client_->connections);
  return place_.grow_to(1) ? Outcome::taken : Outcome::refused;
}

}  // namespace armazem::resp
