#include "adapters/postgres/feed_cursor.h"

#include <algorithm>
#include <utility>

namespace armazem {
namespace {

// Nearly every gap closes within the time of a commit, and reading pg_locks is expensive.
constexpr std::chrono::milliseconds gap_time_before_asking{5};

struct FeedColumn {  // They are those of sql::read_feed.
  enum Index : int { position, key, version, removed, size, part, expires_at_ms, dropped, newest, known };
};

bool continues_at(const LogPoint& after, const PgResult& rows) {
  if (rows.rows() == 0) return false;
  const std::uint64_t dropped = rows.integer(0, FeedColumn::dropped);
  if (after.position < dropped || after.position > std::max(rows.integer(0, FeedColumn::newest), dropped)) return false;
  if (rows.is_null(0, FeedColumn::known)) return after.position == dropped || after.check == 0;
  const Result<Version> known = Version::from_bytes(rows.bytes(0, FeedColumn::known));
  return known && after.matches({after.position, LogPoint::check_of(*known)});
}

}  // namespace

Task<Result<FeedCursor::Progress>> FeedCursor::read(PgConnection& connection, FeedEvents& events) {
  connection.send(sql::read_feed, {pg_bigint(after_.position), pg_bigint(limits::change_page_max), first_part_key});
  const PgReply reply = co_await connection.finish(Deadline::none());
  if (reply.failure) co_return fail(reply.failure->error("reading the change log"));
  const Progress progress = take_page(reply.results.front(), events);
  parts_.release();
  if (progress != Progress::at_gap || !gap_ || time_at_gap() < gap_time_before_asking) co_return progress;
  co_return co_await look_at_writers(connection, *gap_);
}

FeedCursor::Progress FeedCursor::take_page(const PgResult& rows, FeedEvents& events) {
  if (!continues_at(after_, rows)) return Progress::lost;
  for (int row = 0; row < rows.rows() && !rows.is_null(row, FeedColumn::position); ++row) {
    const std::uint64_t position = rows.integer(row, FeedColumn::position);
    if (position > after_.position + 1 && position > final_up_to_) {
      if (!gap_) gap_ = Gap{MonotonicClock::now()};
      if (!gap_->writers) gap_->visible = rows.integer(0, FeedColumn::newest);
      return Progress::at_gap;
    }
    gap_.reset();
    if (!take_row(rows, row, events)) return Progress::lost;
  }
  return std::cmp_equal(rows.rows(), limits::change_page_max) ? Progress::more : Progress::at_end;
}

bool FeedCursor::take_row(const PgResult& rows, int row, FeedEvents& events) {
  const Result<Version> version = Version::from_bytes(rows.bytes(row, FeedColumn::version));
  if (!version) return false;
  after_ = {rows.integer(row, FeedColumn::position), LogPoint::check_of(*version)};
  const std::string_view key = rows.bytes(row, FeedColumn::key);
  if (!Key::is_internal(key)) {
    const bool is_removed = rows.boolean(row, FeedColumn::removed);
    const bool has_expired = is_removed && !rows.is_null(row, FeedColumn::expires_at_ms);
    events.add(has_expired ? FeedEvent{.kind = FeedEvent::Kind::expired, .name = key}
                           : event_of_write(key, *version, is_removed));
    return true;
  }
  const std::optional<std::string_view> whole =
      parts_.add(key, *version, rows.integer(row, FeedColumn::size), rows.bytes(row, FeedColumn::part));
  if (!whole) return true;
  ByteReader reader(*whole);
  const std::optional<ChannelMessage> message = take_message(reader);
  if (message) events.add(event_of_message(*message));
  return message.has_value();
}

// On CockroachDB, positions have the order of commits.
Task<Result<FeedCursor::Progress>> FeedCursor::look_at_writers(PgConnection& connection, Gap& gap) {
  std::set<std::string> writing;
  if (!connection.cockroach()) {
    connection.send(sql::find_change_writers);
    const PgReply reply = co_await connection.finish(Deadline::none());
    if (reply.failure) co_return fail(reply.failure->error("reading the change log"));
    const PgResult& rows = reply.results.front();
    for (int row = 0; row < rows.rows(); ++row) writing.emplace(rows.bytes(row, 0));
  }
  std::set<std::string>& awaited = gap.writers ? *gap.writers : gap.writers.emplace(writing);
  std::erase_if(awaited, [&writing](const std::string& writer) { return !writing.contains(writer); });
  if (!awaited.empty()) co_return Progress::at_gap;
  final_up_to_ = gap.visible;
  co_return Progress::more;
}

}  // namespace armazem
