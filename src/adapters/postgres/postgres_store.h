// Store on PostgreSQL's wire protocol, by libpq: CockroachDB, or PostgreSQL. statements.h has every statement.
//
// Threads: one resolves names, and two run large transactions. Connections belong to the I/O loops of the given group. A get is answered on
// the caller's loop, any other call on the loop with the least load. Callers on other threads use the first loop.
//
// Durability: `write` answers after the database has committed. On PostgreSQL, a session whose server defaults to
// synchronous_commit=off raises it to on. fsync=off, or a CockroachDB below its replication factor, breaks the promise.
//
// Retries: serialization failures, lost connections and servers that shut down are retried until the deadline, which is
// noticed up to 50 ms late. After an unanswered COMMIT the store finds out what became of it (write_batch.cc); if the
// deadline and `settle_time` come first, the answer is outcome_unknown. Before any COMMIT it is deadline_exceeded.
//
// Reads come only from a server that has proved to be the primary still (primary_check.h). A get that finds a
// large value has more time than its deadline, in proportion to the size.
//
// No server: the store opens all the same and keeps trying. Until a server answers, calls fail at once as unavailable,
// with the reason. The first connection creates the tables.
//
// Closing: calls that wait or read fail. Writes that the server executes have two seconds to end; then they are
// outcome_unknown.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "adapters/postgres/archive_metrics.h"
#include "adapters/common/store_rules.h"
#include "adapters/postgres/locked_keys.h"
#include "adapters/postgres/row_hints.h"
#include "async/semaphore.h"
#include "core/mutex.h"
#include "io/io_loop.h"
#include "io/socket.h"
#include "io/thread_pool.h"
#include "ports/changes.h"
#include "ports/feed.h"
#include "ports/store.h"

namespace armazem {

struct PostgresOptions {
  // postgres://USER:PASSWORD@HOST:PORT[,HOST:PORT…]/DATABASE[?…]; also postgresql://, cockroachdb://. libpq gets
  // everything after '?' unchanged (sslmode, sslrootcert, options …). Each connection uses the first host that answers
  // and accepts writes; target_session_attrs=any would also allow a standby, whose data may be old.
  std::string url;
  std::size_t read_connections_per_loop = 1;
  std::size_t write_connections = 4;  // in total, spread over the loops
  std::size_t changes_kept = limits::changes_kept;  // in the change log; purge drops older ones
  // Calls that wait for a connection, per loop, reads and writes apart. Further calls are refused as overloaded.
  std::size_t waiters_max = 4096;
  std::chrono::milliseconds connect_timeout{3000};
  // A batch with transactions whose COMMIT was not answered may take this long to find out, even beyond its deadline.
  std::chrono::milliseconds settle_time{0};
  bool confirms_reads = false;  // A standby confirms every round of reads; see primary_check.h.
  // Without a notification, the feed reads the change log after this time.
  std::chrono::milliseconds feed_poll_interval{50};
};

// The URL, parsed.
struct PgTarget {
  std::vector<io::HostPort> hosts;  // a host that begins with '/' is the directory of a Unix socket
  std::map<std::string, std::string> parameters;  // for libpq, without host and port
  std::string doubtful_url;  // the URL, if hosts or other parameters may be parts of its password; else empty

  [[nodiscard]] std::string host_names() const;  // "h1:5432, h2:5432"
  // For texts of libpq, which may repeat what it was given.
  [[nodiscard]] std::string without_secrets(std::string text) const;
};

// invalid_argument says what is wrong. It never repeats the URL, which holds a password.
[[nodiscard]] Result<PgTarget> parse_postgres_url(std::string_view url);

class PgPool;
class PostgresFeed;

class PostgresStore final : public Store, public ChangeLog {
 public:
  // invalid_argument: the URL is wrong; the message does not repeat it. Does not wait for a connection: see `health`.
  // `loops` must outlive the store. Not from a loop.
  static Result<std::unique_ptr<PostgresStore>> open(const PostgresOptions& options, io::LoopGroup& loops);
  // Not from a loop. Every call must have been awaited or be in progress.
  ~PostgresStore() override;

  Task<Result<std::optional<Record>>> get(const Key& key, Deadline deadline) override;
  Task<Result<Snapshot>> get_many(std::span<const DeclaredKey> keys, std::size_t bytes_max, Deadline deadline) override;
  Task<Result<Ending>> read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) override;
  Task<Result<BatchResult>> write(Batch batch, ApplyGuard guard, Deadline deadline) override;
  Task<Result<ExpireReport>> expire(ExpireRequest request, Deadline deadline) override;
  Task<Result<ScanPage>> scan(ScanRequest request, Deadline deadline) override;
  Task<Result<PurgeReport>> purge(PurgeRequest request, Deadline deadline) override;
  Task<Result<ChangePage>> read_changes(ChangesRequest request, Deadline deadline) override;
  Task<Result<ChangeLogState>> change_log_state(Deadline deadline) override;
  // Asks for a key that cannot exist. Also not ok while writes would fail or hang, and for some seconds after a write
  // found the disk full.
  Task<TierHealth> health(Deadline deadline) override;
  Task<Result<std::optional<std::uint64_t>>> clock_us(Deadline deadline) override;

