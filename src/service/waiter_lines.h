// The clients of this process that wait for a key to change (docs/design/workers.md).
//
// Each key has a line. A wake-up is only a hint to try again: the store decides who gets an element. A change wakes the
// first in line, who keeps its place if it finds nothing. A waiter that leaves wakes the next ones, unless its last try
// found nothing and no wake-up has come since. So no element stays in the store while all who want it sleep.
//
// A waiter must try once after it has joined, because an earlier change wakes nobody.
//
// Thread rule: any thread. A Waiter belongs to one coroutine.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "async/event.h"
#include "core/key.h"
#include "core/metrics.h"
#include "core/mutex.h"
#include "ports/feed.h"

namespace armazem {

class WaiterLines final : private FeedListener {
 public:
  class Announcement;
  class Waiter;

  // `feed` must outlive the lines, and they must outlive their waiters.
  explicit WaiterLines(Feed& feed);
  WaiterLines(const WaiterLines&) = delete;
  WaiterLines& operator=(const WaiterLines&) = delete;
  ~WaiterLines();

  struct Interest {
    // Each group has its own line at a key. So a waiter for a list does not hold up one for a sorted set.
    std::string group;
    bool wakes_all = false;  // Such waiters leave what they find, so a change wakes all of them.
  };

  [[nodiscard]] std::size_t size() const noexcept { return size_.load(std::memory_order_relaxed); }
  // Returns the number of waiters at each of the first `keys_max` keys that have this prefix.
  [[nodiscard]] std::map<std::string, std::uint64_t> counts(std::string_view prefix, std::size_t keys_max);

 private:
  struct KeyLine {
    Interest interest;
    std::list<Waiter*> waiters = {};
  };
  using Lines = std::multimap<std::string, KeyLine, std::less<>>;

  void on_events(std::span<const FeedEvent> events) override;
  void on_gap(FeedGap gap) override;
  static void wake(const KeyLine& line, std::uint64_t count, Wakeups& woken);

  Feed& feed_;
  Mutex mutex_;
  Lines lines_ GUARDED_BY(mutex_);
  std::atomic<std::size_t> size_{0};
  Reading waiting_{"armazem_resp_waiting_clients", "Redis clients that wait in a blocking command.",
                   [this] { return static_cast<double>(size()); }};
};

// A push that is on its way to the store. Its waiters try at once, so their pops can share its batch and its sync.
class WaiterLines::Announcement {
 public:
  explicit Announcement(WaiterLines& lines) noexcept : lines_(lines) {}
  Announcement(const Announcement&) = delete;
  Announcement& operator=(const Announcement&) = delete;
  ~Announcement();

  // Wakes a waiter of each line for each element, except those that expect another push.
  void add(std::string_view key, std::uint64_t elements);
  // Call it after the commit. It returns when each of these waiters has left, or has tried since. The deadline is noticed
  // at a `nudge`.
  Task<void> served(Deadline deadline);
  void nudge() { event_.signal(); }

 private:
  friend class Waiter;

  [[nodiscard]] bool has_waiters();
  void note_commit();

  WaiterLines& lines_;
  Event event_;
  // The mutex of the lines guards these two.
  std::vector<Waiter*> waiters_;
  bool is_committed_ = false;
};

// It is in the lines of its keys while it lives.
class [[nodiscard]] WaiterLines::Waiter {
 public:
  // `event` is signalled with each wake-up, and must outlive the waiter. A key may repeat.
  Waiter(WaiterLines& lines, std::span<const Key* const> keys, const Interest& interest, Event& event);
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;
  ~Waiter();

  // A new waiter counts as woken.
  [[nodiscard]] bool is_woken() const noexcept { return is_woken_.load(); }
  // Uses up the wake-up. One that comes during the try is remembered.
  // Returns true if it expects a push, which a snapshot may not show yet.
  bool begin_try() noexcept;
  // The try has found nothing in any key.
  void found_nothing();
  // The try has left `count` elements in `keys[key]`. That many waiters are woken together, so a burst shares batches.
  void found_more(std::size_t key, std::uint64_t count) noexcept { places_[key].left = count; }

 private:
  friend class WaiterLines;
  friend class Announcement;

  struct Place {
    Lines::iterator line;
    std::list<Waiter*>::iterator position;
    std::uint64_t left = 0;
  };

  // The caller holds the mutex of the lines.
  void wake(Wakeups& woken);
  void leave_announcement(Wakeups& woken);

  WaiterLines& lines_;
  const FeedDemand demand_;
  Event& event_;
  std::vector<Place> places_;
  std::atomic<bool> is_woken_{true};
  bool owes_wake_up_ = false;
  bool sees_announced_push_ = false;
  Announcement* announcement_ = nullptr;  // The mutex of the lines guards it.
};

}  // namespace armazem
