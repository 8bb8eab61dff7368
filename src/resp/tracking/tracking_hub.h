// CLIENT TRACKING: tells clients when the values in their own caches have changed (docs/design/changes.md).
//
// The hub copies the changed keys of the feed (ports/feed.h) once, and queues them for each loop that has a tracker. The
// loop finds the trackers of each key. These put its name into an inbox, which sends it to the client.
//
// The rule: an answer that is outdated, or becomes so, is followed by an invalidation. A key is tracked from the moment
// when its answer is in the output. If the loop has seen it change since the read began, it is invalidated at once.
// Whenever a change may have been missed, everything is invalidated. A needless invalidation only costs a read.
//
// Thread rule: it is made and destroyed on a thread that is none of the loops, and `tick` is called on one executor.
#pragma once

#include <atomic>
#include <cstddef>
#include <deque>

#include "resp/tracking/redirects.h"
#include "resp/tracking/tracking_loop.h"

namespace armazem::resp {

// A flush that hides a range publishes this, because the events of its keys may come minutes later.
inline constexpr ChannelMessage flush_announcement{ChannelKind::internal, "flush", ""};

class TrackingHub final : private FeedListener {
 public:
  // The references must outlive the hub, and the hub all sessions.
  TrackingHub(io::LoopGroup& loops, Feed& feed, Transactor& transactor, ConnectionDirectory& connections);
  TrackingHub(const TrackingHub&) = delete;
  TrackingHub& operator=(const TrackingHub&) = delete;
  ~TrackingHub();

  [[nodiscard]] TrackingLoop& loop(std::size_t index) noexcept { return loops_[index]; }
  // Call it a few times per second. `misses_expiries` says that the store cannot announce them now.
  void tick(TaskScope& scope, MonotonicTime now, bool misses_expiries);

  struct Totals {
    std::atomic<std::size_t> trackers{0};
    std::atomic<std::size_t> keys{0};  // A key counts once for each tracker.
    std::atomic<std::size_t> bytes{0};
  };
  Totals totals;
  Redirects redirects;

 private:
  void on_events(std::span<const FeedEvent> events) override;
  void on_gap(FeedGap /*gap*/) override { invalidate_everything(); }
  void queue_changes(std::span<const FeedEvent> events);
  void invalidate_everything();

  Feed& feed_;
  std::deque<TrackingLoop> loops_;
  MonotonicTime next_stall_check_;
  BackgroundTasks running_;
};

}  // namespace armazem::resp
