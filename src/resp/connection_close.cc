// The part of a connection that acts when its client closes, even if only for sending. admission/closed_clients.h has the
// order of writes, and session/presence.h says what no longer runs.
#include <poll.h>

#include <algorithm>
#include <utility>

#include "resp/connection.h"
#include "resp/limits.h"
#include "resp/session_commands/saving.h"

namespace armazem::resp {
namespace {

// The client's system answers so if it gets bytes for a socket that is closed in both directions.
bool is_reset(int descriptor) noexcept {
  pollfd state{.fd = descriptor, .events = 0, .revents = 0};
  return ::poll(&state, 1, 0) > 0 && (state.revents & POLLERR) != 0;
}

}  // namespace

void Connection::note_arrival(Gathered gathered) {
  const Identity& identity = session_.identity;
  if (identity.is_authenticated()) session_.requester.place.join(socket_.descriptor(), identity.shared_api_key());
  const Command* const exclusive =
      gathered == Gathered::exclusive ? find_served_command(session_.services, request_.arguments().front()) : nullptr;
  if (!run_->writes() && (exclusive == nullptr || !(exclusive->writes() || exclusive->has(flags::runs_queue)))) return;
  phase_ = Phase::writing;
  session_.requester.note_write();
}

std::size_t Connection::unrun_bytes() const noexcept { return in_.unread().size() + socket_.unreceived_bytes(); }

void Connection::on_hang_up() {
  unrun_bytes_at_close_ = unrun_bytes();
  blocking_runner_.nudge();
  look_at_close(MonotonicClock::now());
}

// A close can wait in the client's system behind much input. Then newer writes may have run before it was seen.
void Connection::on_write_error() {
  const bool is_close_timely = std::max(unrun_bytes_at_close_, unrun_bytes()) <= closed_input_bytes_max;
  if (is_close_timely && session_.requester.place.is_kept()) return session_.presence.note_gone(true);
  session_.presence.lose();
  give_up_place(true);
}

// Since the last read, a client may have timed out, with its close stuck behind a full socket where nobody sees it. If it gets
// its answers before more is read, its system drops the rest of that input.
bool Connection::may_hide_close() const noexcept {
  return !held_.empty() && !socket_.hung_up() && MonotonicClock::now() > last_read_ + Presence::half_close_delay_max &&
         socket_.unreceived_bytes() > closed_input_bytes_max / 4;
}

// A client that wants no answers does not time out.
std::optional<Presence::Wait> Connection::wait_for_server() const noexcept {
  if ((is_reading() && held_.empty()) || out_.is_waiting() || session_.replies == Replies::off) return std::nullopt;
  return Presence::Wait{last_progress_, socket_.hung_up_at()};
}

// Newer writes do not wait for a client's rate, or until it reads its answers.
void Connection::look_at_close(MonotonicTime now, bool has_just_read) {
  ClosedClients::Place& place = session_.requester.place;
  const std::optional<Presence::Wait> wait = wait_for_server();
  if (wait && wait->shows_timeout(now)) session_.presence.note_gone(place.is_kept());
  if (wait && !session_.services.is_alone && now >= wait->since + Presence::half_closed_wait_max)
    session_.presence.drop_waiting_write();
  if (!place.is_kept()) return;
  const bool reads = has_just_read || runner_.is_reading();
  const bool waits_for_write =
      (phase_ == Phase::writing && !reads && !session_.requester.is_waiting()) || !held_.empty();
  const bool waits_for_itself = phase_ == Phase::paying || phase_ == Phase::waiting_for_client;
  if (waits_for_itself || place.has_used_its_time(now, waits_for_write)) {
    // Only an answer shows whether the client has closed in both directions. Its reset gets the time until the next look.
    out_.send();
    const bool has_gone =
        session_.presence.has_gone() || (wait && wait->is_interrupted()) || is_reset(socket_.descriptor());
    if (std::exchange(is_past_bound_, true) || has_gone) give_up_place(has_gone);
  } else if (phase_ != Phase::writing && held_.empty() && unrun_bytes() == 0) {
    place.leave();
  }
}

Task<void> Connection::check_client_past_bound() {
  co_await held_.drain();
  out_.send();
  if (is_reset(socket_.descriptor())) give_up_place(true);
}

// The writes must be dropped before a newer one can pass them.
void Connection::give_up_place(bool drops_writes) noexcept {
  if (drops_writes) session_.presence.note_gone(false);
  session_.requester.place.leave();
}

void Connection::note_progress(const Run& done, MonotonicTime now) {
  if (socket_.hung_up()) {
    if (done.writes()) session_.requester.place.note_write(now);
    look_at_close(now, !done.writes());
    session_.presence.note_answer();
  }
  last_progress_ = now;
}

}  // namespace armazem::resp
