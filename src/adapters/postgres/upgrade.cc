#include "adapters/postgres/upgrade.h"

#include <chrono>
#include <string>
#include <thread>
#include <utility>

#include "adapters/postgres/connection.h"
#include "adapters/postgres/probe.h"
#include "adapters/postgres/schema.h"
#include "core/text.h"

namespace armazem {
namespace {

constexpr std::chrono::seconds upgrade_answer_timeout{10};
// A process that was just stopped leaves signs: its sessions close, and its last write counts for five seconds.
constexpr std::chrono::seconds signs_fade_within{6};
constexpr std::chrono::milliseconds signs_interval{200};
// A process of 0.2.0 reads armazem_meta five times a second, so each one comes to wait for our lock within this time.
// It is less than the second after which a writer gives up a lock.
constexpr std::chrono::milliseconds meta_locked_for{500};
// A request for that lock gives up quickly, so a slow batch of writes can outlast one.
constexpr int lock_attempts_max = 8;

// These return the number of older sessions, and the address of one. Every user sees the names of all sessions, but
// only the statements of the same user. The statement is sql::look_for_due_rows without its comment. It identifies a
// process whose URL sets another name, or whose pooler passes no names on.
constexpr const char* find_older_sessions =
    "SELECT count(*), min(host(client_addr)) FROM pg_stat_activity WHERE datname = current_database() "
    "AND (application_name = 'armazem' OR query LIKE 'SELECT c.ms, (SELECT number FROM armazem_meta %')";
// CockroachDB shows the sessions of the same user on all nodes, without their database.
constexpr const char* find_older_cockroach_sessions =
    "SELECT count(*), min(client_address) FROM [SHOW CLUSTER SESSIONS] WHERE application_name = 'armazem'";

// The rows of sql::claim_batch. Older programs leave the holder empty.
constexpr const char* count_older_writers =
    "SELECT count(*) FROM armazem_meta WHERE name LIKE 'writer %' AND holder = '' "
    "AND held_until > now() - INTERVAL '5 seconds'";

// The server ends the transaction if this process hangs, because others wait for it.
constexpr const char* begin_finishing = "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '5s'";
// Others queue behind a request for this lock, so it must not wait for the end of a pg_dump. On CockroachDB, readers
// wait for the changed rows instead.
constexpr const char* lock_meta = "SET LOCAL lock_timeout = '200ms'; LOCK TABLE armazem_meta IN ACCESS EXCLUSIVE MODE";

class SchemaUpgrade {
 public:
  // `target` must outlive it.
  static Result<SchemaUpgrade> on_primary(const PgTarget& target) {
    Error error{ErrorCode::unavailable, "only standbys answer"};
    for (const io::HostPort& host : target.hosts) {
      PgProbe probe(target, host, "", upgrade_answer_timeout);
      if (const Result<void> connected = probe.connect(); !connected) {
        error = connected.error();
        continue;
      }
      const auto server = probe.row("SELECT version(), pg_is_in_recovery()", 2);
      if (!server) {
        error = server.error();
      } else if ((*server)[1] != "t") {
        return SchemaUpgrade(std::move(probe), is_cockroach(server->front()));
      }
    }
    return fail(std::move(error));
  }

  Result<bool> is_finished() {
    const auto numbers = probe_.row(sql::read_schema.text, 2);
    if (!numbers) return fail(numbers.error());
    return parse_digits<std::uint64_t>((*numbers)[1]).value_or(0) >= sql_schema;
  }

  // It takes no lock, so a refusal delays no client.
  Result<void> await_end_of_older_processes() {
    const Deadline deadline = Deadline::after(MonotonicClock::now(), signs_fade_within);
    while (true) {
      Result<void> alone = refuse_older_processes();
      if (alone || alone.error().code != ErrorCode::precondition || deadline.expired(MonotonicClock::now())) {
        return alone;
      }
      std::this_thread::sleep_for(signs_interval);
    }
  }

