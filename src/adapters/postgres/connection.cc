#include "adapters/postgres/connection.h"

#include <openssl/ssl.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <random>

#include "adapters/postgres/schema.h"
#include "core/assert.h"
#include "io/build_info.h"
#include "io/log.h"

namespace armazem {
namespace {

// The server ends a statement after `pg_statement_timeout`; its answer needs some time too.
constexpr std::chrono::seconds extra_wait{1};

// libpq takes at most the room in its buffer out of a TLS record and leaves the rest in OpenSSL, where no socket event
// will report it. PostgreSQL's own records fit; those of servers written in Go do not.
bool receive(PGconn* connection) {
  auto* const tls = static_cast<SSL*>(PQsslStruct(connection, "OpenSSL"));
  do {
    if (PQconsumeInput(connection) != 1) return false;
  } while (tls != nullptr && SSL_pending(tls) > 0);
  return true;
}

bool allows_standby(const PgTarget& target) {
  const auto wanted = target.parameters.find("target_session_attrs");
  return wanted != target.parameters.end() && wanted->second != "read-write" && wanted->second != "primary";
}

}  // namespace

Task<Result<void>> PgConnection::open(std::size_t host, io::Resolver& resolver, std::chrono::milliseconds timeout) {
  host_ = host;
  const io::HostPort& where = target_.hosts[host];
  const MonotonicTime due = MonotonicClock::now() + timeout;
  std::vector<std::string> addresses;
  if (where.host.starts_with('/')) {
    addresses.emplace_back();
  } else {
    const auto resolved = co_await resolver.resolve(where);
    if (!resolved) co_return fail(resolved.error());
    for (const io::SocketAddress& address : *resolved) addresses.push_back(address.host_text());
  }
  Result<void> opened = fail(ErrorCode::unavailable, "no address");
  for (std::string& address : addresses) {
    opened = co_await connect(std::move(address), due);
    // Creating the tables for the first time may take longer than connecting.
    if (opened) opened = co_await start_session(Deadline::at(due + pg_statement_timeout));
    ready_ = opened.has_value();
    if (ready_ || MonotonicClock::now() >= due) break;
  }
  if (!ready_) close();
  co_return opened;
}

void PgConnection::close() noexcept {
  socket_.reset();
  connection_.reset();
  ready_ = false;
  broken_ = false;
  pooled_ = false;
  limits_lock_waits_ = false;
  transaction_tuned_ = false;
  is_tuning_.clear();
  held_.clear();
  unanswered_ = 0;
  standing = {.opened_at = MonotonicClock::now()};
}

Task<Result<void>> PgConnection::connect(std::string address, MonotonicTime due) {
  close();
  std::vector<const char*> keywords;
  std::vector<const char*> values;
  const auto add = [&](const char* keyword, const char* value) {
    keywords.push_back(keyword);
    values.push_back(value);
  };
  const std::string port = std::to_string(target_.hosts[host_].port);
  add("host", target_.hosts[host_].host.c_str());
  add("port", port.c_str());
  if (!address.empty()) add("hostaddr", address.c_str());
  const std::string application = "armazem/" + std::string(build::version);
  add("application_name", application.c_str());
  add("target_session_attrs", "read-write");
  add("tcp_user_timeout", "5000");  // milliseconds without an acknowledgement: the server's machine is gone
  add("keepalives_idle", "10");
  add("keepalives_interval", "5");
  add("keepalives_count", "3");
  add("gssencmode", "disable");  // it would look up names on this thread
  // Of two equal keywords libpq takes the last, so the URL may overrule these.
  for (const auto& [keyword, value] : target_.parameters) add(keyword.c_str(), value.c_str());
  add(nullptr, nullptr);
  connection_.reset(PQconnectStartParams(keywords.data(), values.data(), 0));
  if (!connection_) co_return fail(ErrorCode::unavailable, "no memory for a connection");
  PQsetNoticeReceiver(connection_.get(), &take_notice, this);

  due_ = due;
  PostgresPollingStatusType step =
      PQstatus(connection_.get()) == CONNECTION_BAD ? PGRES_POLLING_FAILED : PGRES_POLLING_WRITING;
  while (step == PGRES_POLLING_READING || step == PGRES_POLLING_WRITING) {
    socket_.emplace(PQsocket(connection_.get()), loop_);
    auto wait = step == PGRES_POLLING_READING ? socket_->readable() : socket_->writable();
    const bool in_time = co_await wait;
    socket_.reset();
    if (!in_time) co_return fail(ErrorCode::unavailable, "no answer in time");
    step = PQconnectPoll(connection_.get());
  }
  if (step != PGRES_POLLING_OK || PQsetnonblocking(connection_.get(), 1) != 0 ||
      PQenterPipelineMode(connection_.get()) != 1) {
    co_return fail(ErrorCode::unavailable, driver_message());
  }
  socket_.emplace(PQsocket(connection_.get()), loop_);
  co_return Result<void>();
}

void PgConnection::send(const PgStatement& statement, std::span<const std::string_view> parameters) {
  if (!pooled_) return gather(statement, parameters);
  const std::string_view text = statement.text;
  // The isolation level must be set before any query, and a failed transaction accepts only its end.
  const bool begins = text.starts_with("BEGIN");
  const bool ends = text == sql::commit.text || text == sql::rollback.text;
  if (!begins && !ends && !transaction_tuned_) tune_transaction();
  gather(statement, parameters);
  is_tuning_.push_back(false);
  if (begins) tune_transaction();
  if (ends) transaction_tuned_ = false;
}

// Without a BEGIN, the statements up to the sync are one transaction.
void PgConnection::tune_transaction() {
  const std::string timeout = std::to_string(pg_statement_timeout.count());
  const std::array<std::string_view, 2> parameters{timeout, std::string_view(limits_lock_waits_ ? "\1" : "\0", 1)};
  gather(sql::tune_transaction, parameters);
  is_tuning_.push_back(true);
  transaction_tuned_ = true;
}

// The time follows the size, so that a frozen server is still noticed soon during a small write.
bool PgConnection::allow_time_for(std::size_t rows, std::size_t bytes) {
  const std::chrono::milliseconds needed = pg_time_for(rows, bytes);
  if (needed < pg_statement_timeout / 2) return false;
  send(sql::raise_timeout, {"statement_timeout", std::to_string((pg_statement_timeout + needed).count())});
  data_time_ = needed;
  return true;
}

void PgConnection::allow_idling(Deadline deadline) {
  const auto left = std::chrono::floor<std::chrono::milliseconds>(deadline.remaining(MonotonicClock::now()));
  const auto time = std::clamp<std::chrono::milliseconds>(left, pg_statement_timeout, std::chrono::days(1));
  send(sql::raise_timeout, {"idle_in_transaction_session_timeout", std::to_string(time.count())});
}

Task<void> PgConnection::limit_lock_waits() {
  limits_lock_waits_ = true;
  if (pooled_) co_return;
  send(sql::limit_lock_waits);
  (void)co_await finish(Deadline::none());
}

void PgConnection::gather(const PgStatement& statement, std::span<const std::string_view> parameters) {
  if (data_time_.count() > 0) return held_.push_back({statement, {parameters.begin(), parameters.end()}});
  constexpr std::size_t parameters_max = 9;
  constexpr int binary = 1;
  ARMAZEM_ASSERT(parameters.size() <= parameters_max);
  std::array<const char*, parameters_max> values{};
  std::array<int, parameters_max> lengths{};
  std::array<int, parameters_max> formats{};
  for (std::size_t i = 0; i < parameters.size(); ++i) {
    values[i] = parameters[i].data();
    lengths[i] = static_cast<int>(parameters[i].size());
    formats[i] = binary;
  }
  const int count = static_cast<int>(parameters.size());
  const int sent = ready_ && !pooled_ ? PQsendQueryPrepared(connection_.get(), statement.name, count, values.data(),
                                                            lengths.data(), formats.data(), binary)
                                      : PQsendQueryParams(connection_.get(), statement.text, count, nullptr,
                                                          values.data(), lengths.data(), formats.data(), binary);
  if (sent != 1) broken_ = true;
  ++unanswered_;
}

// The last statement is followed by the sync. After a failure, the server would skip the others.
PgConnection::PgProgress PgConnection::send_next(const PgReply& reply) {
  if (reply.failure) held_.clear();
  if (!held_.empty()) {
    const auto& [statement, parameters] = held_.front();
    gather(statement, std::vector<std::string_view>(parameters.begin(), parameters.end()));
    held_.pop_front();
  }
  if (broken_) return PgProgress::broken;
  const int sent = held_.empty() ? PQpipelineSync(connection_.get()) : PQsendFlushRequest(connection_.get());
  return sent == 1 ? PgProgress::wait : PgProgress::broken;
}

Task<PgReply> PgConnection::finish(Deadline deadline) {
  PgReply reply;
  unreplicated_ = false;
  due_ = std::min(deadline.time(),
                  MonotonicClock::now() + pg_statement_timeout + extra_wait + std::exchange(data_time_, {}));
  bool in_time = true;
  PgProgress progress = send_next(reply);
  while (progress == PgProgress::wait) {
    const int unsent = PQflush(connection_.get());
    progress = unsent < 0 ? PgProgress::broken : take_results(reply);
    if (progress == PgProgress::send_next) {
      progress = send_next(reply);
      continue;
    }
    if (progress != PgProgress::wait) break;
    // While there is something to send, also receive: the server may not take more before we do.
    auto ready = unsent > 0 ? socket_->readable_or_writable() : socket_->readable();
    in_time = co_await ready;
    if (in_time && receive(connection_.get())) continue;
    if (in_time) take_results(reply);  // the server may have said why before it went away
    progress = PgProgress::broken;
  }
  if (progress == PgProgress::broken) {
    broken_ = true;
    if (!reply.failure) reply.failure.emplace().at = reply.results.size();
    reply.failure->lost = true;
    reply.failure->timed_out = !in_time;
    if (!in_time) reply.failure->message = "no answer in time";
    if (reply.failure->message.empty()) reply.failure->message = driver_message();
  } else if (unreplicated_ && !reply.failure) {
    reply.failure.emplace().at = reply.results.size() - 1;
    reply.failure->sqlstate = "40003";
    reply.failure->message = "the wait for a standby was canceled, so the commit may not last";
  }
  is_tuning_.clear();
  held_.clear();
  unanswered_ = 0;
  transaction_tuned_ = PQtransactionStatus(connection_.get()) == PQTRANS_INTRANS;
  co_return reply;
}

void PgConnection::take_notice(void* connection, const PGresult* notice) {
  auto& self = *static_cast<PgConnection*>(connection);
  // The text depends on the server's language; the name of the function that writes it does not.
  if (pg_diagnosis(notice, PG_DIAG_SOURCE_FUNCTION) == "SyncRepWaitForLSN") self.unreplicated_ = true;
  // CockroachDB says so with every transaction, for days before it refuses most of them.
  const std::string_view text = pg_diagnosis(notice, PG_DIAG_MESSAGE_PRIMARY);
  if (text.find("Throttling will begin") == text.npos || std::exchange(self.warned_, true)) return;
  log::warn("the database needs a licence", {{"server", self.server_}, {"notice", text}});
}

PgConnection::PgProgress PgConnection::take_results(PgReply& reply) {
  int nothing_in_a_row = 0;
  while (PQisBusy(connection_.get()) == 0) {
    PgResult result(PQgetResult(connection_.get()));
    if (!result) {
      // The end of one statement's results. More than that means that libpq and we disagree on what was sent.
      if (++nothing_in_a_row > 2) return PgProgress::broken;
      continue;
    }
    nothing_in_a_row = 0;
    const ExecStatusType status = result.status();
    if (status == PGRES_PIPELINE_SYNC) return PgProgress::done;
    if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK) {
      take_result(std::move(result), reply);
    } else if (status != PGRES_PIPELINE_ABORTED && !reply.failure) {
      PgFailure& failure = reply.failure.emplace();
      failure.at = reply.results.size();
      failure.sqlstate = result.diagnosis(PG_DIAG_SQLSTATE);
      // Only the primary message, which names the rule that was broken: the details hold values.
      failure.message = target_.without_secrets(std::string(result.diagnosis(PG_DIAG_MESSAGE_PRIMARY)));
      const std::string_view severity = result.diagnosis(PG_DIAG_SEVERITY_NONLOCALIZED);
      // An error without a SQLSTATE is libpq's own: it cannot follow the server any more, and the outcome is unknown.
      if (severity == "FATAL" || severity == "PANIC" || failure.sqlstate.empty()) broken_ = true;
    }
    if (broken_ || PQstatus(connection_.get()) == CONNECTION_BAD) return PgProgress::broken;
    if (--unanswered_ == 0 && !held_.empty()) return PgProgress::send_next;
  }
  return PgProgress::wait;
}

