#include "server/clients.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace armazem {

NoRoom BudgetShare::refusal(std::string_view what, std::string_view setting) const {
  std::string detail = client_is_full_ ? "this client has too many " : "all clients together have too many ";
  detail.append(what)
      .append(client_is_full_ ? ": one client may have " : ": they may have ")
      .append(std::to_string(limit()));
  detail.append(" (").append(setting).append("). Try again when some are done.");
  return {std::move(detail), limit()};
}

bool is_localhost(const PeerAddress& address) {
  static const NetworkList localhost = NetworkList::parse("127.0.0.1,::1").value_or(NetworkList());
  return localhost.contains(address);
}

std::shared_ptr<Client> Clients::find(const ClientId& id) {
  const MutexLock lock(mutex_);
  std::weak_ptr<Client>& known = known_[id];
  if (std::shared_ptr<Client> client = known.lock()) return client;
  const std::shared_ptr<Client> client(new Client, [this, id](const Client* gone) {
    delete gone;
    const MutexLock forgetting(mutex_);
    const auto entry = known_.find(id);
    if (entry != known_.end() && entry->second.expired()) known_.erase(entry);  // else it has come back meanwhile
  });
  for (std::size_t i = 0; i < loops_.size(); ++i) client->turns.emplace_back(loops_[i].turns());
  known = client;
  return client;
}

// The kernel doubles SO_RCVBUF. Unlike SO_SNDBUF, a limit of the unsent bytes does not slow a distant client.
void ConnectionBudget::limit_buffers(int listening_socket) const noexcept {
  if (socket_buffer_bytes == 0) return;
  const int half = static_cast<int>(socket_buffer_bytes / 2);
  ::setsockopt(listening_socket, SOL_SOCKET, SO_RCVBUF, &half, sizeof half);
  ::setsockopt(listening_socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &half, sizeof half);
}

}  // namespace armazem
