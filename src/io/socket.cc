#include "io/socket.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>

#include "core/text.h"

namespace armazem::io {
namespace {

constexpr int backlog = 4096;

Result<std::vector<SocketAddress>> look_up(const HostPort& target, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(target.host.c_str(), std::to_string(target.port).c_str(), &hints, &found);
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owned(found, &::freeaddrinfo);
  if (error != 0) {
    const char* const why = error == EAI_SYSTEM ? std::strerror(errno) : ::gai_strerror(error);
    return fail(ErrorCode::unavailable, "cannot resolve " + target.host + ": " + why);
  }
  std::vector<SocketAddress> all;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    SocketAddress& address = all.emplace_back();
    std::memcpy(&address.bytes, one->ai_addr, one->ai_addrlen);
    address.size = one->ai_addrlen;
  }
  return all;
}

// errno tells what went wrong when the result is closed.
FileDescriptor open_listening(const SocketAddress& address, bool share_port, bool only_its_family = false) {
  FileDescriptor socket(::socket(address.bytes.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int on = 1;
  const bool only_six = only_its_family && address.bytes.ss_family == AF_INET6;
  const bool listening = socket.is_open() &&
                         (!only_six || ::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on) == 0) &&
                         ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                         (!share_port || ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEPORT, &on, sizeof on) == 0) &&
                         ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address.bytes), address.size) == 0 &&
                         ::listen(socket.get(), backlog) == 0;
  return listening ? std::move(socket) : FileDescriptor();
}

// Removes the Unix socket of a process that has ended. Otherwise, says why the path cannot be used.
std::string remove_left_behind(const std::string& path, const SocketAddress& address) {
  struct stat file{};
  if (::lstat(path.c_str(), &file) == 0 && !S_ISSOCK(file.st_mode)) return "another kind of file has this name";
  const FileDescriptor probe(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int connected = ::connect(probe.get(), reinterpret_cast<const sockaddr*>(&address.bytes), address.size);
  if (connected == 0 || errno == EAGAIN) return "another process uses it";
  if (errno == ECONNREFUSED && ::unlink(path.c_str()) == 0) return "";
  return "a file with this name cannot be removed: " + std::string(std::strerror(errno));
}

std::uint16_t port_of(const FileDescriptor& socket) {
  sockaddr_storage bound{};
  socklen_t size = sizeof bound;
  if (::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&bound), &size) != 0) return 0;
  // The port stands at the same place for both families.
  return ntohs(reinterpret_cast<const sockaddr_in*>(&bound)->sin_port);
}

// What stands before the first `mark`. The rest stays, without the mark.
std::string_view cut(std::string_view& rest, char mark) {
  const std::string_view before = rest.substr(0, rest.find(mark));
  rest.remove_prefix(std::min(before.size() + 1, rest.size()));
  return before;
}

}  // namespace

void raise_open_files_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == limit.rlim_max) return;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

