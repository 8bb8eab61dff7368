#include "adapters/postgres/renewals.h"

namespace armazem {

std::vector<const Key*> expired_keys(std::span<const DeclaredKey> keys, const Snapshot& snapshot) {
  std::vector<const Key*> expired;
  if (snapshot.too_large) return expired;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const std::optional<Record>& record = snapshot.records[i];
    if (record && !record->tombstone && !record->live_at(snapshot.now_ms)) expired.push_back(&keys[i].key);
  }
  return expired;
}

Task<Result<void>> wait_for_writers(PgPool& pool, std::span<const Key* const> keys, Deadline deadline) {
  constexpr std::string_view database_is_read_only = "25006";
  PgArray names;
  for (const Key* const key : keys) names.add(key->text());
  const std::string_view all_names = names.whole();
  while (true) {
    // The pool rolls the transaction back when the lease ends.
    const Result<PgLease> lease = co_await pool.borrow(deadline);
    if (!lease) co_return fail(lease.error());
    PgConnection& connection = **lease;
    connection.begin();
    connection.send(sql::wait_for_rows, {all_names});
    const PgReply reply = co_await connection.finish(deadline);
    // A database that is read-only has no writers, and no sweep that would release the row.
    if (!reply.failure || reply.failure->sqlstate == database_is_read_only) co_return Result<void>();
    const PgErrorKind kind = pool.note_failure(connection, *reply.failure);
    if (deadline.expired(MonotonicClock::now())) co_return fail(pool.timed_out());
    if (kind != PgErrorKind::locked || pool.closing) co_return fail(reply.failure->error("reading"));
  }
}

}  // namespace armazem
