#include "service/change_hub.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace armazem {

// ---- the reader of the log

ChangeHub::ChangeHub(ChangeLog& log, Executor& executor, const TimeSource& time, RenderChange render,
                     ChangeHubOptions options)
    : log_(log), time_(time), render_(std::move(render)), options_(options) {
  loop_.start(executor, run());
}

void ChangeHub::close() {
  {
    const MutexLock lock(mutex_);
    closing_ = true;
  }
  needed_.signal();
  loop_.wait();
}

Task<Result<ChangeLogState>> ChangeHub::state() {
  return log_.change_log_state(Deadline::after(time_.now(), options_.read_timeout));
}

Task<void> ChangeHub::run() {
  while (true) {
    bool needed = true;
    {
      const MutexLock lock(mutex_);
      if (closing_) break;
      if (watches_ == 0) {
        needed = reading_ = false;
        forget_pages();
      }
    }
    if (!needed) {
      co_await needed_.wait();
      continue;
    }
    const bool more = co_await read_new();
    if (more) continue;
    co_await sleep_until(time_.now() + options_.poll_interval);
  }
}

void ChangeHub::forget_pages() {
  recent_.clear();
  recent_bytes_ = 0;
  history_.clear();
}

Task<bool> ChangeHub::read_new() {
  bool started = false;
  ChangesRequest request;
  request.limit = limits::change_page_max;
  std::string log_id;
  {
    const MutexLock lock(mutex_);
    started = reading_;
    request.after = end_;
    log_id = log_id_;
  }
  if (started) {
    const Deadline deadline = Deadline::after(time_.now(), options_.read_timeout);
    const Result<ChangePage> page = co_await log_.read_changes(request, deadline);
    if (!page) {
      failures_.add();
      co_await sleep_until(time_.now() + options_.retry_interval);
      co_return false;
    }
    if (!page->lost) {
      if (page->next == request.after) co_return false;
      keep(render_page(log_id, request.after, *page, options_.retention));
      co_return page->changes.size() + page->left_out >= request.limit;
    }
  }
  co_await start_at_newest();
  co_return false;
}

// Watches read older changes themselves.
Task<void> ChangeHub::start_at_newest() {
  const Result<ChangeLogState> found = co_await state();
  if (!found) {
    failures_.add();
    co_await sleep_until(time_.now() + options_.retry_interval);
    co_return;
  }
  Wakeups woken;
  const MutexLock lock(mutex_);
  log_id_ = found->id;
  ++starts_;
  reading_ = true;
  end_ = found->newest;
  forget_pages();
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    Watch& watch = *next++;
    if (!watch.after_.matches(end_)) wake(watch, woken);
  }
}

std::chrono::milliseconds ChangeHub::remove_old_values(ChangePage& page) const {
  const auto now_ms = static_cast<std::int64_t>(time_.wall_ms());
  std::chrono::milliseconds life = options_.retention;
  for (Change& change : page.changes) {
    if (!change.value) continue;
    const std::chrono::milliseconds age(now_ms - static_cast<std::int64_t>(change.version.ms()));
    if (age >= options_.retention) {
      change.value->bytes.reset();
    } else {
      life = std::min(life, options_.retention - age);
    }
  }
  return life;
}

ChangeHub::PagePointer ChangeHub::render_page(std::string_view log_id, const LogPoint& after, const ChangePage& page,
                                              std::chrono::milliseconds life) const {
  auto rendered = std::make_shared<Page>();
  rendered->kept_until = time_.now() + life;
  rendered->after = after;
  rendered->next = page.next;
  if (page.changes.empty()) rendered->bytes = sizeof(Page);  // It has only passed messages, and must count all the same.
  rendered->changes.reserve(page.changes.size());
  for (const Change& change : page.changes) {
    ChangeText text = render_(log_id, change);
    rendered->bytes += sizeof(RenderedChange) + change.key.text().size() + text.text.size();
    rendered->changes.push_back({change.point(), change.key.text(), std::move(text), change.expired_at_ms.has_value()});
  }
  return rendered;
}

bool ChangeHub::Page::holds(const LogPoint& point) const {
  if (point.matches(after) || point.matches(next)) return true;
  const auto position = [](const RenderedChange& change) { return change.point.position; };
  const auto change = std::ranges::lower_bound(changes, point.position, {}, position);
  return change != changes.end() && point.matches(change->point);
}

void ChangeHub::keep(const PagePointer& page) {
  changes_.add(page->changes.size());
  Wakeups woken;
  const MutexLock lock(mutex_);
  end_ = page->next;
  recent_bytes_ += page->bytes;
  recent_.push_back(page);
  while (recent_.size() > 1 && recent_bytes_ > options_.kept_bytes_max) {
    recent_bytes_ -= recent_.front()->bytes;
    recent_.pop_front();
  }
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    Watch& watch = *next++;
    if (is_news(*page, watch)) wake(watch, woken);
  }
  wake_served(*page, woken);
}

