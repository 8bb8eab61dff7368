// The trackers of one loop, the keys that they have read, and the changes that wait for them.
//
// Thread rule: that loop, except where noted.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "async/event.h"
#include "core/mutex.h"
#include "core/time.h"
#include "core/version.h"

namespace armazem::resp {

class Inbox;
class Tracker;

struct ChangedKey {
  std::string key;
  Version version;  // It is nil if the feed does not tell it.

  [[nodiscard]] std::size_t size_bytes() const noexcept { return sizeof(ChangedKey) + key.size(); }
};

class TrackingLoop {
 public:
  using Changes = std::shared_ptr<const std::vector<ChangedKey>>;
  // It counts the changes that this loop has handed out.
  using Position = std::uint64_t;

  // ---- from any thread

  [[nodiscard]] bool has_trackers() const noexcept { return has_trackers_; }
  void queue(Changes changes, std::size_t bytes);
  void queue_change_of_everything();
  void deliver_soon(std::weak_ptr<Inbox> inbox);
  // Makes `run` return.
  void finish();

  // ---- on the loop

  Task<void> run();

  void enter(Tracker& tracker, bool is_broadcast);
  void leave(Tracker& tracker);

  [[nodiscard]] Position position() const noexcept { return position_; }
  // Keys share their marks, so it is sometimes true for one that has not changed.
  [[nodiscard]] bool may_have_changed(std::string_view key, Position since) const;

  // Each tracker keeps its own entries. They point into its list of keys.
  std::map<std::pair<std::string_view, Tracker*>, std::list<std::string>::iterator> readers;

 private:
  struct Queue {
    std::vector<Changes> batches;
    std::size_t bytes = 0;
    bool has_everything = false;  // It stands for all batches until the loop takes the queue.
  };

  [[nodiscard]] Queue take_queue();
  [[nodiscard]] std::vector<std::weak_ptr<Inbox>> take_inboxes();
  void hand_out(const ChangedKey& change);
  Task<void> hand_out_everything();
  Task<void> deliver_inboxes();
  [[nodiscard]] bool is_turn_over() const noexcept { return MonotonicClock::now() >= turn_end_; }
  Task<void> begin_next_turn();

  Event work_;
  std::atomic<bool> has_trackers_{false};
  std::atomic<bool> is_finished_{false};
  Mutex mutex_;
  Queue queue_ GUARDED_BY(mutex_);
  std::vector<std::weak_ptr<Inbox>> inboxes_ GUARDED_BY(mutex_);

  std::set<Tracker*> trackers_;
  std::set<Tracker*> broadcasts_;
  Position position_ = 0;
  Position everything_changed_at_ = 0;
  std::vector<Position> changed_at_;  // The hash of a key is its index. It is empty until the first tracker comes.
  MonotonicTime turn_end_;
};

}  // namespace armazem::resp
