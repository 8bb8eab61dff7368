// The part of a connection that learns from its socket whether the answers of blocking pops have arrived. deliveries.h
// has the rules.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <cerrno>

#include "resp/connection.h"
#include "resp/limits.h"
#include "server/socket_queues.h"

namespace armazem::resp {
namespace {

constexpr std::chrono::milliseconds acknowledgement_poll{10};

bool has_unread_reset(int descriptor) noexcept {
  int error = 0;
  socklen_t size = sizeof error;
  return ::getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &size) == 0 && error == ECONNRESET;
}

bool is_retransmitting(int descriptor) noexcept {
  tcp_info info{};
  socklen_t size = sizeof info;
  return ::getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 || info.tcpi_retransmits > 0;
}

// The system then drops what it has not delivered yet.
void reset_at_close(int descriptor) noexcept {
  const ::linger none{.l_onoff = 1, .l_linger = 0};
  ::setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &none, sizeof none);
}

}  // namespace

std::uint64_t Connection::arrived_position() const noexcept {
  return armazem::arrived_position(socket_.descriptor(), out_.written());
}

std::uint64_t Connection::sent_position() const noexcept {
  return armazem::sent_position(socket_.descriptor(), out_.written());
}

// A proxy resets a connection whose answer it cannot pass on.
bool Connection::proxy_reports_failures() const noexcept { return proxy_line_.was_taken(); }

std::chrono::seconds Connection::delivery_grace() const noexcept {
  return proxy_reports_failures() ? proxy_failure_max : hand_over_grace;
}

// The system may have taken the whole answer, so the timeout of the output is not enough.
bool Connection::is_delivery_overdue(MonotonicTime now) const noexcept {
  const MonotonicTime since = now - std::max<std::chrono::milliseconds>(options_.write_timeout, delivery_grace());
  return std::max(session_.activity.last_input, last_answer_step_) <= since && deliveries_.has_any_since(since) &&
         !deliveries_.have_arrived(arrived_position());
}

// Jedis ends every connection with a reset, which can come before the delayed acknowledgement. So after a reset, all
// that was sent counts as arrived, unless the acknowledgement was already overdue.
Task<void> Connection::end_deliveries() {
  const MonotonicTime end = MonotonicClock::now() + linger_timeout;
  const auto is_on_its_way = [this] { return !is_lost() && !socket_.hung_up() && arrived_position() < out_.written(); };
  while (is_on_its_way() && MonotonicClock::now() < end) {
    co_await sleep_until(MonotonicClock::now() + acknowledgement_poll);
  }
  const int descriptor = socket_.descriptor();
  const bool is_reset = last_read_error_ == ECONNRESET || has_unread_reset(descriptor);
  const bool reset_acknowledges = is_reset && !is_retransmitting(descriptor);
  const bool proxy_has_failed =
      is_reset && proxy_reports_failures() && deliveries_.has_any_since(MonotonicClock::now() - proxy_failure_min);
  if (!proxy_has_failed) deliveries_.presume(reset_acknowledges ? sent_position() : arrived_position());
  if (deliveries_.empty()) co_return;
  deliveries_.give_back_all();
  reset_at_close(descriptor);
  session_.presence.lose();
}

}  // namespace armazem::resp
