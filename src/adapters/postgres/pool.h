// The connections of one I/O loop to the database.
//
// Some answer gets: all gets that arrive during a round trip share the next one, as one statement. So a get alone costs
// one round trip, and reads are linearizable, because a round trip begins after every get that it answers, and goes to
// a server that is known to be the primary (primary_check.h). The other connections are lent to one call at a time,
// for a transaction, a scan or a large value.
//
// All connections are opened at the start, and replaced when they break or grow old. Under load calls wait, up to a
// bound. While no connection of a kind is open and the last attempt failed, calls fail at once, with the reason.
//
// Thread rule: the loop's own thread, except the constructor, `load` and `write_connections`.
#pragma once

#include <atomic>
#include <deque>
#include <random>
#include <variant>

#include "adapters/postgres/connection.h"
#include "adapters/postgres/primary_check.h"
#include "async/gatherer.h"
#include "async/scope.h"

namespace armazem {

// A borrowed connection, given back when this goes. The pool then ends its transaction, if one is open.
struct PgGiveBack {
  Event* returned = nullptr;
  void operator()(PgConnection* /*connection*/) const { returned->signal(); }
};
using PgLease = std::unique_ptr<PgConnection, PgGiveBack>;

// What a borrowed connection is for.
enum class PgUse : std::uint8_t {
  any_data,  // An old answer does no harm.
  current_data,
  commit,
};

class PgPool {
 public:
  // No record has this key. A get of it also renews `replication` and `write_obstacle`.
  static constexpr std::string_view health_key{"\0", 1};

  // The references must outlive the pool.
  PgPool(io::IoLoop& loop, std::size_t write_connections, const PostgresOptions& options, const PgTarget& target,
         io::Resolver& resolver);

  Task<void> start();
  // See 'Closing' in postgres_store.h.
  Task<void> close();

  // A read of more would hold up those that share its connection.
  static constexpr std::size_t shared_read_bytes_max = limits::batch_bytes_max;
  struct Found {
    std::optional<Record> record = {};
    std::size_t left_out_bytes = 0;  // If it is not 0, the value has this size and needs `read_apart`.
  };
  // Must also be called on the loop, not only awaited there.
  Task<Result<Found>> get(std::string key, Deadline deadline);
  struct SnapshotRequest {
    std::vector<DeclaredKey> keys;
    std::size_t bytes_max = 0;
    int attempts = 0;
  };
  // Like gets, these share round trips.
  Task<Result<Snapshot>> get_many(SnapshotRequest request, Deadline deadline);
  // It reads on a borrowed connection, with the time that `request.bytes_max` needs.
  Task<Result<Snapshot>> read_apart(SnapshotRequest request, Deadline deadline);
  Task<Result<PgLease>> borrow(Deadline deadline, PgUse use = PgUse::any_data);
  // One statement that only reads, on a borrowed connection; repeated on another one if that fails.
  // `failure` gets the kind of the last failure of the statement, if there was one.
  Task<Result<PgResult>> read(const PgStatement& statement, std::vector<std::string> parameters, Deadline deadline,
                              PgErrorKind* failure = nullptr, PgUse use = PgUse::any_data);

  // Connects to one of the hosts. The owner of a connection that is not the pool's must end its late waits.
  Task<Result<void>> open(PgConnection& connection);

  // Counts it. If the server is shutting down or does not accept writes, other hosts are tried first for a while.
  PgErrorKind note_failure(const PgConnection& connection, const PgFailure& failure);
  // Counts a call that ended by its deadline.
  Error timed_out(std::string message = "the database did not answer in time");

  [[nodiscard]] std::size_t write_connections() const noexcept { return writers_.size(); }

  io::IoLoop& loop;
  const PrimaryCheck primary_check;
  std::atomic<std::size_t> load{0};  // calls that are inside, or on their way here
  Gate borrowers;  // calls that use borrowed connections run inside; `close` waits for them
  std::string server;  // of the last connection that was opened
  std::string replication;  // the primary and its standbys; empty if the server does not say
  std::string write_obstacle;  // why writes cannot work, or reads; empty if none is known
  // A row of armazem_meta by which one batch at a time learns whether it has committed (write_batch.cc).
  struct Claim {
    std::string row;
    std::uint64_t number = 0;  // of the last batch
  };
  std::vector<Claim> free_claims;
  std::mt19937_64 random{std::random_device{}()};
  bool closing = false;

