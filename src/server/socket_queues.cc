#include "server/socket_queues.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>

namespace armazem {
namespace {

bool is_unix_socket(int descriptor) noexcept {
  int domain = 0;
  socklen_t size = sizeof domain;
  return ::getsockopt(descriptor, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_UNIX;
}

// `queue` is the ioctl that counts the bytes to leave out. With TLS it counts more than they were before encryption.
std::uint64_t position_before_queue(int descriptor, unsigned long queue, std::uint64_t written) noexcept {
  int queued = 0;
  if (::ioctl(descriptor, queue, &queued) != 0) return 0;  // NOLINT(cppcoreguidelines-pro-type-vararg)
  return written - std::min(written, static_cast<std::uint64_t>(queued));
}

}  // namespace

// On a Unix socket, the queue is what the client has not read. It can still read that after we have closed.
std::uint64_t arrived_position(int descriptor, std::uint64_t written) noexcept {
  const std::uint64_t position = position_before_queue(descriptor, SIOCOUTQ, written);
  return position < written && is_unix_socket(descriptor) ? written : position;
}

std::uint64_t sent_position(int descriptor, std::uint64_t written) noexcept {
  return position_before_queue(descriptor, SIOCOUTQNSD, written);
}

}  // namespace armazem
