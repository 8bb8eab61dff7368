// Watches: clients that are sent the changes of a key or prefix, and the one reader of the store's change log that
// serves them all.
//
// While there are watches, the hub reads new changes from the log and keeps the latest in memory, already rendered
// for its clients. So each change is read and rendered once, however many watches match it. A watch has no queue of
// its own; it is a position in the log. One that falls behind the pages in memory reads the log until it has caught
// up. One that falls behind the log learns that changes are lost. So a slow client costs no more memory than one
// piece of text.
//
// After a restart all clients come back at once, and are behind. Only `behind_reads_max` of them read the log at a
// time. The others wait in line, first come, first served, and a page that was read for one serves all whose position
// lies in it.
//
// Every change that matches is sent once and in the order of the log (ports/changes.h), whatever restarts in between,
// if the client comes back with the position that it was sent last.
//
// The log keeps values that have been deleted or replaced since. So a change that is older than the retention is sent
// without its value, as a large one is. New changes are exempt, because an import gives them old versions.
//
// Thread rule: `expire` from any thread. A Watch is constructed on any thread; its methods run on the executor that
// awaits `next`.
#pragma once

#include <boost/intrusive/list.hpp>

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "async/event.h"
#include "async/scope.h"
#include "core/metrics.h"
#include "core/mutex.h"
#include "core/time.h"
#include "ports/changes.h"

namespace armazem {

// The keys of a watch: one, or all that begin with a prefix.
struct ChangeFilter {
  enum class By : std::uint8_t { prefix, key };
  By by = By::prefix;
  std::string text;
  bool keys_only = false;  // changes come without their values
  bool expiries = false;  // also the expiries of values

