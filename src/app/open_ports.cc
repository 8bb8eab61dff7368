#include "app/open_ports.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "adapters/rocksdb/examination.h"
#include "app/redis_server_settings.h"

namespace armazem {
namespace {

std::filesystem::path ports_file(const Settings& settings) {
  return std::filesystem::path(settings.rocksdb.path) / "PORTS";
}

// It only binds, because a health check must not find the port open. Only a failure asks the real call for its error.
Result<void> check_port_is_free(const std::string& address, std::uint16_t port, bool only_its_family = false) {
  const auto found = io::resolve_blocking({address, port});
  if (port == 0 || !found) return {};
  const io::SocketAddress& first = found->front();
  const io::FileDescriptor probe(::socket(first.bytes.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  ::setsockopt(probe.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (only_its_family) ::setsockopt(probe.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
  if (::bind(probe.get(), reinterpret_cast<const sockaddr*>(&first.bytes), first.size) == 0) return {};
  const Result<io::ListenSocket> tried = io::listen_on(address, port, true, only_its_family);
  return tried ? Result<void>() : fail(tried.error());
}

}  // namespace

Result<void> check_ports_are_free(const Settings& settings) {
  if (!settings.admin_address.empty()) {
    Result<void> free = check_port_is_free(settings.admin_address, settings.admin_port);
    if (!free) return fail(std::move(free.error()).with_context("--admin-listen"));
  }
  const std::uint16_t redis_port = settings.redis_port.value_or(0);
  if (settings.as_redis) {
    for (const drop_in::BindAddress& one : settings.as_redis->addresses) {
      Result<void> free = check_port_is_free(one.address, redis_port, true);
      if (!free) return fail(std::move(free.error()).with_context("port, bind"));
    }
  } else if (Result<void> free = check_port_is_free(settings.server.address, redis_port); !free) {
    return fail(std::move(free.error()).with_context("--redis-port"));
  }
  return check_port_is_free(settings.server.address, settings.server.port);
}

void note_open_ports(const Settings& settings, const OpenPorts& ports) {
  if (settings.store != StoreKind::rocksdb) return;
  ::unlink(ports_file(settings).c_str());
  std::ofstream out(ports_file(settings));
  out << ports.authenticates << '\n';
  for (const io::HostPort& one : ports.addresses) out << one.host << ' ' << one.port << '\n';
}

std::optional<OpenPorts> find_open_ports(const Settings& settings) {
  if (settings.store != StoreKind::rocksdb || !is_in_use(settings.rocksdb.path)) return std::nullopt;
  std::ifstream in(ports_file(settings));
  OpenPorts ports;
  if (!(in >> ports.authenticates)) return std::nullopt;
  for (io::HostPort one; in >> one.host >> one.port;) ports.addresses.push_back(one);
  return ports;
}

}  // namespace armazem
