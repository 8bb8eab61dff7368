#include "resp/introspection/key_census.h"

#include <algorithm>
#include <utility>

namespace armazem::resp {
namespace {

// A database is small up to here. A page has 1,000 keys, and the embedded store reads their values, too.
constexpr std::size_t small_database_pages_max = 10;
constexpr std::uint64_t small_database_bytes_max = std::uint64_t{32} << 20;
constexpr std::size_t census_page_bytes_max = std::size_t{1} << 20;
constexpr int ledger_calls_max = 8;  // A ledger counts about as much in these.
constexpr std::chrono::seconds ledger_patience{5};  // INFO then has the last counts.
// After this time, a refresh reads only one page of each further database.
constexpr std::chrono::milliseconds refresh_time_max{500};
// Libraries send a plain INFO when they connect, and some give up after a few seconds.
constexpr std::chrono::seconds brief_wait{1};
// A page ends after this time, also if it has met only deleted keys. So does a turn of the background.
constexpr std::chrono::milliseconds census_step_time{20};
constexpr std::chrono::seconds census_page_timeout{10};
// The background pauses for these multiples of the time that it has worked: after a turn, and after a database.
constexpr int pause_after_turn = 9;
constexpr int pause_after_count = 50;
// Some clients send INFO on every connection. They share a refresh for a time within these bounds.
constexpr MonotonicClock::duration recent_time_min = std::chrono::seconds(1);
constexpr MonotonicClock::duration recent_time_max = std::chrono::seconds(10);

ListRequest census_request(std::string prefix) {
  ListRequest request;
  request.prefix = std::move(prefix);
  request.entries_max = limits::scan_entries_max;
  request.keys_only = true;
  request.time_max = census_step_time;
  request.read_bytes_max = census_page_bytes_max;
  return request;
}

}  // namespace

bool KeyCensus::Walk::is_large() const noexcept {
  const std::size_t needed_pages = pages + (count.is_complete ? 0 : 1);
  if (needed_pages > small_database_pages_max || count.keys > small_database_pages_max * limits::scan_entries_max)
    return true;
  return value_bytes > small_database_bytes_max;
}

Task<void> KeyCensus::ask_ledger() {
  bool is_partial = true;
  for (int calls = 0; is_partial && calls < ledger_calls_max; ++calls) {
    const MonotonicTime asked = time_.now();
    const Result<KeyCounts> counts = co_await ledger_calls.count_keys(*ledger_, ledger_patience);
    const MutexLock lock(mutex_);
    is_partial = is_ledger_counting_ = counts && counts->state == KeyCounts::State::partial;
    for (std::size_t i = 0; counts && i < databases_.size(); ++i) {
      const KeyCount& found = counts->databases[i];
      std::optional<Count>& count = databases_[i].count;
      // The last complete count says more than the beginning of a new one.
      const bool knows_more = count && count->begun > databases_[i].flushed && count->keys > found.keys;
      if ((is_partial && knows_more) || (count && count->begun > asked)) continue;
      count = {found.keys, found.expiring, static_cast<double>(found.expiry_sum_ms), asked, !is_partial};
    }
  }
}

// Returns false if the store has failed.
Task<bool> KeyCensus::count_page(Walk& walk, Deadline deadline) {
  ListRequest request = census_request(redis_database_prefix(walk.database));
  request.after = walk.position;
  const MonotonicTime begun = time_.now();
  Result<ListPage> page = co_await lister_.page(std::move(request), deadline);
  if (!page) co_return false;
  for (const ScanEntry& entry : page->entries) {
    if (!is_in_redis_database(walk.database, entry.key.text())) break;
    ++walk.count.keys;
    walk.count.expiring += entry.record.expires_at_ms ? 1U : 0U;
    walk.count.expiry_sum_ms += static_cast<double>(entry.record.expires_at_ms.value_or(0));
    walk.value_bytes += entry.value_bytes;
  }
  walk.position = std::move(page->next_after);
  walk.count.is_complete = !walk.position || !is_in_redis_database(walk.database, *walk.position);
  if (page->read_bytes < census_page_bytes_max) ++walk.pages;
  walk.busy += time_.now() - begun;
  co_return true;
}

// A walk that has not ended replaces a count only if it has found more keys. Returns false if the walk is void,
// because it began before a flush or before the last complete count.
bool KeyCensus::publish(const Walk& walk) {
  const MutexLock lock(mutex_);
  Database& database = databases_[static_cast<std::size_t>(walk.database)];
  if (walk.count.begun < database.flushed) return false;
  if (database.count && database.count->is_complete && walk.count.begun < database.count->begun) return false;
  const bool knew_less = !database.is_for_background || !database.count || database.count->keys < walk.count.keys;
  if (walk.count.is_complete || knew_less) database.count = walk.count;
  database.is_large = walk.is_large() || (database.is_large && !walk.count.is_complete);
  database.is_for_background = database.is_large || !walk.count.is_complete;
  if (walk.count.is_complete) database.rests_until = time_.now() + pause_after_count * walk.busy;
  return true;
}

void KeyCensus::note_flush(int database) {
  const MutexLock lock(mutex_);
  Database& emptied = databases_[static_cast<std::size_t>(database)];
  emptied.is_large = emptied.is_for_background = false;
  emptied.rests_until = MonotonicTime::min();
  emptied.flushed = last_flush_ = time_.now();
}

KeyCensus::Counts KeyCensus::counts() {
  // Libraries send INFO whenever they connect. A count of a million keys is good enough for them for 100 s.
  constexpr std::chrono::microseconds life_for_each_key{100};
  const MonotonicTime now = time_.now();
  Counts all;
  const MutexLock lock(mutex_);
  for (std::size_t i = 0; i < all.size(); ++i) {
    all[i] = databases_[i].count;
    const Count last = all[i].value_or(Count());
    const bool is_old = now - last.begun >= life_for_each_key * static_cast<std::int64_t>(last.keys);
    if (!last.is_complete || is_old) databases_[i].is_wanted = true;
  }
  return all;
}

void KeyCensus::want_all() {
  const MutexLock lock(mutex_);
  for (auto& database : databases_) database.is_wanted = true;
}

// ---- while a client waits

Task<void> KeyCensus::refresh(Deadline deadline) {
  const MonotonicTime asked = time_.now();
  Line::Places place(refreshing_, 1);
  co_await place.free();
  if (has_refreshed_since(asked)) co_return;
  const MonotonicTime begun = time_.now();
  note_refresh(std::nullopt, MonotonicTime::max());
  if (ledger_ != nullptr) {
    co_await ask_ledger();
  } else {
    co_await count_small_databases(deadline);
  }
  const MonotonicTime now = time_.now();
  note_refresh(begun, now + std::clamp(pause_after_count * (now - begun), recent_time_min, recent_time_max));
}

Task<void> KeyCensus::refresh_briefly(std::chrono::milliseconds store_timeout) {
  Executor& executor = co_await this_executor();
  OneShot<bool> released;
  bool is_served = false;
  {
    const MutexLock lock(mutex_);
    waiters_.push_back({time_.now(), &released});
    is_served = std::exchange(serves_waiters_, true);
  }
  if (!is_served) refreshes_.start(executor, refresh_for_waiters(store_timeout));
  co_await released.value();
}

// A refresh serves only those who asked before it began, because it may miss what the others have written.
Task<void> KeyCensus::refresh_for_waiters(std::chrono::milliseconds store_timeout) {
  for (bool goes_on = true; goes_on;) {
    const MonotonicTime begun = time_.now();
    co_await refresh(Deadline::after(begun, store_timeout));
    Wakeups woken;
    const MutexLock lock(mutex_);
    release_waiters(begun, woken);
    goes_on = serves_waiters_ = !waiters_.empty();
  }
}

void KeyCensus::release_waiters(MonotonicTime asked_until, Wakeups& woken) {
  for (; !waiters_.empty() && waiters_.front().asked <= asked_until; waiters_.pop_front()) {
    waiters_.front().released->deliver(true, woken);
  }
}

Task<void> KeyCensus::count_small_databases(Deadline deadline) {
  const MonotonicTime begun = time_.now();
  const std::optional<std::array<bool, redis_databases>> is_used = co_await find_used_databases(deadline);
  if (!is_used) co_return;
  for (int database = 0; database < redis_databases; ++database) {
    if (is_too_large(database)) continue;
    Walk walk{database, {.begun = begun, .is_complete = !(*is_used)[static_cast<std::size_t>(database)]}};
    for (bool goes_on = true; goes_on && !walk.count.is_complete;) {
      const bool has_answered = co_await count_page(walk, deadline);
      if (!has_answered) co_return;
      goes_on = !walk.is_large() && time_.now() < begun + refresh_time_max;
    }
    publish(walk);
  }
}

// The prefixes of the databases other than 0 differ only in a number before their last character.
Task<std::optional<std::array<bool, redis_databases>>> KeyCensus::find_used_databases(Deadline deadline) {
  const std::string first = redis_database_prefix(1);
  ListRequest request = census_request(redis_databases_prefix());
  request.delimiter = first.back();
  request.prefixes_only = true;
  const Result<ListPage> page = co_await lister_.page(std::move(request), deadline);
  if (!page) co_return std::nullopt;
  std::array<bool, redis_databases> is_used{};
  for (int database = 0; database < redis_databases; ++database) {
    const bool is_listed = std::ranges::count(page->prefixes, redis_database_prefix(database)) > 0;
    is_used[static_cast<std::size_t>(database)] = database == 0 || is_listed || page->next_after.has_value();
  }
  co_return is_used;
}

bool KeyCensus::is_too_large(int database) const {
  const MutexLock lock(mutex_);
  return databases_[static_cast<std::size_t>(database)].is_large;
}

// During the first refresh there is nothing to give yet, and one that began before a flush is void.
bool KeyCensus::is_recent() const {
  const MutexLock lock(mutex_);
  if (ledger_ != nullptr && !is_ledger_counting_) return false;  // Its answer costs little.
  return refresh_begun_ && *refresh_begun_ > last_flush_ && time_.now() < recent_until_;
}

bool KeyCensus::has_refreshed_since(MonotonicTime time) const {
  const MutexLock lock(mutex_);
  return refresh_begun_ && *refresh_begun_ > time;
}

void KeyCensus::note_refresh(std::optional<MonotonicTime> ended_one_begun, MonotonicTime recent_until) {
  const MutexLock lock(mutex_);
  if (ended_one_begun) refresh_begun_ = ended_one_begun;
  recent_until_ = recent_until;
}

// ---- in the background

void KeyCensus::tick(TaskScope& scope, MonotonicTime now) {
  bool is_ledger_counting = false;
  {
    Wakeups woken;
    const MutexLock lock(mutex_);
    release_waiters(now - brief_wait, woken);
    if (now < next_turn_) return;
    is_ledger_counting = is_ledger_counting_;
    for (std::size_t i = 0; i < walks_.size(); ++i) {
      Database& database = databases_[i];
      if (walks_[i] || !database.is_for_background || !database.is_wanted || now < database.rests_until) continue;
      database.is_wanted = false;
      walks_[i] = Walk{static_cast<int>(i), {.begun = now}};
    }
  }
  if (!has_walks() && !is_ledger_counting) return;
  next_turn_ = MonotonicTime::max();
  scope.spawn(take_turn());
}

bool KeyCensus::has_walks() const noexcept {
  return std::ranges::any_of(walks_, [](const std::optional<Walk>& walk) { return walk.has_value(); });
}

// The databases take turns page by page, so a huge one does not hold up the others.
Task<void> KeyCensus::take_turn() {
  const MonotonicTime begun = time_.now();
  if (ledger_ != nullptr) co_await ask_ledger();
  while (has_walks() && time_.now() < begun + census_step_time) {
    std::optional<Walk>& walk = walks_[next_walk_++ % walks_.size()];
    if (!walk) continue;
    Walk& current = *walk;
    const bool has_answered = co_await count_page(current, Deadline::after(time_.now(), census_page_timeout));
    if (!has_answered) break;
    const bool is_valid = publish(current);
    if (!is_valid || current.count.is_complete) walk.reset();
  }
  next_turn_ = begun + pause_after_turn * (time_.now() - begun);
}

}  // namespace armazem::resp