// libpq looks for a primary only when it connects. A pooler keeps the connection when its server becomes a standby,
// whose data may be old.
void PgConnection::take_result(PgResult result, PgReply& reply) {
  const bool is_tuning = !is_tuning_.empty() && is_tuning_.front();
  if (!is_tuning_.empty()) is_tuning_.pop_front();
  if (!is_tuning) return reply.results.push_back(std::move(result));
  if (!result.boolean(0, 0) || allows_standby(target_)) return;
  PgFailure& failure = reply.failure.emplace();
  failure.at = reply.results.size();
  failure.sqlstate = "25006";
  failure.message = "the pooler leads to a standby; point it at the primary";
  broken_ = true;
}

Task<bool> PgConnection::idle(MonotonicTime until) {
  due_ = until;
  idle_ = true;
  const bool heard = co_await socket_->readable();
  idle_ = false;
  co_return !heard;
}

bool PgConnection::take_notifications() {
  bool has_any = false;
  while (PGnotify* const notification = PQnotifies(connection_.get())) {
    PQfreemem(notification);
    has_any = true;
  }
  return has_any;
}

void PgConnection::forget_notifications() {
  if (!receive(connection_.get())) broken_ = true;
  (void)take_notifications();
}

bool PgConnection::wake() {
  if (!std::exchange(idle_, false)) return false;
  interrupt();
  return true;
}

