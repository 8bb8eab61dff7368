#include "resp/tracking/session_tracking.h"

#include <utility>

#include "resp/pubsub/subscriber.h"
#include "resp/tracking/tracking_hub.h"

namespace armazem::resp {
namespace {

// A client usually sends REDIRECT within this time after SUBSCRIBE.
constexpr std::chrono::seconds naming_time{3};

// On a cluster, a target can lose its process while its readers keep theirs. It then subscribes again under a new id,
// which libraries do not tell the readers. So a subscriber that nobody names hears of all changes.
void serve_unnamed_target(Session& session, MonotonicTime now) {
  if (session.inbox && session.inbox->is_named) return;
  if (session.tracker || !session.subscriber ||
      !session.subscriber->names(SubscriptionKind::channel).contains(invalidation_channel)) {
    session.tracker_for_others.reset();
    if (session.inbox) session.inbox->unnamed_since.reset();
    return;
  }
  std::optional<MonotonicTime>& since = inbox_of(session)->unnamed_since;
  if (!since) since = now;
  if (session.tracker_for_others || now < *since + naming_time) return;
  // Without memory for the tracker, each sweep tries again, and invalidates everything.
  (void)start_tracker(session, session.tracker_for_others, {.is_broadcast = true, .redirect = session.id},
                      session.inbox);
  session.inbox->add(std::nullopt);
}

}  // namespace

const std::shared_ptr<Inbox>& inbox_of(Session& session) {
  if (!session.inbox) {
    session.inbox = std::make_shared<Inbox>(session, session.services.tracking->loop(session.shares.loop_index()));
  }
  return session.inbox;
}

const std::shared_ptr<Inbox>& name_as_target(Session& session) {
  const bool was_named = std::exchange(inbox_of(session)->is_named, true);
  if (!was_named && session.tracker_for_others) {
    session.tracker_for_others.reset();
    session.inbox->add(std::nullopt);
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
  if (!session.services.is_alone) serve_unnamed_target(session, now);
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
