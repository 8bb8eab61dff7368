// The change log in armazem_changes (docs/adr/0012).
//
// On PostgreSQL, positions become visible out of order, and a rollback leaves one empty. A page ends before a missing
// position until nothing can appear there any more: the transaction that took it held a lock on the table when a later
// position was visible. When all that held one at that moment have ended and it is still missing, it stays so.
#include <algorithm>
#include <set>

#include "adapters/postgres/message_rows.h"
#include "adapters/postgres/pool.h"

namespace armazem {
namespace {

constexpr std::chrono::milliseconds writers_check_first{5};
constexpr std::chrono::milliseconds writers_check_max{80};
constexpr std::chrono::milliseconds gap_wait_max{250};
constexpr std::chrono::milliseconds time_to_answer{100};  // before the deadline, when they have not ended

struct Column {  // of sql::read_changes
  enum OfChange : int { position, key, version, removed, form, content_type, size, value, expires_at_ms };
  enum OfLog : int { dropped = 9, newest, known };
};

std::unexpected<Error> damaged_change(std::string_view what) {
  return fail(ErrorCode::data_damaged, "stored change: " + std::string(what));
}

std::unexpected<Error> missing_log_row() {
  return fail(ErrorCode::data_damaged, "the row 'changes' of armazem_meta is missing");
}

Result<Change> decode_change(const PgResult& rows, int row, const Version& version) {
  Result<Key> key = Key::parse(std::string(rows.bytes(row, Column::key)));
  if (!key) return damaged_change("wrong key");
  Change change{rows.integer(row, Column::position), std::move(*key), version, std::nullopt};
  if (rows.boolean(row, Column::removed)) {
    if (!rows.is_null(row, Column::expires_at_ms)) change.expired_at_ms = rows.integer(row, Column::expires_at_ms);
    return change;
  }
  const std::uint64_t form = rows.integer(row, Column::form);
  ChangedValue& value = change.value.emplace();
  value.form = static_cast<ValueForm>(form);
  value.size = rows.integer(row, Column::size);
  if (form > static_cast<std::uint64_t>(ValueForm::paged) || !std::in_range<std::int64_t>(value.size)) {
    return damaged_change("wrong form or size");
  }
  value.content_type = rows.bytes(row, Column::content_type);
  if (!rows.is_null(row, Column::value)) value.bytes = std::string(rows.bytes(row, Column::value));
  if (!rows.is_null(row, Column::expires_at_ms)) value.expires_at_ms = rows.integer(row, Column::expires_at_ms);
  return change;
}

// The point of the change with the version in that column; without a check if there is none.
Result<LogPoint> point_at(std::uint64_t position, const PgResult& rows, int column) {
  if (rows.is_null(0, column)) return LogPoint(position);
  const auto version = Version::from_bytes(rows.bytes(0, column));
  if (!version) return damaged_change("wrong version");
  return LogPoint(position, LogPoint::check_of(*version));
}

// `gap_end`: a change before which nothing can appear any more. Then it becomes the change before which positions are
// missing, if that is why the page is empty.
Result<ChangePage> decode_page(const PgResult& rows, const ChangesRequest& request, std::optional<LogPoint>& gap_end) {
  if (rows.rows() == 0) return missing_log_row();
  const std::optional<LogPoint> final_gap_end = std::exchange(gap_end, std::nullopt);
  ChangePage page;
  page.next = request.after;
  const std::uint64_t dropped = rows.integer(0, Column::dropped);
  const std::uint64_t newest = rows.integer(0, Column::newest);
  const std::uint64_t after = request.after.position;
  const auto known = point_at(after, rows, Column::known);
  if (!known) return fail(known.error());
  if (after < dropped || after > std::max(newest, dropped) || !request.after.matches(*known)) {
    page.lost = true;
    page.next = dropped;
    return page;
  }
  std::size_t bytes = 0;
  for (int row = 0; row < rows.rows() && !rows.is_null(row, Column::position) && bytes < request.bytes_max; ++row) {
    const auto version = Version::from_bytes(rows.bytes(row, Column::version));
    if (!version) return damaged_change("wrong version");
    const LogPoint point(rows.integer(row, Column::position), LogPoint::check_of(*version));
    if (point.position > page.next.position + 1 && (row > 0 || point != final_gap_end)) {
      if (row == 0) gap_end = point;
      break;
    }
    page.next = point;
    if (rows.bytes(row, Column::key).starts_with(first_part_key)) {
      ++page.left_out;
      continue;
    }
    Result<Change> change = decode_change(rows, row, *version);
    if (!change) return fail(std::move(change.error()));
    bytes += change->size_bytes();
    page.changes.push_back(std::move(*change));
  }
  return page;
}

// Waits for all transactions that write to the log now, because each may have taken a position. False: they have not
// ended before `wait_until`. On CockroachDB they do not matter.
Task<Result<bool>> writers_ended(PgPool& pool, MonotonicTime wait_until, Deadline deadline) {
  if (is_cockroach(pool.server)) co_return true;
  std::set<std::string> awaited;  // by the server's names for them
  std::chrono::milliseconds interval = writers_check_first;
  for (bool begins = true;; begins = false) {
    const Result<PgResult> rows = co_await pool.read(sql::find_change_writers, {}, deadline);
    if (!rows) co_return fail(rows.error());
    std::set<std::string> writing;
    for (int row = 0; row < rows->rows(); ++row) writing.emplace(rows->bytes(row, 0));
    if (begins) awaited = writing;
    std::erase_if(awaited, [&](const std::string& one) { return !writing.contains(one); });
    if (awaited.empty()) co_return true;
    const MonotonicTime next = MonotonicClock::now() + interval;
    if (next > wait_until || deadline.expired(next + time_to_answer)) co_return false;
    co_await sleep_until(next);
    interval = std::min(2 * interval, writers_check_max);
  }
}

}  // namespace

Task<Result<ChangePage>> PostgresStore::read_change_page(PgPool& pool, ChangesRequest request, Deadline deadline) {
  if (auto checked = check_page(request.limit, limits::change_page_max); !checked) co_return fail(checked.error());
  std::optional<LogPoint> gap_end;
  while (true) {
    std::vector<std::string> parameters{pg_bigint(request.after.position), pg_bigint(request.limit)};
    const Result<PgResult> rows = co_await pool.read(sql::read_changes, std::move(parameters), deadline);
    if (!rows) co_return fail(rows.error());
    Result<ChangePage> page = decode_page(*rows, request, gap_end);
    if (!page || !gap_end) co_return page;
    const Result<bool> ended = co_await writers_ended(pool, MonotonicClock::now() + gap_wait_max, deadline);
    if (!ended) co_return fail(ended.error());
    if (!*ended) co_return page;
    // The page is read again, because a change may have appeared in the gap at last.
  }
}

// The newest position, with nothing missing before it. On PostgreSQL this may have to wait for running transactions.
Task<Result<ChangeLogState>> PostgresStore::read_change_log_state(PgPool& pool, Deadline deadline) {
  const Result<PgResult> rows = co_await pool.read(sql::read_change_log, {}, deadline);
  if (!rows) co_return fail(rows.error());
  if (rows->rows() == 0) co_return missing_log_row();
  const auto newest = point_at(rows->integer(0, LogColumn::newest), *rows, LogColumn::version);
  if (!newest) co_return fail(newest.error());
  const ChangeLogState state{std::string(rows->bytes(0, LogColumn::id)), rows->integer(0, LogColumn::dropped), *newest};
  const Result<bool> ended = co_await writers_ended(pool, deadline.time(), deadline);
  if (!ended) co_return fail(ended.error());
  if (!*ended) {
    co_return fail(ErrorCode::deadline_exceeded, "transactions that write to the change log take too long");
  }
  co_return state;
}

}  // namespace armazem