void PgConnection::interrupt() {
  if (socket_) socket_->cancel();
}

bool PgConnection::clean() const noexcept {
  if (!ready() || in_transaction()) return false;
  pollfd one{PQsocket(connection_.get()), POLLIN, 0};
  return ::poll(&one, 1, 0) == 0;
}

// In one line: libpq's messages have several and end with one.
std::string PgConnection::driver_message() const {
  std::string text = PQerrorMessage(connection_.get());
  while (text.ends_with('\n')) text.pop_back();
  for (auto at = text.find('\n'); at != text.npos; at = text.find('\n', at)) text.replace(at, 1, "; ");
  std::erase(text, '\t');
  return text.empty() ? "the connection broke" : target_.without_secrets(std::move(text));
}

// ---- the start of a session: settings, tables, prepared statements
//
// Single statements create the tables and do nothing where they exist, because CockroachDB wants schema changes outside
// of larger transactions. One that fails because another process does the same is repeated. The row 'schema' of
// armazem_meta comes last, so a process that finds it finds everything. schema.h explains the numbers.
namespace {

constexpr int schema_attempts_max = 30;

// Another process creates the schema too: PostgreSQL's catalogue reports it as one of these, even with IF NOT EXISTS.
// CockroachDB answers 55000 while a table is being added.
bool may_be_a_race(const PgFailure& failure) noexcept {
  constexpr std::string_view states[] = {"42P07", "42710", "42P01", "55000", "XX000"};
  return !failure.lost &&
         (failure.kind() == PgErrorKind::conflict || std::ranges::find(states, failure.sqlstate) != std::end(states));
}

}  // namespace

