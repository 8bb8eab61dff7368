// One step of the sweep (core/sweep.h). Any number of processes may sweep: each skips the rows that another has locked.
// Nearly every step finds nothing due, and is then one query without a transaction.
#include <algorithm>
#include <string>
#include <vector>

#include "adapters/postgres/pool.h"
#include "adapters/postgres/row_writes.h"
#include "core/clock_guard.h"

namespace armazem {
namespace {

// One inner page can have a hundred children. The remaining rows wait for the next step.
constexpr std::size_t swept_pages_max = 2'000;

struct DueColumn {  // of sql::look_for_due_rows
  enum Index : int { clock, noted, first_expiry, first_release, first_outside };
};

std::vector<Lane> lanes_with_due_rows(const PgResult& look, SweepTime time) {
  std::vector<Lane> lanes;
  const auto add_if_due = [&](Lane lane, int column) {
    if (!look.is_null(0, column) && look.integer(0, column) <= due_in(lane, time).last) lanes.push_back(lane);
  };
  add_if_due(Lane::expiry, DueColumn::first_expiry);
  add_if_due(Lane::release, DueColumn::first_release);
  add_if_due(Lane::retention, DueColumn::first_outside);
  return lanes;
}

// `rows`: of sql::lock_due_rows.
void sweep_rows(const PgResult& rows, SweepTime time, RowWrites& writes, ExpireReport& report) {
  std::size_t pages = 0;
  for (int row = 0; row < rows.rows() && pages < swept_pages_max; ++row) {
    const std::string_view key = rows.bytes(row, RecordColumn::key);
    Result<Record> record = decode_record(rows, row);
    if (!record) {  // it stays as it is, and must not hold up those behind it
      writes.move(key, std::nullopt);
      continue;
    }
    const std::uint64_t place = rows.integer(row, RecordColumn::others);
    report.lag_ms = std::max(report.lag_ms, lag_of(place, time));
    const Swept swept = sweep(key, *record, place, time);
    if (swept.announced_at_ms) {
      writes.add_expiry(key, record->version, *swept.announced_at_ms);
      ++report.announced;
    }
    for (const Key& page : swept.dropped_pages) writes.move(page.text(), place_of_dropped_page(time.trusted_ms));
    for (const Key& page : swept.removed_pages) writes.remove(page.text());
    pages += swept.dropped_pages.size() + swept.removed_pages.size();
    report.more = report.more || pages > 0;
    switch (swept.action) {
      case Swept::Action::keep: writes.move(key, swept.place ? swept.place : place_of(key, *record)); break;
      case Swept::Action::release: writes.update(key, *record, {}, swept.place); break;
      case Swept::Action::remove:
        writes.remove(key);
        ++report.removed;
        break;
    }
  }
}

}  // namespace

// The sweep calls it, because that also runs without clients. A failure keeps the last values.
Task<void> PostgresStore::measure_database(PgPool& pool, Deadline deadline) {
  constexpr std::chrono::seconds interval{10};
  const MonotonicTime now = MonotonicClock::now();
  if (is_cockroach(pool.server) || now - database_measured_at_.load() < interval) co_return;
  database_measured_at_ = now;
  const Result<PgResult> oldest = co_await pool.read(sql::find_oldest_snapshot, {}, deadline);
  if (oldest && oldest->rows() > 0) snapshot_age_.set(static_cast<std::int64_t>(oldest->integer(0, 0)));
  const Result<PgResult> archive = co_await pool.read(sql::describe_archive, {}, deadline);
  if (!archive) co_return;
  if (archive->rows() == 0) co_return archive_.hide();
  archive_.show(archive->integer(0, 0), archive->integer(0, 1));
}

Task<Result<ExpireReport>> PostgresStore::sweep_step(PgPool& pool, ExpireRequest request, Deadline deadline) {
  std::vector<std::string> bounds{pg_bigint(place_in(Lane::expiry, 0)), pg_bigint(place_in(Lane::release, 0)),
                                  pg_bigint(place_in(Lane::release, lane_time_max))};
  const Result<PgResult> look = co_await pool.read(sql::look_for_due_rows, std::move(bounds), deadline);
  if (!look) co_return fail(look.error());
  co_await measure_database(pool, deadline);
  const std::uint64_t noted_ms = look->integer(0, DueColumn::noted);
  ExpireReport report{look->integer(0, DueColumn::clock)};
  report.trusted_ms = trusted_time(report.clock_ms, noted_ms, request.trusted_limit_ms);
  const SweepTime time{report.clock_ms, report.trusted_ms, request.has_queue};
  const std::vector<Lane> lanes = lanes_with_due_rows(*look, time);
  const bool notes = note_is_due(report.trusted_ms, noted_ms);
  if (lanes.empty() && !notes) co_return report;

  const Result<PgLease> lease = co_await pool.borrow(deadline, PgUse::commit);
  if (!lease) co_return fail(lease.error());
  PgConnection& connection = **lease;
  const auto failed = [&](const PgFailure& failure) -> Result<ExpireReport> {
    // After a conflict nothing was changed, and the next step has the same to do.
    const PgErrorKind kind = pool.note_failure(connection, failure);
    if (kind != PgErrorKind::conflict && kind != PgErrorKind::locked) return fail(failure.error("sweeping"));
    return ExpireReport{time.now_ms, time.trusted_ms, 0, 0, true};
  };
  connection.begin();
  for (const Lane lane : lanes) {
    const PlaceRange due = due_in(lane, time);
    const std::string_view with_tombstones(lane == Lane::retention ? "\0" : "\1", 1);
    connection.send(sql::lock_due_rows,
                    {pg_bigint(due.first), pg_bigint(due.last), pg_bigint(request.limit), with_tombstones});
  }
  const PgReply found = co_await connection.finish(deadline);
  if (found.failure) co_return failed(*found.failure);
  RowWrites writes;
  for (const PgResult& rows : std::span(found.results).subspan(1)) {
    sweep_rows(rows, time, writes, report);
    report.more = report.more || static_cast<std::size_t>(rows.rows()) == request.limit;
  }
  writes.send(connection);
  if (notes) connection.send(sql::note_clock, {pg_bigint(report.trusted_ms)});
  connection.send(sql::commit);
  const PgReply done = co_await connection.finish(deadline);
  if (done.failure) co_return failed(*done.failure);
  rows_[RowChange::purged].add(report.removed);
  co_return report;
}

}  // namespace armazem
