// The life of a session's inbox and trackers. A session that has a tracker also has an inbox.
//
// Thread rule: the connection's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "resp/tracking/tracker.h"

namespace armazem::resp {

// It is made at the first call.
const std::shared_ptr<Inbox>& inbox_of(Session& session);
// Returns the inbox of a connection that REDIRECT has named.
const std::shared_ptr<Inbox>& name_as_target(Session& session);
// Makes or changes one of the session's trackers. Returns the error of `Tracker::configure`.
[[nodiscard]] std::optional<std::string> start_tracker(Session& session, std::shared_ptr<Tracker>& tracker,
                                                       TrackingOptions options, std::shared_ptr<Inbox> target);
void sweep_tracking(Session& session, MonotonicTime now);
// Call it before the session is destroyed.
void end_tracking(Session& session);

}  // namespace armazem::resp
