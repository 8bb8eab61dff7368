#include "resp/tracking/tracking_loop.h"

#include <algorithm>

#include "core/seeded_hash.h"
#include "resp/limits.h"
#include "resp/tracking/tracker.h"

namespace armazem::resp {
namespace {

// If 300 other keys change during a read, one read in a hundred gets a needless invalidation.
constexpr std::size_t change_marks = std::size_t{1} << 15;

std::size_t change_mark_of(std::string_view key) { return TextHash()(key) % change_marks; }

}  // namespace

void TrackingLoop::queue(Changes changes, std::size_t bytes) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  queue_.bytes += bytes;
  if (queue_.bytes > queued_changes_bytes_max) queue_ = {{}, 0, true};
  if (!queue_.has_everything) queue_.batches.push_back(std::move(changes));
  work_.signal(woken);
}

void TrackingLoop::queue_change_of_everything() {
  Wakeups woken;
  const MutexLock lock(mutex_);
  queue_ = {{}, 0, true};
  work_.signal(woken);
}

void TrackingLoop::deliver_soon(std::weak_ptr<Inbox> inbox) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  inboxes_.push_back(std::move(inbox));
  work_.signal(woken);
}

void TrackingLoop::finish() {
  is_finished_ = true;
  work_.signal();
}

TrackingLoop::Queue TrackingLoop::take_queue() {
  const MutexLock lock(mutex_);
  return std::exchange(queue_, {});
}

std::vector<std::weak_ptr<Inbox>> TrackingLoop::take_inboxes() {
  const MutexLock lock(mutex_);
  return std::exchange(inboxes_, {});
}

Task<void> TrackingLoop::run() {
  while (!is_finished_) {
    co_await work_.wait();
    turn_end_ = MonotonicClock::now() + Turn::time_max;
    const Queue taken = take_queue();
    if (taken.has_everything) co_await hand_out_everything();
    for (const Changes& batch : taken.batches) {
      for (const ChangedKey& change : *batch) {
        hand_out(change);
        if (is_turn_over()) co_await begin_next_turn();
      }
    }
    co_await deliver_inboxes();
    co_await yield_now();
  }
}

void TrackingLoop::hand_out(const ChangedKey& change) {
  changed_at_[change_mark_of(change.key)] = ++position_;
  auto reader = readers.lower_bound({change.key, nullptr});
  while (reader != readers.end() && reader->first.first == change.key) {
    Tracker* const tracker = reader->first.second;
    ++reader;  // The tracker may remove its entry.
    tracker->on_change(change);
  }
  for (Tracker* const tracker : broadcasts_) tracker->on_change(change);
}

// Trackers may come and go between two turns.
Task<void> TrackingLoop::hand_out_everything() {
  everything_changed_at_ = ++position_;
  const std::vector<Tracker*> present(trackers_.begin(), trackers_.end());
  for (Tracker* const tracker : present) {
    if (trackers_.contains(tracker)) tracker->invalidate_everything();
    if (is_turn_over()) co_await begin_next_turn();
  }
}

Task<void> TrackingLoop::deliver_inboxes() {
  const std::vector<std::weak_ptr<Inbox>> taken = take_inboxes();
  for (const std::weak_ptr<Inbox>& waiting : taken) {
    if (const std::shared_ptr<Inbox> inbox = waiting.lock()) inbox->deliver();
    if (is_turn_over()) co_await begin_next_turn();
  }
}

Task<void> TrackingLoop::begin_next_turn() {
  co_await yield_now();
  turn_end_ = MonotonicClock::now() + Turn::time_max;
}

void TrackingLoop::enter(Tracker& tracker, bool is_broadcast) {
  changed_at_.resize(change_marks);
  trackers_.insert(&tracker);
  if (is_broadcast) broadcasts_.insert(&tracker);
  has_trackers_ = true;
}

void TrackingLoop::leave(Tracker& tracker) {
  trackers_.erase(&tracker);
  broadcasts_.erase(&tracker);
  has_trackers_ = !trackers_.empty();
}

bool TrackingLoop::may_have_changed(std::string_view key, Position since) const {
  return std::max(everything_changed_at_, changed_at_[change_mark_of(key)]) > since;
}

}  // namespace armazem::resp