 private:
  struct Get {
    std::string key;
    int attempts = 0;
  };
  using GetRequests = Gatherer<Get, Found>;
  using SnapshotRequests = Gatherer<SnapshotRequest, Snapshot>;
  using LeaseRequests = Gatherer<std::monostate, PgLease>;
  using Connections = std::deque<PgConnection>;

  // Uses an open connection until it breaks or is to be replaced.
  using Use = Task<void> (PgPool::*)(PgConnection& connection, MonotonicTime replace_at);
  Task<void> answer_gets(PgConnection& connection, MonotonicTime replace_at);
  Task<void> lend(PgConnection& connection, MonotonicTime replace_at);

  [[nodiscard]] GathererOptions waiting_calls();
  static void wake_one(Connections& connections);
  Task<void> keep_open(PgConnection& connection, Use use);
  // Returns the average size of the values. `doubt`: why the rows may be old; then only the health check is answered.
  std::size_t answer(GetRequests::Batch& gets, const PgResult& rows, const std::optional<PgFailure>& doubt);
  Task<void> answer(SnapshotRequests::Batch& requests, PgConnection& connection);  // in snapshots.cc
  void fail_or_repeat(SnapshotRequests::Batch& requests, const PgConnection& connection, const PgFailure& failure);
  // Whether the calls of a failed round trip may be repeated; otherwise `error` is their answer.
  [[nodiscard]] bool may_repeat(const PgConnection& connection, const PgFailure& failure, int attempts, Error& error);
  void fail_or_repeat(GetRequests::Batch& gets, const PgConnection& connection, const PgFailure& failure);
  Task<void> end_late_waits();
  // Why calls that need one of these connections are refused at once; null if they are not.
  [[nodiscard]] const Error* refusal(const Connections& connections) const noexcept;

  const PostgresOptions& options_;
  const PgTarget& target_;
  io::Resolver& resolver_;

  Counters<2> connects_{"armazem_sql_connects_total", "Connections begun.", "result", {"connected", "failed"}};
  Gauge open_connections_{"armazem_sql_connections", "Open connections to the database."};
  Counters<pg_error_kind_names.size()> failures_{"armazem_sql_failures_total",
                                                 "Failed statements, by the meaning of their SQLSTATE.", "meaning",
                                                 pg_error_kind_names};
  Counter refused_{"armazem_sql_refused_total", "Calls refused because too many waited for a connection."};
  Counter timed_out_{"armazem_sql_timed_out_total", "Calls that ended by their deadline."};
  Counter gets_answered_{"armazem_store_gets_total", "Reads by key."};
  Counter get_misses_{"armazem_store_get_misses_total", "Reads by key that found no record."};
  Counter get_rounds_{"armazem_sql_get_rounds_total", "Round trips for reads by key."};
  TimeCounter get_round_seconds_{"armazem_sql_get_round_seconds_total", "Time spent in them."};

  Connections readers_;
  Connections writers_;
  GetRequests get_requests_{waiting_calls(), [this] { wake_one(readers_); }};
  SnapshotRequests snapshot_requests_{waiting_calls(), [this] { wake_one(readers_); }};
  LeaseRequests lease_requests_{waiting_calls(), [this] { wake_one(writers_); }};
  Reading gets_waiting_{"armazem_sql_reads_waiting", "Reads waiting for a round trip.",
                        [this] { return static_cast<double>(get_requests_.waiting()); }};
  Reading leases_waiting_{"armazem_sql_writes_waiting", "Batches waiting for a connection.",
                          [this] { return static_cast<double>(lease_requests_.waiting()); }};
  std::vector<MonotonicTime> avoid_until_{target_.hosts.size(), MonotonicTime::min()};  // by host
  std::optional<Error> last_failure_;  // why the last connection could not be opened
  TaskScope connections_kept_{loop};
  TaskScope timer_{loop};
  MonotonicTime waits_end_at_ = MonotonicTime::max();
};

}  // namespace armazem