Task<Result<void>> PgConnection::start_session(Deadline deadline) {
  send(sql::identify_server);
  const PgReply identified = co_await finish(deadline);
  if (identified.failure) co_return fail(identified.failure->error("starting a session"));
  const std::string_view version = identified.results.front().bytes(0, 0);
  server_ = version.substr(0, std::min(version.find(" ("), version.find(" on ")));
  // A pooler greets its clients with a process id of its own invention. Its mode cannot be asked for.
  const auto greeted_by = static_cast<std::uint64_t>(PQbackendPID(connection_.get()));
  pooled_ = !cockroach() && identified.results.front().integer(0, 1) != greeted_by;
  auto starting = pooled_ ? check_pooler(deadline) : tune_session(deadline);
  if (Result<void> started = co_await std::move(starting); !started) co_return started;
  Result<void> schema = co_await check_whole(false, deadline);
  if (schema) schema = co_await ensure_schema(deadline);
  if (schema) schema = co_await check_whole(true, deadline);
  if (!schema || pooled_) co_return schema;
  std::vector<PgStatement> statements(std::begin(sql::prepared), std::end(sql::prepared));
  if (cockroach()) {
    statements.push_back(sql::log_counted_changes);
  } else {
    statements.insert(statements.end(),
                      {sql::log_changes, sql::find_change_writers, sql::describe_replication, sql::find_write_obstacle,
                       sql::find_oldest_snapshot, sql::ask_need_for_standby, sql::ask_standing, sql::commit_nothing,
                       sql::listen, sql::notify, sql::find_hanging_commits, sql::describe_archive});
  }
  for (const PgStatement& one : statements) {
    if (PQsendPrepare(connection_.get(), one.name, one.text, 0, nullptr) != 1) broken_ = true;
  }
  const PgReply prepared = co_await finish(deadline);
  if (prepared.failure) co_return fail(prepared.failure->error("preparing statements"));
  co_return Result<void>();
}

