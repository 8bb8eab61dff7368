#include "resp/socket_ends.h"

#include <netdb.h>
#include <sys/socket.h>

#include <array>

#include "core/counter_text.h"
#include "io/socket.h"

namespace armazem::resp {
namespace {

// `ask` is getsockname or getpeername.
template <class Ask>
io::HostPort socket_end(int descriptor, Ask ask) {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  if (ask(descriptor, address, &size) != 0) return {};
  const int options = NI_NUMERICHOST | NI_NUMERICSERV;
  if (::getnameinfo(address, size, host.data(), NI_MAXHOST, port.data(), NI_MAXSERV, options) != 0) return {};
  return {host.data(), static_cast<std::uint16_t>(parse_counter(port.data()).value_or(0))};
}

}  // namespace

void note_socket_ends(int descriptor, Activity& activity) {
  const io::HostPort local = socket_end(descriptor, ::getsockname);
  activity.descriptor = descriptor;
  activity.local_host = local.host;
  activity.local_port = local.port;
  activity.peer_port = socket_end(descriptor, ::getpeername).port;
}

}  // namespace armazem::resp
