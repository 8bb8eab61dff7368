#include "adapters/postgres/postgres_store.h"

#include <algorithm>

#include "adapters/postgres/pool.h"
#include "adapters/postgres/postgres_feed.h"
#include "adapters/postgres/renewals.h"
#include "adapters/postgres/scan_rows.h"
#include "adapters/postgres/schema.h"
#include "core/text.h"
#include "io/passwords.h"

namespace armazem {

// ---- the URL

namespace {

std::unexpected<Error> malformed(const std::string& why) {
  return fail(ErrorCode::invalid_argument,
              "the store's URL is not postgres://USER:PASSWORD@HOST:PORT[,HOST:PORT…]/DATABASE[?sslmode=…]" + why);
}

// Whether libpq may take a part of the password for something else.
bool may_misplace_password(std::string_view url) {
  // Without the login, only a parameter can hold a password.
  const std::size_t at = url.find('@');
  const std::size_t hosts = at < url.find('/', url.find("://") + 3) ? at + 1 : url.find("://") + 3;
  return io::may_have_raw_password(url) || io::may_hold_password(url.substr(hosts));
}

// libpq knows the grammar, so it reads the URL. Its messages repeat the URL, except the one on a wrong parameter.
using Options = std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)>;
Result<Options> read_by_libpq(const std::string& url) {
  char* message = nullptr;
  Options options(PQconninfoParse(url.c_str(), &message), &PQconninfoFree);
  const std::unique_ptr<char, decltype(&PQfreemem)> owned(message, &PQfreemem);
  if (options) return options;
  const std::string_view text = message == nullptr ? "" : message;
  if (!text.starts_with("invalid URI query parameter")) return malformed("");
  // The name of that parameter may be a part of a password.
  if (may_misplace_password(url)) {
    return malformed(": a parameter is unknown; in a password, write '@', '?' and '&' as %40, %3F and %26");
  }
  return malformed(": " + std::string(text.substr(0, text.find_last_not_of('\n') + 1)));
}

Result<std::vector<io::HostPort>> read_hosts(const std::string& hosts, const std::string& ports) {
  constexpr std::uint16_t default_port = 5432;
  std::vector<io::HostPort> all;
  const std::vector<std::string_view> port_texts = split(ports, ',');
  const std::vector<std::string_view> names = split(hosts, ',');
  if (port_texts.size() != 1 && port_texts.size() != names.size()) return malformed(": as many ports as hosts, or one");
  for (std::size_t i = 0; i < names.size(); ++i) {
    const std::string_view text = port_texts[port_texts.size() == 1 ? 0 : i];
    const std::uint16_t port = text.empty() ? default_port : parse_digits<std::uint16_t>(text).value_or(0);
    if (port == 0) return malformed(": wrong port");
    if (names[i].empty()) return malformed(": a host is missing");
    // libpq ends the password at its first '@', and takes the rest of it for a host.
    if (!names[i].starts_with('/') && names[i].find_first_of("@=") != std::string_view::npos) {
      return malformed(": a host has '@' or '='; an '@' in the user or password must be written as %40");
    }
    all.push_back({std::string(names[i]), port});
  }
  return all;
}

}  // namespace

std::string PgTarget::host_names() const {
  std::string names;
  for (const io::HostPort& host : hosts) names += (names.empty() ? "" : ", ") + host.text();
  return io::without_password(std::move(names), doubtful_url);
}

std::string PgTarget::without_secrets(std::string text) const {
  text = io::without_password(std::move(text), doubtful_url);
  for (const char* const name : {"password", "sslpassword"}) {
    const auto found = parameters.find(name);
    const std::string_view secret = found == parameters.end() ? "" : std::string_view(found->second);
    for (auto at = text.find(secret); !secret.empty() && at != text.npos; at = text.find(secret, at + 3)) {
      text.replace(at, secret.size(), "***");
    }
  }
  return text;
}

