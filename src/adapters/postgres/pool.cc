#include "adapters/postgres/pool.h"

#include <algorithm>
#include <numeric>
#include <unordered_map>

#include "io/passwords.h"

namespace armazem {
namespace {

constexpr std::size_t gets_per_round_trip_max = 512;
// The rows of a round trip are in memory together. So where values are large, fewer gets share one.
constexpr std::size_t round_trip_bytes = std::size_t{4} << 20;
constexpr int read_attempts_max = 3;

// After the last attempt to open a connection failed.
constexpr std::chrono::milliseconds pause_min{100};
constexpr std::chrono::milliseconds pause_max{2000};
constexpr std::chrono::seconds failed_host_avoided_for{5};
// A connection is replaced at a random age between these, so that load reaches new nodes.
constexpr std::chrono::seconds lifetime_min{300};
constexpr std::chrono::seconds lifetime_max{600};

// For writes that the server executes when the store closes.
constexpr std::chrono::seconds close_timeout{2};
// Waits have no timers of their own: they are many, short, and hardly ever end by their deadline.
constexpr std::chrono::milliseconds late_waits_interval{50};

Error closing_error() { return {ErrorCode::unavailable, "the store is closing"}; }

// Reading twice does no harm, and another connection or another moment may give the answer.
bool may_read_again(PgErrorKind kind) noexcept {
  return kind == PgErrorKind::connection || kind == PgErrorKind::other_host || kind == PgErrorKind::conflict;
}

}  // namespace

PgPool::PgPool(io::IoLoop& own_loop, std::size_t write_connections, const PostgresOptions& options,
               const PgTarget& target, io::Resolver& resolver)
    : loop(own_loop), primary_check(options.confirms_reads), options_(options), target_(target), resolver_(resolver) {
  for (std::size_t i = 0; i < options.read_connections_per_loop; ++i) readers_.emplace_back(loop, target);
  for (std::size_t i = 0; i < write_connections; ++i) writers_.emplace_back(loop, target);
}

Task<void> PgPool::start() {
  for (PgConnection& one : readers_) connections_kept_.spawn(keep_open(one, &PgPool::answer_gets));
  for (PgConnection& one : writers_) connections_kept_.spawn(keep_open(one, &PgPool::lend));
  timer_.spawn(end_late_waits());
  co_return;
}

GathererOptions PgPool::waiting_calls() {
  return {.calls_max = options_.waiters_max,
          .bytes_max = limits::pending_bytes_max,  // of the keys of snapshots
          .full = {ErrorCode::overloaded, "too many calls wait for the database"},
          .too_late = {ErrorCode::deadline_exceeded, "no connection to the database became free in time"},
          .no_answer = {ErrorCode::deadline_exceeded, "the database did not answer in time"},
          .refused = &refused_,
          .timed_out = &timed_out_};
}

void PgPool::wake_one(Connections& connections) { (void)std::ranges::any_of(connections, &PgConnection::wake); }

Task<void> PgPool::close() {
  closing = true;
  waits_end_at_ = MonotonicClock::now() + close_timeout;
  get_requests_.close(closing_error());
  get_requests_.fail_waiting(closing_error());
  snapshot_requests_.close(closing_error());
  snapshot_requests_.fail_waiting(closing_error());
  lease_requests_.close(closing_error());
  lease_requests_.fail_waiting(closing_error());
  for (PgConnection& one : readers_) one.interrupt();
  co_await borrowers.wait_until_empty();
  waits_end_at_ = MonotonicClock::now();  // of connections that are being opened
  for (PgConnection& one : writers_) one.interrupt();
  co_await connections_kept_.join();
  co_await timer_.join();
}

Task<void> PgPool::keep_open(PgConnection& connection, Use use) {
  for (int failures = 0; !closing;) {
    const Result<void> opened = co_await open(connection);
    if (!opened) {
      last_failure_ = opened.error();
      if (refusal(readers_) != nullptr) {
        get_requests_.fail_waiting(opened.error());
        snapshot_requests_.fail_waiting(opened.error());
      }
      if (refusal(writers_) != nullptr) lease_requests_.fail_waiting(opened.error());
      // In short steps, so that `close` need not wait for its end.
      const MonotonicTime end = MonotonicClock::now() + backoff(pause_min, pause_max, failures++, random);
      while (!closing && MonotonicClock::now() < end) {
        co_await sleep_until(std::min(end, MonotonicClock::now() + late_waits_interval));
      }
      continue;
    }
    failures = 0;
    last_failure_.reset();
    server = connection.server() + (connection.pooled() ? " behind a pooler" : "");
    open_connections_.add();
    const auto age_max = std::uniform_int_distribution(lifetime_min.count(), lifetime_max.count())(random);
    co_await (this->*use)(connection, MonotonicClock::now() + std::chrono::seconds(age_max));
    open_connections_.subtract();
    connection.close();
    // It may have been woken for a call that another one can take.
    wake_one(readers_);
    wake_one(writers_);
  }
}

// Tries every host once, in random order, those that failed lately last. The error names every host with its reason.
Task<Result<void>> PgPool::open(PgConnection& connection) {
  std::vector<std::size_t> hosts(target_.hosts.size());
  std::iota(hosts.begin(), hosts.end(), 0U);
  std::ranges::shuffle(hosts, random);
  const MonotonicTime now = MonotonicClock::now();
  std::ranges::stable_partition(hosts, [&](std::size_t host) { return avoid_until_[host] <= now; });
  Error error{ErrorCode::unavailable, ""};
  for (const std::size_t host : hosts) {
    if (closing) break;
    const Result<void> opened = co_await connection.open(host, resolver_, options_.connect_timeout);
    connects_[opened ? 0 : 1].add();
    avoid_until_[host] = opened ? MonotonicTime::min() : MonotonicClock::now() + failed_host_avoided_for;
    if (opened) co_return Result<void>();
    // A server that was reached and must not be used tells more than one that does not answer.
    if (opened.error().code == ErrorCode::precondition) error.code = ErrorCode::precondition;
    error.message +=
        (error.message.empty() ? "" : "; ") +
        io::without_password(target_.hosts[host].text() + ": " + opened.error().message, target_.doubtful_url);
  }
  co_return fail(std::move(error));
}

Task<void> PgPool::end_late_waits() {
  while (!closing || connections_kept_.running() > 0) {
    co_await sleep_until(MonotonicClock::now() + late_waits_interval);
    const MonotonicTime now = MonotonicClock::now();
    get_requests_.expire(now);
    snapshot_requests_.expire(now);
    lease_requests_.expire(now);
    for (Connections* const connections : {&readers_, &writers_}) {
      for (PgConnection& one : *connections) {
        if (now >= std::min(one.due(), waits_end_at_)) one.interrupt();
      }
    }
  }
}

const Error* PgPool::refusal(const Connections& connections) const noexcept {
  return last_failure_ && std::ranges::none_of(connections, &PgConnection::ready) ? &*last_failure_ : nullptr;
}

PgErrorKind PgPool::note_failure(const PgConnection& connection, const PgFailure& failure) {
  const PgErrorKind kind = failure.kind();
  failures_[kind].add();
  if (kind == PgErrorKind::other_host) {
    avoid_until_[connection.host()] = MonotonicClock::now() + failed_host_avoided_for;
  }
  return kind;
}

Error PgPool::timed_out(std::string message) {
  timed_out_.add();
  return {ErrorCode::deadline_exceeded, std::move(message)};
}

Task<Result<PgPool::Found>> PgPool::get(std::string key, Deadline deadline) {
  if (const Error* const why = refusal(readers_)) return Task<Result<Found>>(fail(*why));
  return get_requests_.submit({std::move(key)}, 0, deadline);
}

Task<void> PgPool::answer_gets(PgConnection& connection, MonotonicTime replace_at) {
  GetRequests::Batch gets(get_requests_);
  SnapshotRequests::Batch snapshots(snapshot_requests_);
  std::size_t row_bytes = 1024;  // lately
  while (connection.ready() && !closing && MonotonicClock::now() < replace_at) {
    const bool has_snapshots = snapshots.take(gets_per_round_trip_max, round_trip_bytes, MonotonicClock::now());
    if (has_snapshots) co_await answer(snapshots, connection);
    if (!connection.ready() || closing) break;
    const std::size_t calls_max = std::clamp<std::size_t>(round_trip_bytes / row_bytes, 1, gets_per_round_trip_max);
    const MonotonicTime begin = MonotonicClock::now();
    if (!gets.take(calls_max, 0, begin)) {
      if (has_snapshots) continue;
      const bool woken = co_await connection.idle(replace_at);
      if (!woken) break;
      continue;
    }
    std::optional<PgFailure> doubt;
    if (!primary_check.holds_lease(connection)) {
      doubt = co_await primary_check.before_read(connection, Deadline::none());
    }
    if (doubt && !connection.ready()) {
      fail_or_repeat(gets, connection, *doubt);
      continue;
    }
    PgArray keys;
    for (const Get& get : gets.items) keys.add(get.key);
    connection.send(sql::get_rows, {keys.whole(), pg_bigint(shared_read_bytes_max)});
    // It uses a read connection, because write connections block while there is no standby.
    const bool describes = !connection.cockroach() && std::ranges::count(gets.items, health_key, &Get::key) > 0;
    if (describes) {
      connection.send(sql::find_write_obstacle);
      connection.send(sql::describe_replication);
      connection.send(sql::find_hanging_commits);
    }
    get_rounds_.add();
    const PgReply reply = co_await connection.finish(Deadline::none());
    get_round_seconds_.add(MonotonicClock::now() - begin);
    if (describes) {
      const auto text = [&](std::size_t at) { return at < reply.results.size() ? reply.results[at].bytes(0, 0) : ""; };
      write_obstacle = text(1).empty() ? text(3) : text(1);
      if (write_obstacle.empty() && doubt) write_obstacle = doubt->message;
      replication = text(2);
    }
    if (reply.failure && (!describes || reply.failure->lost || reply.results.empty())) {  // the description may fail
      fail_or_repeat(gets, connection, *reply.failure);
      continue;
    }
    row_bytes = std::max(row_bytes - row_bytes / 8, answer(gets, reply.results.front(), doubt));
  }
}

std::size_t PgPool::answer(GetRequests::Batch& gets, const PgResult& rows, const std::optional<PgFailure>& doubt) {
  std::unordered_map<std::string_view, int> row_of(static_cast<std::size_t>(rows.rows()));
  std::size_t bytes = 0;
  for (int row = 0; row < rows.rows(); ++row) {
    row_of.emplace(rows.bytes(row, RecordColumn::key), row);
    bytes += rows.bytes(row, RecordColumn::value).size();
  }
  gets.answer([&](std::size_t i) -> Result<Found> {
    if (doubt && gets.items[i].key != health_key) return fail(doubt->error("reading"));
    gets_answered_.add();
    const auto found = row_of.find(gets.items[i].key);
    if (found == row_of.end()) {
      get_misses_.add();
      return Found();
    }
    if (rows.is_null(found->second, RecordColumn::value)) {
      return Found{.left_out_bytes = rows.integer(found->second, RecordColumn::others)};
    }
    Result<Record> record = decode_record(rows, found->second);
    if (!record) return fail(std::move(record.error()));
    return Found{std::move(*record)};
  });
  return bytes / std::max<std::size_t>(row_of.size(), 1);
}

bool PgPool::may_repeat(const PgConnection& connection, const PgFailure& failure, int attempts, Error& error) {
  const PgErrorKind kind = note_failure(connection, failure);
  error = closing ? closing_error() : failure.error("reading");
  return !closing && !failure.timed_out && may_read_again(kind) && attempts < read_attempts_max;
}

void PgPool::fail_or_repeat(GetRequests::Batch& gets, const PgConnection& connection, const PgFailure& failure) {
  int attempts = 0;
  for (Get& get : gets.items) attempts = std::max(attempts, ++get.attempts);
  Error error;
  if (may_repeat(connection, failure, attempts, error)) return gets.put_back();
  gets.answer([&](std::size_t) { return Result<Found>(fail(error)); });
}

Task<Result<PgLease>> PgPool::borrow(Deadline deadline, PgUse use) {
  for (int attempts = 1;; ++attempts) {
    if (const Error* const why = refusal(writers_)) co_return fail(*why);
    Result<PgLease> lease = co_await lease_requests_.submit({}, 0, deadline);
    if (!lease) co_return lease;
    PgConnection& connection = **lease;
    std::optional<PgFailure> doubt;
    if (use == PgUse::commit && !connection.standing.commits_end) {
      doubt = co_await PrimaryCheck::before_commit(connection, deadline);
    } else if (use == PgUse::current_data && !primary_check.holds_lease(connection)) {
      doubt = co_await primary_check.before_read(connection, deadline);
    }
    if (!doubt) co_return lease;
    Error error;
    const bool reads_again = may_repeat(connection, *doubt, attempts, error) && !connection.ready();
    lease->reset();
    if (deadline.expired(MonotonicClock::now())) co_return fail(timed_out());
    if (use != PgUse::commit) {
      if (!reads_again) co_return fail(std::move(error));
      continue;
    }
    // A standby usually follows within seconds, and the write would have waited for that in its commit, too.
    const MonotonicTime next = MonotonicClock::now() + pause_min;
    if (closing || deadline.expired(next)) co_return fail(doubt->error("writing"));
    co_await sleep_until(next);
  }
}

Task<void> PgPool::lend(PgConnection& connection, MonotonicTime replace_at) {
  // CockroachDB's counter of changes is locked by every transaction in turn.
  if (!connection.cockroach()) co_await connection.limit_lock_waits();
  LeaseRequests::Batch borrower(lease_requests_);
  Event returned;
  while (connection.clean() && !closing && MonotonicClock::now() < replace_at) {
    if (!borrower.take(1, 0, MonotonicClock::now())) {
      const bool woken = co_await connection.idle(replace_at);
      if (!woken) break;
      continue;
    }
    borrower.answer([&](std::size_t) { return Result<PgLease>(PgLease(&connection, {&returned})); });
    co_await returned.wait();
    if (!connection.in_transaction()) continue;
    connection.send(sql::rollback);
    (void)co_await connection.finish(Deadline::none());
  }
}

Task<Result<PgResult>> PgPool::read(const PgStatement& statement, std::vector<std::string> parameters,
                                    Deadline deadline, PgErrorKind* failure, PgUse use) {
  const std::vector<std::string_view> views(parameters.begin(), parameters.end());
  for (int attempts = 1;; ++attempts) {
    const Result<PgLease> lease = co_await borrow(deadline, use);
    if (!lease) co_return fail(lease.error());
    PgConnection& connection = **lease;
    connection.send(statement, views);
    PgReply reply = co_await connection.finish(deadline);
    if (!reply.failure) co_return std::move(reply.results.front());
    const PgErrorKind kind = note_failure(connection, *reply.failure);
    if (failure != nullptr) *failure = kind;
    if (deadline.expired(MonotonicClock::now())) co_return fail(timed_out());
    if (kind == PgErrorKind::locked) continue;  // the whole table
    if (!may_read_again(kind) || attempts >= read_attempts_max) co_return fail(reply.failure->error("reading"));
  }
}

}  // namespace armazem