  // While it has demand, it keeps one more connection open.
  [[nodiscard]] Feed& feed() noexcept;

 private:
  PostgresStore(const PostgresOptions& options, PgTarget target, io::LoopGroup& loops);

  [[nodiscard]] PgPool& pool_here() noexcept;
  // The one with the least load for each of its connections; the caller's own if there is no difference.
  [[nodiscard]] PgPool& pool_with_least_load() noexcept;
  // Runs `call(pool)` on that pool's loop, unless it is too late.
  template <class Call>
  auto run_on_pool(std::string_view call_name, Deadline deadline, Call call) -> std::invoke_result_t<Call, PgPool&>;

  // These try a shared round trip first. A large value needs its own, and so does a read that a damaged page has failed,
  // because that page may be another caller's.
  Task<Result<std::optional<Record>>> read_record(PgPool& here, Key key, Deadline deadline);
  Task<Result<Snapshot>> read_snapshot(PgPool& here, std::span<const DeclaredKey> keys, std::size_t bytes_max,
                                       Deadline deadline);
  Task<Result<Snapshot>> read_apart(std::span<const DeclaredKey> keys, std::size_t bytes_max, Deadline deadline);
  // As `run_on_pool`, when one of `large_read_places_` is free.
  template <class Call>
  auto run_large_read(Deadline deadline, Call call) -> std::invoke_result_t<Call, PgPool&>;

  // These run on the pool's loop.
  Task<Result<PurgeReport>> purge_step(PgPool& pool, PurgeRequest request, Deadline deadline);
  // In write_batch.cc.
  class BatchWriter;
  Task<Result<BatchResult>> write_batch(PgPool& pool, Batch batch, ApplyGuard guard, Deadline deadline);
  // In read_passes.cc.
  class PassReader;
  Task<Result<Ending>> read_in_passes(PgPool& pool, Transaction& transaction, std::size_t bytes_max, Deadline deadline);
  // In sweep_step.cc.
  Task<Result<ExpireReport>> sweep_step(PgPool& pool, ExpireRequest request, Deadline deadline);
  Task<void> measure_database(PgPool& pool, Deadline deadline);
  // In change_log.cc.
  static Task<Result<ChangePage>> read_change_page(PgPool& pool, ChangesRequest request, Deadline deadline);
  static Task<Result<ChangeLogState>> read_change_log_state(PgPool& pool, Deadline deadline);

  const PostgresOptions options_;
  const PgTarget target_;
  io::LoopGroup& loops_;
  io::Resolver resolver_;
  std::vector<std::unique_ptr<PgPool>> pools_;  // one per loop
  std::unique_ptr<PostgresFeed> feed_;
  const std::string purger_name_;
  std::atomic<MonotonicTime> disk_full_until_{MonotonicTime::min()};
  std::atomic<MonotonicTime> database_measured_at_{MonotonicClock::now()};
  LockedKeys locked_keys_;
  RowHints row_hints_;
  // A batch holds its locks while it waits for a thread, so it never waits behind a read.
  ThreadPool large_writes_{"armazem-write", 1};
  static constexpr std::size_t large_read_threads = 2;
  ThreadPool large_reads_{"armazem-large", large_read_threads};
  // A large read keeps its connection for seconds, so half of the connections are kept for others.
  Semaphore large_read_places_{std::clamp<std::size_t>(options_.write_connections / 2, 1, large_read_threads)};

  enum class TransactionEnd : std::uint8_t { committed, unchanged, retried };
  Counters<3> transactions_{
      "armazem_sql_transactions_total", "Transactions of batches.", "result", {"committed", "unchanged", "retried"}};
  TimeCounter transaction_seconds_{"armazem_sql_transaction_seconds_total", "Time spent in them."};
  enum class RowChange : std::uint8_t { inserted, updated, purged };
  Counters<3> rows_{"armazem_sql_rows_total", "Rows written.", "how", {"inserted", "updated", "purged"}};
  Gauge snapshot_age_{"armazem_sql_snapshot_age_transactions", "Transactions since PostgreSQL's oldest snapshot."};
  ArchiveMetrics archive_;
  OutcomeMetrics outcomes_;
  Counter void_passes_{"armazem_sql_void_passes_total", "Round trips for keys and pages that were not declared."};
  Counter batches_halved_{"armazem_sql_batches_halved_total", "Batches that had to be taken apart."};
  Counter commits_ambiguous_{"armazem_sql_commits_ambiguous_total", "Commits whose answer was lost."};
};

}  // namespace armazem