Result<PgTarget> parse_postgres_url(std::string_view url) {
  const std::string_view scheme = url.substr(0, url.find("://"));
  if (scheme != "postgres" && scheme != "postgresql" && scheme != "cockroachdb") return malformed("");
  const auto options = read_by_libpq("postgresql" + std::string(url.substr(scheme.size())));
  if (!options) return fail(options.error());

  PgTarget target;
  for (const PQconninfoOption* one = options->get(); one->keyword != nullptr; ++one) {
    if (one->val != nullptr) target.parameters.emplace(one->keyword, one->val);
  }
  if (target.parameters.contains("hostaddr")) {
    return malformed(": hostaddr is not supported, write the address as the host");
  }
  auto hosts = read_hosts(target.parameters["host"], target.parameters["port"]);
  if (!hosts) return fail(std::move(hosts.error()));
  target.hosts = std::move(*hosts);
  target.parameters.erase("host");
  target.parameters.erase("port");
  // With a wrong separator, as in /database&password=…, the password is the end of another parameter.
  const auto has_password = [](const auto& parameter) {
    return !parameter.first.ends_with("password") && io::may_hold_password(parameter.second);
  };
  if (io::may_have_raw_password(url) || std::ranges::any_of(target.parameters, has_password)) target.doubtful_url = url;
  return target;
}

// ---- reads and purges

namespace {

// A page is one statement. It looks at a bounded number of rows, dead ones included, so a page may end early, or be
// empty, with more to follow. The server cuts a page by its bytes before it sends it.
Task<Result<ScanPage>> read_page(PgPool& pool, ScanRequest request, Deadline deadline) {
  if (auto checked = check_page(request.limit, limits::scan_entries_max); !checked) co_return fail(checked.error());
  std::size_t rows_max = rows_to_scan(request);
  PgErrorKind failure = PgErrorKind::unknown;
  const auto scan = [&] {
    return pool.read(scan_statement(request), scan_parameters(request, key_range(request), rows_max), deadline,
                     &failure, PgUse::current_data);
  };
  Result<PgResult> rows = co_await scan();
  // CockroachDB reads whole rows, so large values can exceed its memory for statements.
  while (!rows && failure == PgErrorKind::no_memory && rows_max > 1) {
    rows_max = std::max<std::size_t>(rows_max / 8, 1);
    failure = PgErrorKind::unknown;
    rows = co_await scan();
  }
  if (!rows) co_return fail(rows.error());
  co_return decode_scan_page(*rows, request, rows_max);
}

// Drops the oldest changes, a bounded number in one step. Returns whether there are more to drop.
bool send_drop_changes(PgConnection& connection, const PgResult& log, std::size_t changes_kept) {
  constexpr std::uint64_t dropped_max = 10'000;
  if (log.rows() == 0) return false;
  const std::uint64_t dropped = log.integer(0, LogColumn::dropped);  // up to this position
  const std::uint64_t newest = log.integer(0, LogColumn::newest);
  const std::uint64_t wanted = newest > changes_kept ? newest - changes_kept : 0;
  if (wanted <= dropped) return false;
  const std::uint64_t up_to = std::min(wanted, dropped + dropped_max);
  connection.send(sql::drop_changes, {pg_bigint(dropped), pg_bigint(up_to)});
  connection.send(sql::move_change_log_begin, {pg_bigint(up_to)});
  return up_to < wanted;
}

// It reads rows that every batch of transactions changes, which can roll it back on CockroachDB. So it has its own
// transaction, and after a failure the next purge does the work.
Task<void> forget_writers(PgPool& pool, PgConnection& connection, Deadline deadline) {
  connection.begin();
  connection.send(sql::forget_writers);
  connection.send(sql::commit);
  const PgReply reply = co_await connection.finish(deadline);
  if (reply.failure) (void)pool.note_failure(connection, *reply.failure);
}

}  // namespace

// ---- the store

Result<std::unique_ptr<PostgresStore>> PostgresStore::open(const PostgresOptions& options, io::LoopGroup& loops) {
  Result<PgTarget> target = parse_postgres_url(options.url);
  if (!target) return fail(std::move(target.error()));
  return std::unique_ptr<PostgresStore>(new PostgresStore(options, std::move(*target), loops));
}

