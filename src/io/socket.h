// Descriptors, addresses, and TCP sockets that connect or listen.
#pragma once

#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "async/task.h"
#include "core/result.h"
#include "io/thread_pool.h"

namespace armazem::io {

// Owns a file descriptor.
class FileDescriptor {
 public:
  FileDescriptor() noexcept = default;
  explicit FileDescriptor(int descriptor) noexcept : descriptor_(descriptor) {}
  FileDescriptor(FileDescriptor&& other) noexcept : descriptor_(std::exchange(other.descriptor_, -1)) {}
  FileDescriptor& operator=(FileDescriptor&& other) noexcept {
    if (this != &other) {
      reset();
      descriptor_ = std::exchange(other.descriptor_, -1);
    }
    return *this;
  }
  ~FileDescriptor() { reset(); }

  [[nodiscard]] int get() const noexcept { return descriptor_; }
  [[nodiscard]] bool is_open() const noexcept { return descriptor_ >= 0; }
  void reset() noexcept {
    if (descriptor_ >= 0) ::close(std::exchange(descriptor_, -1));
  }

 private:
  int descriptor_ = -1;
};

inline constexpr int end_of_stream = -1;  // beside the values of errno

// What became of one attempt to receive or to send. EAGAIN: the socket is not ready.
struct IoResult {
  int error = 0;
  std::size_t bytes = 0;
};

// Each connection and each table file needs a descriptor, and the soft limit of most shells is 1,024.
void raise_open_files_limit();

struct HostPort {
  std::string host;  // a name or an address; IPv6 without brackets
  std::uint16_t port = 0;
  [[nodiscard]] std::string text() const;  // "host:port", "[::1]:port"
  friend auto operator<=>(const HostPort&, const HostPort&) = default;
};

// "host", "host:port", "[v6]:port". invalid_argument says what is wrong.
[[nodiscard]] Result<HostPort> parse_host_port(std::string_view text, std::uint16_t default_port);

// scheme://user:password@host1:port1,host2:port2/path?name=value&…, with all parts decoded.
struct ServerUrl {
  bool tls = false;
  std::string user;
  std::string password;
  std::vector<HostPort> hosts;  // at least one
  std::string path;  // without the first '/'
  std::vector<std::pair<std::string, std::string>> options;
};

// With TLS, the URL has an 's' after `scheme`. invalid_argument says what is wrong and never shows the password.
[[nodiscard]] Result<ServerUrl> parse_server_url(std::string_view url, std::string_view scheme,
                                                 std::uint16_t default_port, std::uint16_t default_tls_port);

[[nodiscard]] bool is_ip_address(const std::string& text) noexcept;

struct SocketAddress {
  sockaddr_storage bytes{};
  socklen_t size = 0;
  [[nodiscard]] std::string host_text() const;  // numeric
};

// Like Resolver::resolve, but it blocks.
[[nodiscard]] Result<std::vector<SocketAddress>> resolve_blocking(const HostPort& target);

// Names to addresses. The system's resolver blocks, so it has a thread of its own.
//
// Thread rule: any executor; resumes its awaiter on the awaiter's own.
class Resolver {
 public:
  Resolver() : thread_("resolve", 1) {}
  // At least one address, in the system's order. unavailable: the message says why. Numeric hosts are answered at once.
  Task<Result<std::vector<SocketAddress>>> resolve(HostPort target);

 private:
  ThreadPool thread_;
};

// A TCP socket (TCP_NODELAY, keep-alive) that has begun to connect; wait with `Connected` (io/io_handle.h).
[[nodiscard]] Result<FileDescriptor> begin_connect(const SocketAddress& address);

struct ListenSocket {
  FileDescriptor descriptor;
  std::uint16_t port = 0;
};

// A listening TCP socket that shares its port with others of this process (SO_REUSEPORT). `first`: also make sure
// that no other process has the port, which SO_REUSEPORT would not report. precondition: the message says why.
// Without `only_its_family`, the address :: may also take the connections of IPv4.
[[nodiscard]] Result<ListenSocket> listen_on(const std::string& address, std::uint16_t port, bool first,
                                             bool only_its_family = false);

// A listening Unix socket with the permissions `mode`. Replaces one that a dead process has left.
// precondition: the message says why.
[[nodiscard]] Result<FileDescriptor> listen_at(const std::string& path, unsigned mode = 0666);

}  // namespace armazem::io
