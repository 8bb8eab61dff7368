#include "adapters/postgres/postgres_feed.h"

#include <algorithm>
#include <utility>

namespace armazem {
namespace {

constexpr std::chrono::milliseconds feed_tick{50};
// Without LISTEN, the poll is this fast until the log has been quiet for `fast_poll_lasts`.
constexpr std::chrono::milliseconds fast_poll{5};
constexpr std::chrono::milliseconds fast_poll_lasts{250};
constexpr std::chrono::milliseconds feed_wait_min{1};
constexpr std::chrono::milliseconds notification_interval_min{1};
constexpr std::chrono::seconds notification_timeout{1};
// A busy worker waits again soon, and finding the position costs a connection and some round trips.
constexpr std::chrono::seconds kept_without_demand{10};
constexpr std::chrono::seconds primary_check_interval{2};
constexpr std::chrono::milliseconds feed_pause_max{1'000};
constexpr std::chrono::seconds feed_stalled_after{3};
constexpr std::chrono::milliseconds catching_up_max{250};

}  // namespace

PostgresFeed::PostgresFeed(PgPool& pool, ChangeLog& log, const PgTarget& target, const PostgresOptions& options,
                           Notify notify)
    : pool_(pool),
      log_(log),
      poll_interval_(options.feed_poll_interval),
      notify_(std::move(notify)),
      connection_(pool.loop, target) {
  work_.start(pool_.loop, send_notifications());
  work_.start(pool_.loop, serve_demands());
}

void PostgresFeed::begin_close() {
  closing_ = true;
  demanded_.signal();
  must_notify_.signal();
}

// ---- the writing side

void PostgresFeed::after_commit(RowWrites& writes, bool can_notify) {
  can_notify_.store(can_notify, std::memory_order_relaxed);
  if (can_notify && writes.is_urgent()) must_notify_.signal();
  if (demands_ > 0) tell_listeners(writes.awaitable_keys().all());
}

Task<void> PostgresFeed::catch_up() {
  const MonotonicTime asked = MonotonicClock::now();
  if (can_notify_) must_notify_.signal();
  while (told_until_.load() < asked && MonotonicClock::now() < asked + catching_up_max) {
    co_await sleep_until(MonotonicClock::now() + feed_wait_min);
  }
  // Listeners pass the events on through their loops, and other processes read at about the same time.
  co_await sleep_until(MonotonicClock::now() + 2 * feed_wait_min);
}

// One that fails is not repeated, because the poll covers it.
Task<void> PostgresFeed::send_notifications() {
  while (true) {
    co_await must_notify_.wait();
    if (closing_) co_return;
    const MonotonicTime begun = MonotonicClock::now();
    const Result<PgResult> sent = co_await notify_(Deadline::after(begun, notification_timeout));
    (sent ? notifications_ : failures_).add();
    co_await sleep_until(begun + notification_interval_min);
  }
}

// ---- demand

void PostgresFeed::add_demand() noexcept {
  if (demands_++ > 0) return;
  had_demand_ = true;
  demanded_.signal();
}

Task<Result<void>> PostgresFeed::ready(Deadline deadline) {
  return has_position_ ? Task<Result<void>>(Result<void>()) : wait_for_position(deadline);
}

bool PostgresFeed::is_stalled() const noexcept {
  return MonotonicClock::now() - advanced_at_.load() > poll_interval_ + feed_stalled_after;
}

Task<Result<void>> PostgresFeed::wait_for_position(Deadline deadline) {
  for (auto pause = feed_wait_min; !has_position_; pause = std::min(2 * pause, feed_tick)) {
    const MonotonicTime now = MonotonicClock::now();
    if (closing_ || deadline.expired(now)) co_return fail(ErrorCode::unavailable, "the change log cannot be read");
    co_await sleep_until(now + pause);
  }
  co_return Result<void>();
}

// A new demand counts first, and then asks for the position. We do it the other way round, so one sees the other.
bool PostgresFeed::is_wanted() {
  const MonotonicTime now = MonotonicClock::now();
  if (had_demand_.exchange(false) || demands_ > 0) wanted_at_ = now;
  if (now - wanted_at_ < kept_without_demand) return true;
  const bool had_position = has_position_.exchange(false);
  if (demands_ == 0) return false;
  has_position_ = had_position;
  return true;
}

Task<void> PostgresFeed::serve_demands() {
  while (!closing_) {
    co_await demanded_.wait();
    if (closing_ || demands_ == 0) continue;
    is_following_ = true;
    timers_.spawn(end_late_waits());
    co_await follow_log();
    is_following_ = false;
    connection_.close();
    cursor_.reset();
    next_gap_ = FeedGap::start;
    co_await timers_.join();
  }
}

// ---- the reading side

// The cursor outlives a connection, so an outage of the database loses nothing that the log still has.
Task<void> PostgresFeed::follow_log() {
  for (int failures = 0; !closing_ && is_wanted();) {
    Result<void> done;
    if (!connection_.ready()) done = co_await connect();
    if (done && !cursor_) done = co_await find_position();
    if (done && cursor_) done = co_await read_and_wait(*cursor_);
    if (done) {
      failures = 0;
      continue;
    }
    failures_.add();
    connection_.close();
    const MonotonicTime end = MonotonicClock::now() + backoff(feed_tick, feed_pause_max, failures++, pool_.random);
    while (!closing_ && MonotonicClock::now() < end) {
      co_await sleep_until(std::min(end, MonotonicClock::now() + feed_tick));
    }
  }
}

Task<Result<void>> PostgresFeed::connect() {
  Result<void> opened = co_await pool_.open(connection_);
  primary_checked_at_ = MonotonicClock::now();
  if (!opened || !connection_.can_listen()) co_return opened;
  connection_.send(sql::listen);
  const PgReply reply = co_await connection_.finish(Deadline::none());
  if (reply.failure) co_return fail(reply.failure->error("listening"));
  co_return Result<void>();
}

Task<Result<void>> PostgresFeed::find_position() {
  const Deadline deadline = Deadline::after(MonotonicClock::now(), pg_statement_timeout);
  const Result<ChangeLogState> state = co_await log_.change_log_state(deadline);
  if (!state) co_return fail(state.error());
  cursor_.emplace(state->newest);
  advanced_at_ = MonotonicClock::now();
  report_gap(std::exchange(next_gap_, FeedGap::loss));
  has_position_ = true;
  co_return Result<void>();
}

Task<Result<void>> PostgresFeed::read_and_wait(FeedCursor& cursor) {
  connection_.forget_notifications();
  reads_.add();
  const MonotonicTime begun = MonotonicClock::now();
  const Result<FeedCursor::Progress> progress = co_await cursor.read(connection_, events_);
  const bool was_empty = events_.empty();
  tell_listeners(events_.all());
  events_.clear();
  if (!progress) co_return fail(progress.error());
  if (*progress == FeedCursor::Progress::lost) {
    has_position_ = false;
    cursor_.reset();
    co_return fail(ErrorCode::unavailable, "the change log does not continue where it was read");
  }
  if (*progress == FeedCursor::Progress::at_end) told_until_ = begun;
  if (!was_empty) advanced_at_ = MonotonicClock::now();
  if (*progress == FeedCursor::Progress::more) co_return Result<void>();
  if (was_empty) {
    if (Result<void> checked = co_await check_primary(); !checked) co_return checked;
  }
  const MonotonicTime now = MonotonicClock::now();
  if (!was_empty) last_event_at_ = now;
  if (*progress == FeedCursor::Progress::at_end) advanced_at_ = now;
  const bool polls_fast = !connection_.can_listen() && now - last_event_at_ < fast_poll_lasts;
  MonotonicClock::duration span = polls_fast ? fast_poll : poll_interval_;
  // The transaction that fills a gap may send no NOTIFY.
  if (*progress == FeedCursor::Progress::at_gap) {
    span = std::clamp<MonotonicClock::duration>(cursor.time_at_gap() / 2, feed_wait_min, feed_tick);
  }
  co_await wait_for_notification(span);
  co_return Result<void>();
}

// A server that was the primary may still answer, and its log would stay silent for ever.
Task<Result<void>> PostgresFeed::check_primary() {
  const MonotonicTime now = MonotonicClock::now();
  if (now - primary_checked_at_ < primary_check_interval || pool_.primary_check.holds_lease(connection_)) {
    co_return Result<void>();
  }
  primary_checked_at_ = now;
  const std::optional<PgFailure> doubt = co_await pool_.primary_check.before_read(connection_, Deadline::none());
  if (doubt) co_return fail(doubt->error("reading the change log"));
  co_return Result<void>();
}

// A longer wait ends at a tick, and needs no timer of its own.
Task<void> PostgresFeed::wait_for_notification(MonotonicClock::duration span) {
  if (closing_ || connection_.take_notifications()) co_return;
  const bool needs_timer = span < feed_tick;
  const MonotonicTime until = MonotonicClock::now() + span - (needs_timer ? std::chrono::milliseconds(0) : feed_tick);
  if (needs_timer) timers_.spawn(end_wait_at(until));
  (void)co_await connection_.idle(until);
}

Task<void> PostgresFeed::end_late_waits() {
  while (is_following_) co_await end_wait_at(MonotonicClock::now() + feed_tick);
}

Task<void> PostgresFeed::end_wait_at(MonotonicTime time) {
  co_await sleep_until(time);
  if (closing_ || MonotonicClock::now() >= connection_.due()) connection_.interrupt();
}

}  // namespace armazem
