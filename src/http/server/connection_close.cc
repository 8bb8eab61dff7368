// The part of a connection that keeps writes in order when a client closes (admission/closed_clients.h).
#include "http/server/connection.h"

namespace armazem::http {
namespace {

// A client that closes this soon after its request does not wait for the answer, so it has not timed out.
constexpr std::chrono::milliseconds prompt_close_delay_max{50};

}  // namespace

// Returns false if the request needs no place in that order.
bool Connection::begin_write() {
  const Method method = request_.head.method;
  if (method == Method::get || method == Method::head || method == Method::options) return false;
  if (!context_.options.orders_writes) return false;
  requester_.place.join(socket_.descriptor(), request_.identity.key);
  return true;
}

// A write that has lost its place meanwhile could undo the one with which its client has gone on after a timeout.
Task<std::optional<Problem>> Connection::await_closed_clients() {
  const bool had_place = requester_.place.is_kept();
  waited_ = true;
  if (!out_.empty()) co_await send();
  enter(Phase::handling);
  const std::optional<Deadline> turn =
      co_await requester_.place.wait(Deadline::after(MonotonicClock::now(), context_.options.store_timeout));
  const bool is_late =
      requester_.place.is_kept() != had_place && socket_.hung_up_at() > request_.begun + prompt_close_delay_max;
  if (turn && !is_late) co_return std::nullopt;
  co_return Problem{"overloaded", "the write waited too long for its turn"};
}

// Newer writes do not wait for a client that is slow to read its answers.
void Connection::look_at_close(MonotonicTime now) {
  if (!requester_.place.is_kept()) return;
  const bool has_work = is_write_ || in_.unread().size() > used_ || socket_.unreceived_bytes() > 0;
  const bool is_in_store = is_write_ && phase_ == Phase::handling;
  if (!has_work || phase_ == Phase::writing || requester_.place.has_used_its_time(now, is_in_store))
    requester_.place.leave();
}

}  // namespace armazem::http