// A watch that waits has seen everything before the page, and one without a match in the page has now seen the page,
// too. If the page does not hold the point of a watch that was ahead of it, the log has been restored from a backup
// since.
bool ChangeHub::is_news(const Page& page, Watch& watch) const {
  if (watch.after_.position < page.next.position && !page.holds(watch.after_)) return true;
  const auto matches = [&](const RenderedChange& change) {
    return change.point.position > watch.after_.position && change.is_for(watch.filter_);
  };
  if (std::ranges::any_of(page.changes, matches)) return true;
  if (watch.after_.position < page.next.position) watch.after_ = page.next;
  return false;
}

void ChangeHub::wake(Watch& watch, Wakeups& woken) {
  watch.list_->erase(watch.list_->iterator_to(watch));
  watch.woken_.signal(woken);
}

void ChangeHub::expire(MonotonicTime now) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  for (; !recent_.empty() && recent_.front()->kept_until <= now; recent_.pop_front()) {
    recent_bytes_ -= recent_.front()->bytes;
  }
  std::erase_if(history_, [now](const PagePointer& page) { return page->kept_until <= now; });
  for (WatchList* list : {&waiting_, &line_}) {
    for (auto next = list->begin(); next != list->end();) {
      Watch& watch = *next++;
      if (watch.due_ <= now) wake(watch, woken);
    }
  }
}

ChangeHub::KnownPages ChangeHub::look_up(const LogPoint& after) const {
  KnownPages found;
  const MutexLock lock(mutex_);
  found.unknown = reading_ && after.position >= end_.position && !after.matches(end_);
  if (!reading_ || after.position >= end_.position) return found;
  const auto is_before = [&](const PagePointer& page) { return page->next.position <= after.position; };
  const auto first = std::ranges::partition_point(recent_, is_before);
  if (first != recent_.end() && (*first)->holds(after)) {
    found.pages.assign(first, recent_.end());
    return found;
  }
  found.behind = true;
  const auto continues = [&](const PagePointer& page) {
    return after.position < page->next.position && page->holds(after);
  };
  const auto page = std::ranges::find_if(history_, continues);
  if (page != history_.end()) found.pages.push_back(*page);
  return found;
}

// ---- watches that are behind, and their turns to read the log

// The state of the log costs the store as much as a page, so it is only read after a loss.
Task<Result<ChangeHub::HistoryRead>> ChangeHub::read_history(LogPoint after) {
  std::string log_id;
  std::uint64_t start = 0;
  {
    const MutexLock lock(mutex_);
    log_id = log_id_;
    start = starts_;
  }
  ChangesRequest request;
  request.after = after;
  request.limit = limits::change_page_max;
  request.bytes_max = options_.piece_bytes;
  const Deadline deadline = Deadline::after(time_.now(), options_.read_timeout);
  Result<ChangePage> page = co_await log_.read_changes(request, deadline);
  if (!page) co_return fail(std::move(page.error()));
  if (page->lost) {
    Result<ChangeLogState> log = co_await state();
    if (!log) co_return fail(std::move(log.error()));
    page->next = log->newest;
  }
  const std::chrono::milliseconds life = remove_old_values(*page);
  HistoryRead found{render_page(log_id, after, *page, life), page->lost};
  if (!found.lost && found.page->next != after) share(found.page, start);
  co_return found;
}

void ChangeHub::share(const PagePointer& page, std::uint64_t start) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  if (start != starts_) return;  // the log may have been restored since, and the page may be wrong for others
  history_.push_back(page);
  if (history_.size() > options_.behind_reads_max) history_.pop_front();
  wake_served(*page, woken);
}

// Watches in line whose point the page holds need not read there any more.
void ChangeHub::wake_served(const Page& page, Wakeups& woken) {
  for (auto next = line_.begin(); next != line_.end();) {
    Watch& watch = *next++;
    if (page.holds(watch.after_)) wake(watch, woken);
  }
}

// Two watches at the same point would read the same page.
bool ChangeHub::may_read(const Watch& watch) const {
  return reads_.size() < options_.behind_reads_max && std::ranges::find(reads_, watch.after_) == reads_.end();
}

void ChangeHub::give_turn(Watch& watch) {
  reads_.push_back(watch.after_);
  watch.has_turn_ = true;
  watch.ticket_ = 0;
}

// False: it has its turn now, or has been stopped.
bool ChangeHub::wait_for_turn(Watch& watch) {
  const MutexLock lock(mutex_);
  if (watch.stopped_) return false;
  if (may_read(watch)) {
    give_turn(watch);
    return false;
  }
  // A watch that left the line for a heartbeat comes back to its place.
  if (watch.ticket_ == 0) watch.ticket_ = ++tickets_;
  auto next = line_.end();
  while (next != line_.begin() && std::prev(next)->ticket_ > watch.ticket_) --next;
  line_.insert(next, watch);
  watch.list_ = &line_;
  watch.due_ = watch.heartbeat_at_;
  return true;
}

