#include "resp/link/backpressure.h"

#include <utility>

#include "server/limit_refusals.h"

namespace armazem::resp {

Task<void> Backpressure::wait_for_client(bool command_lacks_memory) {
  Session& session = link_.session;
  Output& out = link_.out;
  const bool may_grow = session.identity.is_authenticated();
  const bool overdraft_can_help = !command_lacks_memory || !session.requester.has_overdraft();
  out.send_now();
  const Phase before = std::exchange(link_.phase, Phase::waiting_for_client);
  bool runs_on = false;
  bool is_too_large = false;
  while (out.is_waiting() && !runs_on) {
    const bool is_stuck = may_grow && link_.is_output_stuck() && link_.stays_open();
    if (is_stuck && link_.in.unread().size() >= link_.in.capacity() / 2 && link_.socket.unreceived_bytes() > 0) {
      const bool has_overdraft =
          co_await session.requester.admit(overdraft_token_, {.bytes = 1, .source = admission::Source::overdraft});
      runs_on = has_overdraft && overdraft_can_help && overdraw_for_answers();
    }
    bool has_read = false;
    if (is_stuck && !runs_on && out.is_waiting() && link_.stays_open())
      has_read = co_await reader_.read_ahead(overdraft_token_.is_overdrawn());
    if (runs_on || has_read || !out.is_waiting()) continue;
    if (!link_.is_lost()) is_too_large = is_stuck && link_.in.is_full();
    co_await output_event_.wait();
  }
  link_.phase = before;
  link_.last_progress = MonotonicClock::now();
  if (is_too_large && link_.is_lost())
    note_refusal("a client sent more than --memory-budget allows before it read its answers");
  if (!runs_on) session.shares.hold_unsent(out.unsent());
}

// KEYS and WATCH cannot wait for the client to read, so an eighth of the overdraft stays free.
bool Backpressure::overdraw_for_answers() noexcept {
  admission::Permit& answers = link_.session.shares.command_memory()->answers;
  const std::size_t unsent = link_.out.unsent();
  const std::size_t eighth = answers.guaranteed() / 8;
  const std::size_t headroom = unsent + (2 * eighth) < answers.guaranteed() ? 0 : eighth;
  const bool has_memory = answers.grow({.bytes = unsent + headroom, .source = admission::Source::overdraft});
  if (headroom > 0) answers.shrink_to(unsent);
  return has_memory;
}

Task<void> Backpressure::wait_for_queue_memory() {
  Session& session = link_.session;
  if (can_client_free_memory() && !session.shares.queue.grow_to(session.multi.queued_bytes()))
    co_await wait_for_client(true);
  co_await session.multi.wait_for_memory();
  session.activity.last_input = link_.on.coarse_now;
}

// The connection keeps the overdraft while unsent answers fill half of it, because it could not get it back.
void Backpressure::settle_overdraft() noexcept {
  if (overdraft_token_.held() == 0 || reader_.has_uncharged_input()) return;
  if (link_.out.unsent() < overdraft_token_.guaranteed() / 2) overdraft_token_.release();
}

void Backpressure::on_drained() {
  if (!is_waiting()) return;
  link_.socket.cancel();
  link_.session.requester.cancel();
  output_event_.signal();
}

void Backpressure::sweep() {
  admission::Requester& requester = link_.session.requester;
  settle_overdraft();
  // The rest of a request is not late while the connection does not ask for it.
  if (requester.is_waiting() || is_waiting()) link_.read_due = MonotonicTime::max();
  // The client may be unable to read before it has sent everything.
  if (requester.is_waiting()) link_.out.restart_timeout();
  if (!is_waiting()) return;
  if (link_.socket.hung_up()) requester.cancel();
  output_event_.signal();
}

}  // namespace armazem::resp
