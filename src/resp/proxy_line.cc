#include "resp/proxy_line.h"

#include <utility>

#include "core/counter_text.h"

namespace armazem::resp {

ProxyLine::Outcome ProxyLine::take(Arguments arguments, Session& session) {
  if (!std::exchange(is_allowed_, false) || arguments.front() != "PROXY") return Outcome::is_command;
  was_taken_ = true;
  const auto client = arguments.size() > 2 ? parse_address(arguments[2]) : std::nullopt;
  if (!client) return Outcome::taken;
  session.identity.come_from(*client);
  const std::int64_t port = arguments.size() > 4 ? parse_counter(arguments[4]).value_or(0) : 0;
  session.activity.peer_port = std::in_range<std::uint16_t>(port) ? static_cast<std::uint16_t>(port) : 0;
  // Another proxy has many clients, so its connections have no limit of their own.
  if (trusted_proxies_.contains(*client)) return Outcome::taken;
  named_client_ = session.services.clients.find(network_of(*client));
  place_.belong_to(&named_client_->connections);
  return place_.grow_to(1) ? Outcome::taken : Outcome::refused;
}

}  // namespace armazem::resp
