#include "resp/tracking/session_tracking.h"

#include <utility>

#include "resp/tracking/tracking_hub.h"

namespace armazem::resp {

const std::shared_ptr<Inbox>& inbox_of(Session& session) {
  if (!session.inbox) {
    session.inbox = std::make_shared<Inbox>(session, session.services.tracking->loop(session.shares.loop_index()));
  }
  return session.inbox;
}

std::optional<std::string> start_tracker(Session& session, std::shared_ptr<Tracker>& tracker, TrackingOptions options,
                                         std::shared_ptr<Inbox> target) {
  std::shared_ptr<Tracker> started = tracker ? tracker : std::make_shared<Tracker>(session, options.is_broadcast);
  if (auto error = started->configure(std::move(options), std::move(target))) return error;
  inbox_of(session);
  tracker = std::move(started);
  return std::nullopt;
}

void sweep_tracking(Session& session, MonotonicTime now) {
  if (!session.inbox) return;
  if (session.tracker) session.tracker->sweep(now);
  if (session.tracker_for_others) session.tracker_for_others->sweep(now);
  session.inbox->deliver();
}

// The target of a REDIRECT lives on, but will hear no more of what this connection has read.
void end_tracking(Session& session) {
  if (!session.inbox) return;
  if (session.tracker && session.tracker->may_have_cached()) session.tracker->invalidate_everything();
  session.tracker.reset();
  session.tracker_for_others.reset();
  std::exchange(session.inbox, nullptr)->close();
}

}  // namespace armazem::resp
