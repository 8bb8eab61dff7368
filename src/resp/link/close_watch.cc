#include "resp/link/close_watch.h"

#include <poll.h>

#include <algorithm>
#include <utility>

#include "resp/limits.h"

namespace armazem::resp {
namespace {

// The client's system answers so if it gets bytes for a socket that is closed in both directions.
bool is_reset(int descriptor) noexcept {
  pollfd state{.fd = descriptor, .events = 0, .revents = 0};
  return ::poll(&state, 1, 0) > 0 && (state.revents & POLLERR) != 0;
}

}  // namespace

void CloseWatch::note_arrival(bool may_write) {
  Session& session = link_.session;
  if (session.identity.is_authenticated())
    session.requester.place.join(link_.socket.descriptor(), session.identity.shared_api_key());
  if (!may_write) return;
  link_.phase = Phase::writing;
  session.requester.note_write();
}

void CloseWatch::note_progress(const Run& done, MonotonicTime now) {
  if (link_.socket.hung_up()) {
    if (done.writes()) link_.session.requester.place.note_write(now);
    look(now, !done.writes());
    link_.session.presence.note_answer();
  }
  link_.last_progress = now;
}

std::size_t CloseWatch::unrun_bytes() const noexcept {
  return link_.in.unread().size() + link_.socket.unreceived_bytes();
}

void CloseWatch::on_hang_up() {
  unrun_bytes_at_close_ = unrun_bytes();
  look(MonotonicClock::now());
}

// A close can wait in the client's system behind much input. Then newer writes may have run before it was seen.
void CloseWatch::on_write_error() {
  Session& session = link_.session;
  const bool is_close_timely = std::max(unrun_bytes_at_close_, unrun_bytes()) <= closed_input_bytes_max;
  if (is_close_timely && session.requester.place.is_kept()) {
    session.presence.note_gone(true);
  } else {
    session.presence.lose();
    drop_writes();
  }
}

// Since the last read, a client may have timed out, with its close stuck behind a full socket where nobody sees it. If it gets
// its answers before more is read, its system drops the rest of that input.
bool CloseWatch::may_hide_close() const noexcept {
  return answers_.has_held() && !link_.socket.hung_up() &&
         MonotonicClock::now() > link_.last_read() + Presence::half_close_delay_max &&
         link_.socket.unreceived_bytes() > closed_input_bytes_max / 4;
}

// A client that wants no answers does not time out.
std::optional<Presence::Wait> CloseWatch::wait_for_server() const noexcept {
  const bool awaits_client = (link_.is_reading() && !answers_.has_held()) || link_.out.is_waiting();
  if (awaits_client || link_.session.replies == Replies::off) return std::nullopt;
  return Presence::Wait{.since = link_.last_progress, .closed_at = link_.socket.hung_up_at()};
}

// Newer writes do not wait for a client's rate, or until it reads its answers.
void CloseWatch::look(MonotonicTime now, bool has_just_read) {
  Session& session = link_.session;
  ClosedClients::Place& place = session.requester.place;
  const std::optional<Presence::Wait> wait = wait_for_server();
  if (wait && wait->shows_timeout(now)) session.presence.note_gone(place.is_kept());
  if (wait && !session.services.is_alone && now >= wait->since + Presence::half_closed_wait_max)
    session.presence.drop_waiting_write();
  if (!place.is_kept()) return;
  const bool reads = has_just_read || runner_.is_reading();
  const bool waits_for_write =
      (link_.phase == Phase::writing && !reads && !session.requester.is_waiting()) || answers_.has_held();
  const bool waits_for_itself = link_.phase == Phase::paying || link_.phase == Phase::waiting_for_client;
  if (waits_for_itself || place.has_used_its_time(now, waits_for_write)) {
    // Only an answer shows whether the client has closed in both directions. Its reset gets the time until the next look.
    link_.out.send();
    const bool has_gone =
        session.presence.has_gone() || (wait && wait->is_interrupted()) || is_reset(link_.socket.descriptor());
    if (std::exchange(is_past_bound_, true) || has_gone) give_up_place(has_gone);
  } else if (link_.phase != Phase::writing && !answers_.has_held() && unrun_bytes() == 0) {
    place.leave();
  }
}

void CloseWatch::probe() {
  link_.out.send();
  if (is_reset(link_.socket.descriptor())) drop_writes();
}

// The writes must be dropped before a newer one can pass them.
void CloseWatch::give_up_place(bool drops_writes) noexcept {
  if (drops_writes) link_.session.presence.note_gone(false);
  link_.session.requester.place.leave();
}

}  // namespace armazem::resp