Task<Result<void>> PgConnection::tune_session(Deadline deadline) {
  send(sql::start_session, {std::to_string(pg_statement_timeout.count())});
  const PgReply started = co_await finish(deadline);
  if (started.failure) co_return fail(started.failure->error("starting a session"));
  send(cockroach() ? sql::tune_cockroach : sql::tune_postgresql);
  const PgReply tuned = co_await finish(deadline);
  // Old versions of CockroachDB do not have this setting, and no generic plans.
  if (tuned.failure && (tuned.failure->lost || !cockroach())) {
    co_return fail(tuned.failure->error("starting a session"));
  }
  co_return Result<void>();
}

// A batch of writes is a transaction of two round trips. PgBouncer in statement mode hangs up after the first.
Task<Result<void>> PgConnection::check_pooler(Deadline deadline) {
  begin();
  PgReply reply = co_await finish(deadline);
  if (!reply.failure) {
    send(sql::rollback);
    reply = co_await finish(deadline);
  }
  if (!reply.failure) co_return Result<void>();
  if (reply.failure->message.find("statement pooling") != std::string::npos) {
    co_return fail(ErrorCode::precondition,
                   "the pooler is in statement mode, which allows no transactions: set its pool_mode to transaction or "
                   "session");
  }
  co_return fail(reply.failure->error("starting a session"));
}

