#include "resp/tracking/tracking_hub.h"

#include <memory>
#include <vector>

#include "resp/limits.h"

namespace armazem::resp {
namespace {

constexpr std::chrono::seconds stall_check_interval{1};

}  // namespace

TrackingHub::TrackingHub(io::LoopGroup& loops, Feed& feed, Transactor& transactor, ConnectionDirectory& connections)
    : redirects(connections, transactor), feed_(feed), loops_(loops.size()) {
  for (std::size_t i = 0; i < loops.size(); ++i) running_.start(loops[i], loops_[i].run());
  feed_.add_listener(*this);
}

TrackingHub::~TrackingHub() {
  feed_.remove_listener(*this);
  for (TrackingLoop& one : loops_) one.finish();
  running_.wait();
}

// A process that is cut off from the store still answers PING, so its clients would trust their caches.
void TrackingHub::tick(TaskScope& scope, MonotonicTime now, bool misses_expiries) {
  redirects.tick(scope);
  if (totals.trackers == 0 || now < next_stall_check_) return;
  next_stall_check_ = now + stall_check_interval;
  if (misses_expiries || feed_.is_stalled()) invalidate_everything();
}

void TrackingHub::on_events(std::span<const FeedEvent> events) {
  bool has_flush = false;
  for (const FeedEvent& event : events) {
    if (event.channel_kind != ChannelKind::internal) continue;
    has_flush = has_flush || event.name == flush_announcement.channel;
    redirects.on_message(event.message());
  }
  if (totals.trackers > 0) has_flush ? invalidate_everything() : queue_changes(events);
}

void TrackingHub::queue_changes(std::span<const FeedEvent> events) {
  const auto changes = std::make_shared<std::vector<ChangedKey>>();
  std::size_t bytes = 0;
  for (const FeedEvent& event : events) {
    if (event.kind == FeedEvent::Kind::message) continue;
    changes->push_back({std::string(event.name), event.version});
    bytes += changes->back().size_bytes();
    if (bytes > queued_changes_bytes_max) return invalidate_everything();
  }
  for (TrackingLoop& one : loops_) {
    if (bytes > 0 && one.has_trackers()) one.queue(changes, bytes);
  }
}

void TrackingHub::invalidate_everything() {
  for (TrackingLoop& one : loops_) {
    if (one.has_trackers()) one.queue_change_of_everything();
  }
}

}  // namespace armazem::resp
