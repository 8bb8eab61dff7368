#include "resp/link/delivery_watch.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "resp/limits.h"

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

// The system may have taken the whole answer, so the timeout of the output is not enough.
bool DeliveryWatch::sweep(MonotonicTime now) {
  Deliveries& deliveries = link_.deliveries;
  if (deliveries.empty()) return true;
  const std::chrono::seconds grace = proxy_reports_failures() ? proxy_failure_max : hand_over_grace;
  const std::uint64_t arrived = link_.arrived_position();
  deliveries.presume(arrived, now - grace);
  const MonotonicTime since = now - std::max<std::chrono::milliseconds>(link_.options.write_timeout, grace);
  const bool has_moved = std::max(link_.session.activity.last_input, link_.last_answer_step()) > since;
  return has_moved || !deliveries.has_any_since(since) || deliveries.have_arrived(arrived);
}

// Jedis ends every connection with a reset, which can come before the delayed acknowledgement. So after a reset, all
// that was sent counts as arrived, unless the acknowledgement was already overdue.
Task<void> DeliveryWatch::finish() {
  Deliveries& deliveries = link_.deliveries;
  const MonotonicTime end = MonotonicClock::now() + linger_timeout;
  const auto is_on_its_way = [this] {
    return !link_.is_lost() && !link_.socket.hung_up() && link_.arrived_position() < link_.out.written();
  };
  while (is_on_its_way() && MonotonicClock::now() < end) {
    co_await sleep_until(MonotonicClock::now() + acknowledgement_poll);
  }
  const int descriptor = link_.socket.descriptor();
  const bool was_reset = link_.last_read_error() == ECONNRESET || has_unread_reset(descriptor);
  const bool reset_acknowledges = was_reset && !is_retransmitting(descriptor);
  const bool proxy_has_failed =
      was_reset && proxy_reports_failures() && deliveries.has_any_since(MonotonicClock::now() - proxy_failure_min);
  if (!proxy_has_failed) deliveries.presume(reset_acknowledges ? link_.sent_position() : link_.arrived_position());
  if (deliveries.empty()) co_return;
  deliveries.give_back_all();
  reset_at_close(descriptor);
  link_.session.presence.lose();
}

}  // namespace armazem::resp