PostgresStore::PostgresStore(const PostgresOptions& options, PgTarget target, io::LoopGroup& loops)
    : options_(options), target_(std::move(target)), loops_(loops), purger_name_(random_name()) {
  const std::size_t writers = std::max<std::size_t>(options_.write_connections, 1);
  for (std::size_t i = 0; i < loops_.size(); ++i) {
    const std::size_t own_writers = writers / loops_.size() + (i < writers % loops_.size() ? 1 : 0);
    pools_.push_back(std::make_unique<PgPool>(loops_[i], own_writers, options_, target_, resolver_));
  }
  for (const auto& pool : pools_) io::run_to_end(pool->loop, pool->start());
  const auto notify = [this](Deadline deadline) {
    return run_on_pool("the notification", deadline,
                       [=](PgPool& pool) { return pool.read(sql::notify, {}, deadline); });
  };
  feed_ = std::make_unique<PostgresFeed>(*pools_.front(), *this, target_, options_, notify);
}

PostgresStore::~PostgresStore() {
  feed_->begin_close();
  for (const auto& pool : pools_) io::run_to_end(pool->loop, pool->close());
  feed_.reset();
}

Feed& PostgresStore::feed() noexcept { return *feed_; }

PgPool& PostgresStore::pool_here() noexcept {
  const std::size_t here = loops_.index_here();
  return *pools_[here < pools_.size() ? here : 0];
}

PgPool& PostgresStore::pool_with_least_load() noexcept {
  PgPool* best = &pool_here();
  for (const auto& pool : pools_) {
    // load / connections, compared without a division. With few connections some pools have none for writes.
    const bool better = pool->load * best->write_connections() < best->load * pool->write_connections();
    if (best->write_connections() == 0 || (pool->write_connections() > 0 && better)) best = pool.get();
  }
  return *best;
}

template <class Call>
auto PostgresStore::run_on_pool(std::string_view call_name, Deadline deadline, Call call)
    -> std::invoke_result_t<Call, PgPool&> {
  if (deadline.expired(MonotonicClock::now())) co_return too_late(call_name);
  PgPool& pool = pool_with_least_load();
  const auto run = [](PgPool& here, Call& what) -> std::invoke_result_t<Call, PgPool&> {
    const Gate::Pass inside(here.borrowers);  // until then the pool exists
    auto result = co_await what(here);
    --here.load;
    co_return result;
  };
  ++pool.load;
  auto task = run(pool, call);
  co_return co_await run_at(pool.loop, std::move(task));
}

template <class Call>
auto PostgresStore::run_large_read(Deadline deadline, Call call) -> std::invoke_result_t<Call, PgPool&> {
  constexpr std::chrono::milliseconds place_poll{10};
  std::optional<Semaphore::Place> place;
  while (!place.emplace(large_read_places_)) {
    place.reset();
    const MonotonicTime next = MonotonicClock::now() + place_poll;
    if (deadline.expired(next)) co_return fail(ErrorCode::deadline_exceeded, "other large reads have taken too long");
    co_await sleep_until(next);
  }
  co_return co_await run_on_pool("the read", deadline, call);
}

Task<Result<std::optional<Record>>> PostgresStore::get(const Key& key, Deadline deadline) {
  if (deadline.expired(MonotonicClock::now())) return Task<Result<std::optional<Record>>>(too_late("the read"));
  PgPool& pool = pool_here();
  if (pool.loop.running_here()) return read_record(pool, key, deadline);
  return run_at(pool.loop, read_record(pool, key, deadline));
}

Task<Result<std::optional<Record>>> PostgresStore::read_record(PgPool& here, Key key, Deadline deadline) {
  Result<PgPool::Found> shared = co_await here.get(key.text(), deadline);
  if (shared && shared->left_out_bytes == 0) co_return std::move(shared->record);
  if (!shared && shared.error().code != ErrorCode::data_damaged) co_return fail(std::move(shared.error()));
  if (shared) deadline = Deadline::after(deadline.time(), pg_time_for(1, shared->left_out_bytes));
  const std::vector<DeclaredKey> keys(1, DeclaredKey{std::move(key)});
  Result<Snapshot> own = co_await read_apart(keys, limits::value_bytes_max, deadline);
  if (!own) co_return fail(std::move(own.error()));
  if (own->too_large) co_return fail(ErrorCode::data_damaged, "the stored value is larger than any value may be");
  co_return std::move(own->records.front());
}