  [[nodiscard]] bool matches(std::string_view key) const noexcept {
    return by == By::key ? key == text : key.starts_with(text);
  }
};

struct ChangeHubOptions {
  std::chrono::milliseconds poll_interval{20};  // of a log without new changes
  std::chrono::milliseconds retry_interval{500};  // of a log that cannot be read
  std::chrono::milliseconds read_timeout{5'000};
  std::chrono::milliseconds heartbeat{15'000};
  std::chrono::milliseconds retention = limits::retention_default;
  std::size_t kept_bytes_max = std::size_t{32} << 20;  // in memory, for all watches together
  std::size_t piece_bytes = std::size_t{256} << 10;  // a piece of text ends after the change that reaches it
  // Watches that are behind and read the log at the same time. Each takes a connection of the store, and writes need
  // connections, too. As many of their pages are kept.
  std::size_t behind_reads_max = 8;
};

// A change as its clients are sent it.
struct ChangeText {
  std::string text;
  std::size_t value_begin = 0;  // the part of it that is left out with `keys_only`
  std::size_t value_end = 0;
};
// `log_id` names the log.
using RenderChange = std::function<ChangeText(std::string_view log_id, const Change& change)>;

class Watch;
using WatchLink = boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::safe_link>>;
using WatchList =
    boost::intrusive::list<Watch, boost::intrusive::base_hook<WatchLink>, boost::intrusive::constant_time_size<false>>;

class ChangeHub {
 public:
  // The log, `executor` (which runs the loop that reads) and `time` must outlive the hub, the hub its watches.
  ChangeHub(ChangeLog& log, Executor& executor, const TimeSource& time, RenderChange render,
            ChangeHubOptions options = {});
  ChangeHub(const ChangeHub&) = delete;
  ChangeHub& operator=(const ChangeHub&) = delete;
  ~ChangeHub() { close(); }

  // Name of the log and its newest position, as of now.
  Task<Result<ChangeLogState>> state();

  // Wakes watches whose heartbeat is due, and drops pages with old values. To be called a few times per second.
  void expire(MonotonicTime now);

  // Ends the loop and returns when that has happened. No watch may be left. Not on the executor.
  void close();

 private:
  friend class Watch;
  struct RenderedChange {
    LogPoint point;
    std::string key;
    ChangeText text;
    bool is_expiry = false;

    [[nodiscard]] bool is_for(const ChangeFilter& filter) const noexcept {
      return (!is_expiry || filter.expiries) && filter.matches(key);
    }
  };
  // The result of one read of the log: everything after `after`, up to `next`.
  struct Page {
    LogPoint after;
    LogPoint next;
    std::size_t bytes = 0;
    std::vector<RenderedChange> changes;
    MonotonicTime kept_until;  // Then the retention of one of its values ends.

    // Whether a watch at `point` continues in this page, or has just seen all of it.
    [[nodiscard]] bool holds(const LogPoint& point) const;
  };
  using PagePointer = std::shared_ptr<const Page>;
  // What is in memory for a watch at some point of the log.
  struct KnownPages {
    bool behind = false;  // the hub's own pages do not reach back to the point
    bool unknown = false;  // the hub has not reached the point, and perhaps never will
    std::vector<PagePointer> pages;  // what follows the point
  };
  struct HistoryRead {
    PagePointer page;
    bool lost = false;  // then the page is empty, and ends at the newest position
  };

  Task<void> run();
  Task<bool> read_new();  // false: nothing more to read at the moment
  Task<void> start_at_newest();
  // Returns how long the values that are left may be sent.
  [[nodiscard]] std::chrono::milliseconds remove_old_values(ChangePage& page) const;
  [[nodiscard]] PagePointer render_page(std::string_view log_id, const LogPoint& after, const ChangePage& page,
                                        std::chrono::milliseconds life) const;
  void keep(const PagePointer& page);
  [[nodiscard]] KnownPages look_up(const LogPoint& after) const;
  Task<Result<HistoryRead>> read_history(LogPoint after);
  void share(const PagePointer& page, std::uint64_t start);
  void forget_pages() REQUIRES(mutex_);

  [[nodiscard]] bool is_news(const Page& page, Watch& watch) const REQUIRES(mutex_);
  [[nodiscard]] bool wait_for_news(Watch& watch, MonotonicTime until, bool only_time);
  [[nodiscard]] bool wait_for_turn(Watch& watch);  // to read the log
  [[nodiscard]] bool may_read(const Watch& watch) const REQUIRES(mutex_);
  void give_turn(Watch& watch) REQUIRES(mutex_);
  void end_turn(Watch& watch);
  void wake_served(const Page& page, Wakeups& woken) REQUIRES(mutex_);
  static void wake(Watch& watch, Wakeups& woken);

  ChangeLog& log_;
  const TimeSource& time_;
  const RenderChange render_;
  const ChangeHubOptions options_;

  Counter changes_{"armazem_watch_changes_total", "Changes read from the store's log for all watches together."};
  Counter events_{"armazem_watch_events_total", "Events given to watches."};
  Counter behind_{"armazem_watch_behind_total", "Pages of the log read for watches that were behind."};
  Counter resets_{"armazem_watch_resets_total", "Watches that learned that changes were lost."};
  Counter failures_{"armazem_watch_failures_total", "Reads of the log that failed and were tried again."};
  Gauge open_{"armazem_watchers", "Watches that are open."};

  mutable Mutex mutex_;
  std::size_t watches_ GUARDED_BY(mutex_) = 0;
  std::string log_id_ GUARDED_BY(mutex_);  // of the log as the loop found it when it started
  std::uint64_t starts_ GUARDED_BY(mutex_) = 0;  // of the loop, at the newest position
  bool reading_ GUARDED_BY(mutex_) = false;  // `end_` is valid
  LogPoint end_ GUARDED_BY(mutex_);  // everything up to here was sent or is in `recent_`
  std::deque<PagePointer> recent_ GUARDED_BY(mutex_);  // the hub's own pages, without a gap
  std::size_t recent_bytes_ GUARDED_BY(mutex_) = 0;
  std::deque<PagePointer> history_ GUARDED_BY(mutex_);  // the latest pages that were read for watches that were behind
  std::vector<LogPoint> reads_ GUARDED_BY(mutex_);  // in progress for such watches: where they begin
  WatchList waiting_ GUARDED_BY(mutex_);  // for news, or for time to pass
  WatchList line_ GUARDED_BY(mutex_);  // for a turn to read the log, by their tickets
  std::uint64_t tickets_ GUARDED_BY(mutex_) = 0;  // given so far
  bool closing_ GUARDED_BY(mutex_) = false;
  Reading line_length_{"armazem_watch_behind_waiting",
                       "Watches that are behind and wait for their turn to read a page.", [this] {
                         const MutexLock lock(mutex_);
                         return static_cast<double>(line_.size());
                       }};
  Event needed_;  // the first watch has come, or `closing_`
  BackgroundTasks loop_;
};

// Destroyed only while no `next` runs.
class Watch : public WatchLink {
 public:
  // Sends what follows `after`.
  Watch(ChangeHub& hub, ChangeFilter filter, LogPoint after);
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;
  ~Watch();

  struct News {
    enum class Kind : std::uint8_t { changes, heartbeat, lost, stopped };
    Kind kind = Kind::stopped;
    std::string text;  // of changes: at least one
  };
  // Waits for changes that match, for the time of a heartbeat, or for `stop`. After `lost` it continues at the newest
  // point: the changes in between are unknown, and the client should read the state of its keys again.
  Task<News> next();

  // Where to continue after what was sent.
  [[nodiscard]] const LogPoint& point() const noexcept { return after_; }

  // From the executor that awaits `next`. Resumes nothing before it returns.
  void stop();

 private:
  friend class ChangeHub;

  Task<News> read_history();  // `heartbeat` when no change matches
  Task<void> pause(std::chrono::milliseconds span);
  void take(const ChangeHub::Page& page, std::string& text);

  ChangeHub& hub_;
  const ChangeFilter filter_;
  LogPoint after_;
  bool stopped_ = false;
  bool confirmed_ = false;  // the log has said that there is such a point, which the hub has not reached yet
  MonotonicTime heartbeat_at_;

  // While this waits, these and `after_` are guarded by the hub's mutex.
  WatchList* list_ = nullptr;
  Event woken_;
  MonotonicTime due_;  // it is woken then at the latest
  std::uint64_t ticket_ = 0;  // in line; 0: none
  bool has_turn_ = false;
};

}  // namespace armazem