std::string HostPort::text() const {
  const bool v6 = host.find(':') != std::string::npos;
  return (v6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

Result<HostPort> parse_host_port(std::string_view text, std::uint16_t default_port) {
  const auto malformed = [text] {
    return fail(ErrorCode::invalid_argument, "'" + std::string(text) + "' is not host, host:port or [IPv6]:port");
  };
  HostPort parsed{std::string(text), default_port};
  std::string_view port;
  if (text.starts_with('[')) {
    const auto end = text.find(']');
    if (end == text.npos) return malformed();
    parsed.host = text.substr(1, end - 1);
    port = text.substr(end + 1);
  } else if (const auto colon = text.find(':'); colon != text.npos) {
    parsed.host = text.substr(0, colon);
    port = text.substr(colon);
  }
  if (parsed.host.empty()) return malformed();
  if (port.empty()) return parsed;
  parsed.port = parse_digits<std::uint16_t>(port.substr(1)).value_or(0);
  if (port.front() != ':' || parsed.port == 0) return malformed();
  return parsed;
}

Result<ServerUrl> parse_server_url(std::string_view url, std::string_view scheme, std::uint16_t default_port,
                                   std::uint16_t default_tls_port) {
  // Shows no part of the URL: the password may be anywhere in a malformed one.
  const auto malformed = [scheme](const std::string& what) {
    return fail(ErrorCode::invalid_argument,
                "URL: " + what + "; expected " + std::string(scheme) + "://user:password@host:port,host:port");
  };
  ServerUrl parsed;
  const std::string_view given = cut(url, ':');
  parsed.tls = given == std::string(scheme) + 's';
  if ((given != scheme && !parsed.tls) || !url.starts_with("//")) return malformed("unknown scheme");
  std::string_view options = url.substr(2);
  std::string_view path = cut(options, '?');
  const std::size_t at = path.substr(0, path.find('/')).rfind('@');
  std::string_view login = path.substr(0, at == path.npos ? 0 : at);
  path.remove_prefix(at + 1);  // npos + 1 is 0
  const std::vector<std::string_view> hosts = split(cut(path, '/'), ',');
  if (path.find('/') != path.npos) return malformed("a '/' in the path must be percent-encoded");

  bool decoded = true;
  const auto decode = [&decoded](std::string_view part) {
    const auto text = percent_decode(part);
    decoded = decoded && text;
    return text.value_or("");
  };
  parsed.user = decode(cut(login, ':'));
  parsed.password = decode(login);
  parsed.path = decode(path);
  while (!options.empty()) {
    std::string_view value = cut(options, '&');
    const std::string_view name = cut(value, '=');
    parsed.options.emplace_back(decode(name), decode(value));
  }
  if (!decoded) return malformed("a '%' is not followed by two hexadecimal digits");
  for (const std::string_view text : hosts) {
    auto host = parse_host_port(text, parsed.tls ? default_tls_port : default_port);
    // Other clients take "host,password=…", and the log would show that as a host.
    if (!host || text.find('=') != text.npos) return malformed("a host is missing or malformed");
    parsed.hosts.push_back(std::move(*host));
  }
  return parsed;
}

bool is_ip_address(const std::string& text) noexcept {
  in6_addr bytes{};
  return ::inet_pton(AF_INET, text.c_str(), &bytes) == 1 || ::inet_pton(AF_INET6, text.c_str(), &bytes) == 1;
}

std::string SocketAddress::host_text() const {
  char host[NI_MAXHOST] = "?";
  ::getnameinfo(reinterpret_cast<const sockaddr*>(&bytes), size, host, sizeof host, nullptr, 0, NI_NUMERICHOST);
  return host;
}

Result<std::vector<SocketAddress>> resolve_blocking(const HostPort& target) { return look_up(target, 0); }

Task<Result<std::vector<SocketAddress>>> Resolver::resolve(HostPort target) {
  if (auto numeric = look_up(target, AI_NUMERICHOST)) co_return numeric;
  Executor& home = co_await this_executor();
  co_await resume_on(thread_);
  Result<std::vector<SocketAddress>> found = look_up(target, 0);
  co_await resume_on(home);
  co_return found;
}

Result<FileDescriptor> begin_connect(const SocketAddress& address) {
  FileDescriptor socket(::socket(address.bytes.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket.is_open()) return fail(ErrorCode::unavailable, std::string("no socket: ") + std::strerror(errno));
  const int on = 1;
  ::setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  ::setsockopt(socket.get(), SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  const int done = ::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address.bytes), address.size);
  if (done != 0 && errno != EINPROGRESS) {
    return fail(ErrorCode::unavailable, "cannot connect to " + address.host_text() + ": " + std::strerror(errno));
  }
  return socket;
}

Result<ListenSocket> listen_on(const std::string& address, std::uint16_t port, bool first, bool only_its_family) {
  if (!is_ip_address(address)) return fail(ErrorCode::precondition, "'" + address + "' is not an IP address");
  const auto parsed = look_up({address, port}, AI_NUMERICHOST);
  if (!parsed) return fail(ErrorCode::precondition, parsed.error().message);
  bool usable = true;
  if (first && port != 0) usable = open_listening(parsed->front(), false, only_its_family).is_open();
  FileDescriptor socket;
  if (usable) socket = open_listening(parsed->front(), true, only_its_family);
  if (!socket.is_open()) {
    return fail(ErrorCode::precondition,
                "cannot listen on " + address + " port " + std::to_string(port) + ": " + std::strerror(errno));
  }
  const std::uint16_t bound = port_of(socket);
  return ListenSocket{std::move(socket), bound};
}

Result<FileDescriptor> listen_at(const std::string& path, unsigned mode) {
  const auto refused = [&path](const std::string& why) {
    return fail(ErrorCode::precondition, "cannot listen on " + path + ": " + why);
  };
  sockaddr_un named{};
  if (path.size() >= sizeof named.sun_path) return refused("the path of a Unix socket has at most 107 bytes");
  named.sun_family = AF_UNIX;
  path.copy(named.sun_path, path.size());
  SocketAddress address{.size = sizeof named};
  std::memcpy(&address.bytes, &named, sizeof named);
  // Otherwise two servers that start together could remove each other's socket.
  const std::string lock_path = path + ".lock";
  const FileDescriptor lock(::open(lock_path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!lock.is_open() || ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
    return refused(errno == EWOULDBLOCK ? "another process uses it" : lock_path + ": " + std::strerror(errno));
  }
  FileDescriptor socket = open_listening(address, false);
  std::string why;
  if (!socket.is_open() && errno == EADDRINUSE) {
    why = remove_left_behind(path, address);
    if (why.empty()) socket = open_listening(address, false);
  }
  // A link could be there by now, if other users may write to the directory.
  const bool has_mode = socket.is_open() && ::fchmodat(AT_FDCWD, path.c_str(), mode, AT_SYMLINK_NOFOLLOW) == 0;
  if (!has_mode && why.empty()) why = std::strerror(errno);
  ::unlink(lock_path.c_str());  // the next server may run as another user
  if (!has_mode) return refused(why);
  return socket;
}

}  // namespace armazem::io