Task<Result<Snapshot>> PostgresStore::read_snapshot(PgPool& here, std::span<const DeclaredKey> keys,
                                                    std::size_t bytes_max, Deadline deadline) {
  const std::size_t shared_bytes = std::min(bytes_max, PgPool::shared_read_bytes_max);
  PgPool::SnapshotRequest request{{keys.begin(), keys.end()}, shared_bytes};
  Result<Snapshot> shared = co_await here.get_many(std::move(request), deadline);
  const bool is_large = shared && shared->too_large && shared_bytes < bytes_max;
  const bool met_damage = !shared && shared.error().code == ErrorCode::data_damaged;
  if (!is_large && !met_damage) co_return shared;
  co_return co_await read_apart(keys, bytes_max, deadline);
}

Task<Result<Snapshot>> PostgresStore::read_apart(std::span<const DeclaredKey> keys, std::size_t bytes_max,
                                                 Deadline deadline) {
  return run_large_read(
      deadline, [=](PgPool& pool) { return pool.read_apart({{keys.begin(), keys.end()}, bytes_max}, deadline); });
}

Task<Result<Snapshot>> PostgresStore::get_many(std::span<const DeclaredKey> keys, std::size_t bytes_max,
                                               Deadline deadline) {
  if (deadline.expired(MonotonicClock::now())) co_return too_late("the read");
  PgPool& here = pool_here();
  const auto read = [&] { return run_at(here.loop, read_snapshot(here, keys, bytes_max, deadline)); };
  Result<Snapshot> found = co_await read();
  if (!found) co_return found;
  const std::vector<const Key*> expired = expired_keys(keys, *found);
  if (expired.empty()) co_return found;
  const auto wait = [&](PgPool& pool) { return wait_for_writers(pool, expired, deadline); };
  const Result<void> waited = co_await run_on_pool("the read", deadline, wait);
  if (!waited) co_return fail(waited.error());
  // It keeps the first time, because rows that have expired since then were not waited for.
  const std::uint64_t now_ms = found->now_ms;
  found = co_await read();
  if (found) found->now_ms = now_ms;
  co_return found;
}

Task<Result<Ending>> PostgresStore::read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) {
  const auto read = [=, this, &transaction](PgPool& pool) {
    return read_in_passes(pool, transaction, bytes_max, deadline);
  };
  return transaction.is_large ? run_large_read(deadline, read) : run_on_pool("the read", deadline, read);
}

Task<Result<BatchResult>> PostgresStore::write(Batch batch, ApplyGuard guard, Deadline deadline) {
  return run_on_pool("the write", deadline, [=, this, own = std::move(batch)](PgPool& pool) mutable {
    return write_batch(pool, std::move(own), guard, deadline);
  });
}

Task<Result<ExpireReport>> PostgresStore::expire(ExpireRequest request, Deadline deadline) {
  return run_on_pool("the write", deadline, [=, this](PgPool& pool) { return sweep_step(pool, request, deadline); });
}

Task<Result<ScanPage>> PostgresStore::scan(ScanRequest request, Deadline deadline) {
  return run_on_pool("the read", deadline, [=](PgPool& pool) { return read_page(pool, request, deadline); });
}

Task<Result<PurgeReport>> PostgresStore::purge(PurgeRequest request, Deadline deadline) {
  return run_on_pool("the write", deadline, [=, this](PgPool& pool) { return purge_step(pool, request, deadline); });
}

Task<Result<ChangePage>> PostgresStore::read_changes(ChangesRequest request, Deadline deadline) {
  return run_on_pool("the read", deadline, [=](PgPool& pool) { return read_change_page(pool, request, deadline); });
}

Task<Result<ChangeLogState>> PostgresStore::change_log_state(Deadline deadline) {
  return run_on_pool("the read", deadline, [=](PgPool& pool) { return read_change_log_state(pool, deadline); });
}

