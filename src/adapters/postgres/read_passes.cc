// A transaction that only reads, and asks for keys and pages while it runs. All its passes see the snapshot of one SQL
// transaction, so a head is never combined with the pages of another moment.
#include <optional>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "adapters/postgres/fetched_rows.h"
#include "adapters/postgres/pool.h"
#include "adapters/postgres/renewals.h"

namespace armazem {
namespace {

constexpr int snapshot_attempts_max = 3;

}  // namespace

class PostgresStore::PassReader {
 public:
  PassReader(PostgresStore& store, PgPool& pool, Transaction& transaction, std::size_t bytes_max, Deadline deadline)
      : store_(store), pool_(pool), transaction_(transaction), bytes_max_(bytes_max), deadline_(deadline) {}

  // The second snapshot keeps the first time, because rows that have expired since then were not waited for.
  Task<Result<Ending>> run() {
    FetchedRows fetched(FetchedRows::Use::read, bytes_max_);
    Result<Ending> ending = co_await attempt(fetched);
    for (int attempts = 1; !ending && may_repeat_ && attempts < snapshot_attempts_max; ++attempts) {
      ending = co_await attempt(fetched);
    }
    const std::vector<const Key*> expired = fetched.expired_keys();
    if (!ending || expired.empty()) co_return ending;
    const Result<void> waited = co_await wait_for_writers(pool_, expired, deadline_);
    if (!waited) co_return fail(waited.error());
    keeps_time_ = true;
    co_return co_await attempt(fetched);
  }

 private:
  Task<Result<Ending>> attempt(FetchedRows& fetched) {
    may_repeat_ = false;
    fetched.clear();
    // The pool rolls the transaction back when the lease ends.
    const Result<PgLease> lease = co_await pool_.borrow(deadline_, PgUse::current_data);
    if (!lease) co_return fail(lease.error());
    PgConnection& connection = **lease;
    connection.send(connection.cockroach() ? sql::begin_serializable : sql::begin_repeatable_read);
    if (transaction_.is_large) connection.allow_idling(deadline_);
    std::unordered_set<std::string_view, TextHash> wanted;
    for (const DeclaredKey& declared : transaction_.keys) {
      if (wanted.insert(declared.key.text()).second) fetched.want(declared.key);
    }
    for (bool is_first = true;; is_first = false) {
      const FetchedRows::Round round = co_await fetched.fetch(connection, deadline_);
      if (round.failure) co_return fail(error_of(connection, *round.failure));
      if (is_first && !keeps_time_) fetched.pass_us = round.now_us;
      Ending ending = Ending::postponed;
      if (transaction_.is_large) {
        ending = co_await run_at(store_.large_reads_, run_pass_later(fetched));
      } else {
        ending = run_on_source(transaction_, fetched, fetched.pass_ms(), bytes_max_);
      }
      if (ending != Ending::postponed) co_return ending;
      if (fetched.is_overfull()) co_return Ending::reads_too_much;
      if (deadline_.expired(MonotonicClock::now())) co_return fail(pool_.timed_out());
      store_.void_passes_.add();
    }
  }

  Task<Ending> run_pass_later(FetchedRows& fetched) {
    co_return run_on_source(transaction_, fetched, fetched.pass_ms(), bytes_max_);
  }

  Error error_of(const PgConnection& connection, const PgFailure& failure) {
    const PgErrorKind kind = pool_.note_failure(connection, failure);
    if (deadline_.expired(MonotonicClock::now())) return pool_.timed_out();
    may_repeat_ = kind == PgErrorKind::conflict || kind == PgErrorKind::connection || kind == PgErrorKind::other_host;
    return failure.error("reading");
  }

  PostgresStore& store_;
  PgPool& pool_;
  Transaction& transaction_;
  const std::size_t bytes_max_;
  const Deadline deadline_;
  bool keeps_time_ = false;
  bool may_repeat_ = false;
};

Task<Result<Ending>> PostgresStore::read_in_passes(PgPool& pool, Transaction& transaction, std::size_t bytes_max,
                                                   Deadline deadline) {
  PassReader reader(*this, pool, transaction, bytes_max, deadline);
  co_return co_await reader.run();
}

}  // namespace armazem