void ChangeHub::end_turn(Watch& watch) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  watch.has_turn_ = false;
  reads_.erase(std::ranges::find(reads_, watch.after_));
  for (auto next = line_.begin(); next != line_.end() && reads_.size() < options_.behind_reads_max;) {
    Watch& waiting = *next++;
    if (!may_read(waiting)) continue;
    give_turn(waiting);
    wake(waiting, woken);
  }
}

// False: there is something to read already, or it has been stopped.
bool ChangeHub::wait_for_news(Watch& watch, MonotonicTime until, bool only_time) {
  const MutexLock lock(mutex_);
  if (watch.stopped_) return false;
  const bool behind = watch.after_.position < end_.position;
  const bool unknown = !watch.after_.matches(end_) && !watch.confirmed_;
  if (!only_time && reading_ && (behind || unknown)) return false;
  watch.due_ = until;
  watch.ticket_ = 0;
  watch.list_ = &waiting_;
  waiting_.push_back(watch);
  return true;
}

// ---- a watch

Watch::Watch(ChangeHub& hub, ChangeFilter filter, LogPoint after)
    : hub_(hub), filter_(std::move(filter)), after_(after), heartbeat_at_(hub.time_.now() + hub.options_.heartbeat) {
  hub_.open_.add();
  Wakeups woken;
  const MutexLock lock(hub_.mutex_);
  if (++hub_.watches_ == 1) hub_.needed_.signal(woken);
}

Watch::~Watch() {
  hub_.open_.subtract();
  const MutexLock lock(hub_.mutex_);
  --hub_.watches_;
}

Task<Watch::News> Watch::next() {
  News news;
  while (!stopped_) {
    const ChangeHub::KnownPages found = hub_.look_up(after_);
    if (!found.unknown) confirmed_ = false;  // from now on the hub notices when the log is restored
    for (const auto& page : found.pages) {
      if (news.text.size() < hub_.options_.piece_bytes) take(*page, news.text);
    }
    // A page that another watch has read may end where the hub has not been yet.
    if (found.behind && !found.pages.empty()) confirmed_ = true;
    if (!news.text.empty()) {
      news.kind = News::Kind::changes;
      break;
    }
    if (!found.pages.empty()) continue;
    if (hub_.time_.now() >= heartbeat_at_) {
      news.kind = News::Kind::heartbeat;
      break;
    }
    if (found.behind || (found.unknown && !confirmed_)) {
      news = co_await read_history();
      if (news.kind != News::Kind::heartbeat) break;
    } else if (hub_.wait_for_news(*this, heartbeat_at_, false)) {
      co_await woken_.wait();
    }
  }
  if (stopped_) news = News{};
  heartbeat_at_ = hub_.time_.now() + hub_.options_.heartbeat;
  co_return news;
}

void Watch::take(const ChangeHub::Page& page, std::string& text) {
  std::uint64_t events = 0;
  for (const ChangeHub::RenderedChange& change : page.changes) {
    if (change.point.position <= after_.position || !change.is_for(filter_)) continue;
    const auto& [whole, value_begin, value_end] = change.text;
    if (filter_.keys_only) {
      text.append(whole, 0, value_begin).append(whole, value_end);
    } else {
      text.append(whole);
    }
    ++events;
  }
  if (after_.position < page.next.position) after_ = page.next;
  if (events > 0) hub_.events_.add(events);
}

Task<Watch::News> Watch::read_history() {
  News news;
  news.kind = News::Kind::heartbeat;
  if (hub_.wait_for_turn(*this)) {
    co_await woken_.wait();
  }
  if (!has_turn_) co_return news;  // woken by a stop, by a heartbeat, or because another watch has read the page
  if (stopped_) {
    hub_.end_turn(*this);
    co_return news;
  }
  const auto read = co_await hub_.read_history(after_);
  hub_.end_turn(*this);
  if (!read) {
    hub_.failures_.add();
    co_await pause(hub_.options_.retry_interval);
    co_return news;
  }
  confirmed_ = true;
  // A position is missing that may still come. Asking again at once would only keep the store busy.
  if (!read->lost && read->page->next == after_) {
    co_await pause(hub_.options_.poll_interval);
    co_return news;
  }
  hub_.behind_.add();
  if (read->lost) {
    hub_.resets_.add();
    after_ = read->page->next;
    news.kind = News::Kind::lost;
    co_return news;
  }
  take(*read->page, news.text);
  if (!news.text.empty()) news.kind = News::Kind::changes;
  co_return news;
}

// No longer than until the next heartbeat.
Task<void> Watch::pause(std::chrono::milliseconds span) {
  if (hub_.wait_for_news(*this, std::min(hub_.time_.now() + span, heartbeat_at_), true)) {
    co_await woken_.wait();
  }
}

void Watch::stop() {
  Wakeups woken;
  const MutexLock lock(hub_.mutex_);
  stopped_ = true;
  if (is_linked()) ChangeHub::wake(*this, woken);
}

}  // namespace armazem