Task<Result<std::optional<std::uint64_t>>> PostgresStore::clock_us(Deadline deadline) {
  static constexpr auto ask = [](PgPool& pool, Deadline until) -> Task<Result<std::optional<std::uint64_t>>> {
    const Result<PgResult> read = co_await pool.read(sql::read_clock_us, {}, until);
    if (!read) co_return fail(read.error());
    co_return std::optional(read->integer(0, 0));
  };
  return run_on_pool("the read", deadline, [=](PgPool& pool) { return ask(pool, deadline); });
}

Task<TierHealth> PostgresStore::health(Deadline deadline) {
  const auto ask = [](PgPool& here, const PgTarget& target, Deadline until) -> Task<TierHealth> {
    const auto answer = co_await here.get(std::string(PgPool::health_key), until);
    if (!answer) co_return TierHealth{false, answer.error().message};
    const std::string server = here.server + " at " + target.host_names();
    const std::string detail = here.replication.empty() ? server : server + "; " + here.replication;
    if (!here.write_obstacle.empty()) co_return TierHealth{false, here.write_obstacle + "; " + detail};
    co_return TierHealth{true, detail};
  };
  PgPool& pool = pool_here();
  auto asking = ask(pool, target_, deadline);
  TierHealth found = co_await run_at(pool.loop, std::move(asking));
  if (found.ok && MonotonicClock::now() < disk_full_until_.load()) found = {false, "the database's disk is full"};
  co_return found;
}

// One process purges at a time in the whole cluster: it leases a row of armazem_meta, by the database's clock, in the
// same transaction that removes. The DELETE repeats the age condition, so a row that was written again stays.
//
// The end of the log is read before the transaction. On CockroachDB, every write that moves it while the transaction
// runs would otherwise roll the step back. An old answer does no harm: the step drops less.
Task<Result<PurgeReport>> PostgresStore::purge_step(PgPool& pool, PurgeRequest request, Deadline deadline) {
  const Result<PgResult> log = co_await pool.read(sql::read_change_log, {}, deadline);
  if (!log) co_return fail(log.error());
  const Result<PgLease> lease = co_await pool.borrow(deadline, PgUse::commit);
  if (!lease) co_return fail(lease.error());
  PgConnection& connection = **lease;
  const std::string before = pg_bigint(place_in(Lane::retention, request.before_ms));
  const std::string retention = pg_bigint(request.retention_ms);
  connection.begin();
  connection.send(sql::take_purge_lease, {purger_name_});
  connection.send(sql::find_old_rows, {before, pg_bigint(request.limit), retention});
  const auto failed = [&](const PgFailure& failure) -> Result<PurgeReport> {
    // After a conflict nothing was removed, and the next step has the same to do.
    const PgErrorKind kind = pool.note_failure(connection, failure);
    if (kind == PgErrorKind::conflict || kind == PgErrorKind::locked) return PurgeReport{0, true};
    if (!deadline.expired(MonotonicClock::now())) return fail(failure.error("purging"));
    return fail(ErrorCode::outcome_unknown, "the database did not answer in time");
  };
  const PgReply found = co_await connection.finish(deadline);
  if (found.failure) co_return failed(*found.failure);
  if (found.results[1].changed() == 0) co_return PurgeReport();  // another process has the lease
  const PgResult& old = found.results[2];
  PgArray keys;
  for (int row = 0; row < old.rows(); ++row) keys.add(old.bytes(row, 0));
  if (old.rows() > 0) connection.send(sql::delete_old_rows, {before, keys.whole(), retention});
  const bool more_changes = send_drop_changes(connection, *log, options_.changes_kept);
  PurgeReport report;
  report.more = more_changes || (old.rows() > 0 && static_cast<std::size_t>(old.rows()) == request.limit);
  if (!report.more) connection.send(sql::free_purge_lease, {purger_name_});
  connection.send(sql::commit);
  const PgReply done = co_await connection.finish(deadline);
  if (done.failure) co_return failed(*done.failure);
  if (old.rows() > 0) report.removed = done.results.front().changed();
  rows_[RowChange::purged].add(report.removed);
  if (!report.more) co_await forget_writers(pool, connection, deadline);
  co_return report;
}

}  // namespace armazem