  // An older process that has read the numbers before the lock has a session, which the check finds. One that comes
  // later waits, and reads the new numbers. After an error, the end of the connection rolls the transaction back.
  Result<void> raise_schema() {
    if (auto begun = cockroach_ ? run(begin_finishing) : begin_with_lock(); !begun) return begun;
    const std::string number = std::to_string(sql_schema);
    const std::string raise = "UPDATE armazem_meta SET number = " + number +
                              " WHERE name IN ('schema', 'schema_compatible') AND number < " + number;
    if (auto raised = run(raise); !raised) return raised;
    std::this_thread::sleep_for(meta_locked_for);
    if (auto alone = refuse_older_processes(); !alone) return alone;
    return run(sql::commit.text);
  }

 private:
  SchemaUpgrade(PgProbe probe, bool cockroach) : probe_(std::move(probe)), cockroach_(cockroach) {}

  Result<void> run(const std::string& statements) {
    if (const auto done = probe_.rows(statements, 0); !done) return fail(done.error());
    return {};
  }

  Result<void> begin_with_lock() {
    for (int attempt = 1;; ++attempt) {
      if (auto begun = run(begin_finishing); !begun) return begun;
      const Result<void> locked = run(lock_meta);
      if (locked) return {};
      if (attempt == lock_attempts_max || !run(sql::rollback.text)) {
        return fail(locked.error().code, "armazem_meta could not be locked (" + locked.error().message +
                                             "). If a backup is running, repeat the command after it");
      }
      std::this_thread::sleep_for(signs_interval);
    }
  }

  Result<void> refuse_older_processes() {
    const auto sessions = probe_.row(cockroach_ ? find_older_cockroach_sessions : find_older_sessions, 2);
    if (!sessions) return fail(sessions.error());
    if (const std::string& count = sessions->front(); count != "0") {
      const std::string& address = (*sessions)[1];
      return refusal("is connected (sessions: " + count + (address.empty() ? "" : "; one is from " + address) + ")",
                     ". A pooler keeps the sessions of stopped processes; PgBouncer's RECONNECT closes them");
    }
    const auto writers = probe_.row(count_older_writers, 1);
    if (!writers) return fail(writers.error());
    if (writers->front() != "0") return refusal("has written in the last five seconds", "");
    return {};
  }

  static Result<void> refusal(const std::string& sign, const std::string& advice) {
    return fail(ErrorCode::precondition, "the upgrade was not finished, because a process of an older release " + sign +
                                             ". Upgrade or stop all servers and workers, then repeat the command" +
                                             advice);
  }

  PgProbe probe_;
  bool cockroach_;
};

Result<PgTarget> target_of_upgrade(const PostgresOptions& options) {
  Result<PgTarget> target = parse_postgres_url(options.url);
  if (target) target->parameters.try_emplace("application_name", "armazem migrate");
  return target;
}

}  // namespace

Result<bool> is_upgrade_finished(const PostgresOptions& options) {
  const Result<PgTarget> target = target_of_upgrade(options);
  if (!target) return fail(target.error());
  Result<SchemaUpgrade> upgrade = SchemaUpgrade::on_primary(*target);
  if (!upgrade) return fail(upgrade.error());
  return upgrade->is_finished();
}

Result<UpgradeEnd> finish_upgrade(const PostgresOptions& options) {
  const Result<PgTarget> target = target_of_upgrade(options);
  if (!target) return fail(target.error());
  Result<SchemaUpgrade> upgrade = SchemaUpgrade::on_primary(*target);
  if (!upgrade) return fail(upgrade.error());
  const Result<bool> finished = upgrade->is_finished();
  if (!finished) return fail(finished.error());
  if (*finished) return UpgradeEnd::finished_before;
  if (auto alone = upgrade->await_end_of_older_processes(); !alone) return fail(std::move(alone.error()));
  if (auto raised = upgrade->raise_schema(); !raised) return fail(std::move(raised.error()));
  return UpgradeEnd::finished_now;
}

}  // namespace armazem