// `created`: the schema is complete by its own account. CockroachDB has no table without a primary key.
Task<Result<void>> PgConnection::check_whole(bool created, Deadline deadline) {
  if (cockroach()) co_return Result<void>();
  send(sql::find_missing_parts);
  const PgReply found = co_await finish(deadline);
  if (found.failure) co_return fail(found.failure->error("checking the schema"));
  if (found.results.front().boolean(0, 2)) {
    co_return fail(ErrorCode::precondition,
                   "the sequence armazem_positions is cached, so watches would miss changes. Run ALTER SEQUENCE "
                   "armazem_positions CACHE 1");
  }
  const std::string tables(found.results.front().bytes(0, 0));
  const bool lacks_index = created && found.results.front().boolean(0, 1);
  if (tables.empty() && !lacks_index) co_return Result<void>();
  const std::string what = tables.empty() ? "the index armazem_records_purge" : "the primary key of " + tables;
  co_return fail(
      ErrorCode::precondition,
      "the schema is not whole: " + what + " is missing, as after a restore that broke off. Restore a complete dump");
}

Task<Result<void>> PgConnection::ensure_schema(Deadline deadline) {
  constexpr std::string_view undefined_table = "42P01";
  std::minstd_rand random(std::random_device{}());
  Error error{ErrorCode::internal, "the schema's version does not stay in its row"};
  for (int attempt = 0; attempt < schema_attempts_max; ++attempt) {
    send(sql::read_schema);
    const PgReply found = co_await finish(deadline);
    if (found.failure && (found.failure->lost || found.failure->sqlstate != undefined_table)) {
      co_return fail(found.failure->error("reading the schema's version"));
    }
    std::uint64_t version = 0;
    if (!found.failure && found.results.front().rows() == 1) {
      version = found.results.front().integer(0, 0);
      const std::uint64_t compatible = found.results.front().integer(0, 1);
      if (version == 0 || compatible > sql_schema) {
        co_return fail(ErrorCode::precondition,
                       "the database holds schema " + std::to_string(version) + " of armazem, this program knows " +
                           std::to_string(sql_schema) +
                           (version == 0 ? ": the row 'schema' of armazem_meta is damaged" : ": run a newer armazem"));
      }
      if (version >= sql_schema) co_return Result<void>();
    }
    const std::optional<PgFailure> failure = co_await upgrade_schema(version, deadline);
    if (!failure) continue;
    error = failure->error("creating the tables");
    if (!may_be_a_race(*failure)) break;
    co_await sleep_until(MonotonicClock::now() + std::chrono::milliseconds(1 + random() % 50));
  }
  co_return fail(std::move(error));
}

// `from` is 0 for a new database. Returns the first failure, if there is one.
Task<std::optional<PgFailure>> PgConnection::upgrade_schema(std::uint64_t from, Deadline deadline) {
  constexpr std::array tables{sql::create_meta, sql::create_records, sql::create_purge_index, sql::create_changes,
                              sql::create_positions};  // the last one not on CockroachDB
  for (const PgStatement& table : std::span(tables).first(cockroach() ? tables.size() - 1 : tables.size())) {
    if (from >= sql_schema_with_all_tables) break;  // The user may lack the permission to create tables.
    send(table);
    PgReply reply = co_await finish(deadline);
    if (reply.failure) co_return std::move(reply.failure);
  }
  const std::string zero = pg_bigint(0);
  // Each value of a sequence would cost a replicated write there.
  if (cockroach()) send(sql::raise_number, {"position", zero, ""});
  send(sql::raise_number, {"purge", zero, ""});
  send(sql::raise_number, {"changes", zero, random_name()});
  send(sql::raise_number, {"schema_compatible", pg_bigint(sql_schema), ""});
  send(sql::raise_number, {"schema", pg_bigint(sql_schema), ""});
  PgReply reply = co_await finish(deadline);
  co_return std::move(reply.failure);
}

}  // namespace armazem
