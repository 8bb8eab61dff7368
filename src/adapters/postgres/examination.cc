#include "adapters/postgres/examination.h"

#include <algorithm>
#include <array>
#include <limits>

#include "adapters/postgres/collections_check.h"
#include "adapters/postgres/connection.h"
#include "adapters/postgres/disk_checks.h"
#include "adapters/postgres/old_snapshots.h"
#include "adapters/postgres/probe.h"
#include "adapters/postgres/replication_check.h"
#include "adapters/postgres/schema.h"
#include "core/limits.h"
#include "core/text.h"

namespace armazem {
namespace {

constexpr unsigned postgres_major_min = 15;

constexpr const char* ask_role =
    "SELECT pg_is_in_recovery(), current_setting('transaction_read_only'), "
    "extract(epoch FROM pg_postmaster_start_time()), current_setting('server_version_num'), "
    "current_setting('fsync'), current_setting('full_page_writes')";

constexpr const char* ask_receiver = "SELECT pid FROM pg_stat_wal_receiver";

constexpr const char* ask_tables =
    "SELECT to_regclass('armazem_meta') IS NOT NULL, num_nulls(to_regclass('armazem_records'), "
    "to_regclass('armazem_changes'), to_regclass('armazem_positions')) = 0, "
    "COALESCE(has_schema_privilege(current_schema(), 'CREATE'), false), quote_ident(current_user), "
    "(SELECT string_agg(relname, ', ' ORDER BY relname) FROM pg_class WHERE relpersistence = 'u' AND oid IN "
    "(to_regclass('armazem_meta'), to_regclass('armazem_records'), to_regclass('armazem_changes')))";

// A row like "INSERT, UPDATE ON armazem_records" for each relation on which the user lacks a privilege.
constexpr const char* ask_missing_privileges =
    "SELECT string_agg(p, ', ') || ' ON ' || t FROM (VALUES "
    "('armazem_records', 'SELECT,INSERT,UPDATE,DELETE'), ('armazem_meta', 'SELECT,INSERT,UPDATE,DELETE'), "
    "('armazem_changes', 'SELECT,INSERT,DELETE')) AS needed (t, ps), unnest(string_to_array(ps, ',')) AS p "
    "WHERE NOT has_table_privilege(to_regclass(t), p) GROUP BY t "
    "UNION ALL SELECT 'USAGE ON armazem_positions' "
    "WHERE NOT has_sequence_privilege(to_regclass('armazem_positions'), 'USAGE, UPDATE')";

// A host that has answered.
struct PgServer {
  PgProbe probe;
  std::string product = {};  // "PostgreSQL 15.4"
  bool pooled = false;
  bool standby = false;
  bool read_only = false;
  std::string started_at = {};  // tells two servers from two addresses of one
  unsigned major = 0;
  bool syncs = true;
  bool writes_full_pages = true;
  bool is_cut_off = false;  // a standby that streams from no server

  [[nodiscard]] bool cockroach() const noexcept { return is_cockroach(product); }
};

Result<void> identify(PgServer& server) {
  if (auto connected = server.probe.connect(); !connected) return connected;
  const auto identity = server.probe.row(sql::identify_server.text, 2);
  if (!identity) return fail(identity.error());
  const std::string& version = (*identity)[0];
  server.product = version.substr(0, std::min(version.find(" ("), version.find(" on ")));
  if (server.cockroach()) return {};
  server.pooled = (*identity)[1] != server.probe.greeted_by();
  const auto role = server.probe.row(ask_role, 6);
  if (!role) return fail(role.error());
  server.standby = (*role)[0] == "t";
  server.read_only = (*role)[1] == "on";
  server.started_at = (*role)[2];
  server.major = parse_digits<unsigned>((*role)[3]).value_or(0) / 10'000;
  server.syncs = (*role)[4] == "on";
  server.writes_full_pages = (*role)[5] == "on";
  if (!server.standby) return {};
  const auto receiver = server.probe.rows(ask_receiver, 1);  // some hosted databases refuse this
  server.is_cut_off = receiver && receiver->empty();
  return {};
}

// One empty address unless the name has several. Connecting reports a name that has none.
std::vector<std::string> addresses_to_probe(const io::HostPort& host) {
  if (host.host.starts_with('/')) return {""};
  const auto resolved = io::resolve_blocking(host);
  if (!resolved || resolved->size() == 1) return {""};
  std::vector<std::string> addresses;
  for (const io::SocketAddress& address : *resolved) addresses.push_back(address.host_text());
  return addresses;
}

class PgExamination {
 public:
  PgExamination(const PgTarget& target, const TimeSource& time, std::chrono::milliseconds timeout,
                std::stop_token stop = {})
      : target_(target), time_(time), timeout_(timeout), stop_(std::move(stop)) {}

  Findings run() && {
    connect_to_all();
    for (PgServer& server : servers_) check_server(server);
    if (PgServer* const primary = find_primary()) check_primary(*primary);
    return std::move(findings_);
  }

  // The errors of connections are left to `run`, whose caller makes sure that they show no password.
  Findings run_for_standbys(bool has_patroni) && {
    constexpr std::string_view check = "standbys";
    connect_to_all();
    Findings findings;
    const auto primary = std::ranges::find(servers_, false, &PgServer::standby);
    if (primary == servers_.end()) {
      findings.problem(check, "no primary of the store answers", "Run 'armazem doctor' for the cause");
    } else if (primary->cockroach()) {
      findings.note(check, "the replication of CockroachDB is not checked", "See docs/cluster/cockroachdb.md");
    } else if (const Result<void> done = check_spare_standby(primary->probe, has_patroni, findings); !done) {
      findings.problem(check, "the check failed: " + done.error().message, "Look for the cause in the database's log");
    } else {
      check_disk_faults(primary->probe, Severity::warning, findings);
    }
    return findings;
  }

 private:
  void connect_to_all() {
    std::vector<std::string> failures;
    for (const io::HostPort& host : target_.hosts) connect_to(host, failures);
    for (std::string& failure : failures) {
      findings_.add(servers_.empty() ? Severity::problem : Severity::warning, "connection", std::move(failure),
                    "Check that the server runs, that pg_hba.conf admits this machine, and the address, user, "
                    "password and database in --store");
    }
  }

  // To each of its addresses, because the store looks for the primary at each.
  void connect_to(const io::HostPort& host, std::vector<std::string>& failures) {
    struct IpVersion {
      bool answers = false;
      std::vector<std::string> failures;
    };
    std::array<IpVersion, 2> versions;
    for (const std::string& address : addresses_to_probe(host)) {
      IpVersion& version = versions[address.contains(':') ? 1 : 0];
      PgServer server{PgProbe(target_, host, address, timeout_, stop_)};
      if (const Result<void> identified = identify(server); !identified) {
        version.failures.push_back(server.probe.name() + ": " + identified.error().message);
        continue;
      }
      version.answers = true;
      findings_.ok("connection", server.probe.name() + (server.standby ? ", a standby" : ""));
      servers_.push_back(std::move(server));
    }
    const bool any_answers = std::ranges::any_of(versions, &IpVersion::answers);
    for (IpVersion& version : versions) {
      for (std::string& failure : version.failures) {
        // Many servers listen only on IPv4 or only on IPv6, while their name has both, as "localhost" has.
        if (any_answers && !version.answers) {
          findings_.note("connection", std::move(failure), "The host answers with the other version of IP");
        } else {
          failures.push_back(std::move(failure));
        }
      }
    }
  }

  // A standby counts as much as the primary: it will take over.
  void check_server(PgServer& server) {
    const std::string name = server.probe.name();
    if (server.cockroach()) {
      return findings_.note("version", name + " is " + server.product + ", of which only the clock is checked",
                            "See docs/cluster/cockroachdb.md");
    }
    if (server.major < postgres_major_min) {
      findings_.warning("version", name + " is " + server.product + ", which is not supported",
                        "Use PostgreSQL " + std::to_string(postgres_major_min) + " or later");
    } else {
      findings_.ok("version", name + " is " + server.product);
    }
    if (!server.syncs) {
      findings_.problem("fsync", name + " has fsync = off, so a power failure can destroy the database",
                        "Set fsync = on");
    } else if (!server.writes_full_pages) {
      findings_.warning("fsync", name + " has full_page_writes = off, so a power failure can leave torn pages",
                        "Set full_page_writes = on, unless the file system prevents them, as ZFS does");
    } else {
      findings_.ok("fsync", name + " has fsync and full_page_writes on");
    }
    check_checksums(server.probe, findings_);
    check_disk_faults(server.probe, Severity::problem, findings_);
    if (server.is_cut_off) {
      findings_.warning("replication",
                        name + " is a standby that does not stream, so a failover to it loses acknowledged writes",
                        "Look for the cause in its log, and at its primary_conninfo");
    }
  }

  PgServer* find_primary() {
    if (servers_.empty()) return nullptr;
    const auto wanted = target_.parameters.find("target_session_attrs");
    if (wanted != target_.parameters.end() && wanted->second != "read-write" && wanted->second != "primary") {
      findings_.warning("primary", "the URL allows a standby, whose data may be old",
                        "Remove target_session_attrs from --store");
    }
    const auto primary = std::ranges::find(servers_, false, &PgServer::standby);
    if (primary == servers_.end()) {
      findings_.problem("primary", "only standbys answer, so no write can succeed",
                        "Add the primary to --store, or promote a standby");
      return nullptr;
    }
    const auto rival = std::ranges::find_if(
        servers_, [&](const PgServer& other) { return !other.standby && other.started_at != primary->started_at; });
    if (rival != servers_.end()) {
      findings_.problem("primary",
                        primary->probe.name() + " and " + rival->probe.name() +
                            " are different primaries, so writes would be spread over two databases",
                        "Name only one primary and its standbys in --store");
    } else if (primary->read_only) {
      findings_.problem("primary", primary->probe.name() + " is read-only",
                        "Turn default_transaction_read_only off for the server, the database and the user");
    } else {
      findings_.ok("primary", primary->probe.name() + " accepts writes");
    }
    return &*primary;
  }

  void check_primary(PgServer& primary) {
    PgProbe& probe = primary.probe;
    attempt("clock", check_clock(probe));
    if (primary.cockroach()) return;
    attempt("replication", check_replication(probe, findings_));
    attempt("snapshots", check_old_snapshots(probe, findings_));
    attempt("schema", check_tables(probe));
    attempt("pooler", check_pooler(primary));  // late, because a pooler may hang up
    if (is_ok("schema") && is_ok("pooler"))
      attempt("collections", check_collections(probe, time_, timeout_, findings_));
  }

  [[nodiscard]] bool is_ok(std::string_view check) const {
    const auto found = std::ranges::find(findings_.all, check, &Finding::check);
    return found != findings_.all.end() && found->severity == Severity::ok;
  }

  void attempt(std::string_view check, const Result<void>& done) {
    if (done) return;
    findings_.problem(check, "the check failed: " + done.error().message,
                      "Look for the cause in the database's log, and for sessions that hold locks");
  }

  // The server read its clock between our two readings, so only a time outside of them is a difference.
  Result<void> check_clock(PgProbe& probe) {
    const std::uint64_t before = time_.wall_ms();
    const auto row = probe.row(sql::read_clock.text, 1);
    const std::uint64_t after = std::max(before, time_.wall_ms());
    if (!row) return fail(row.error());
    const std::uint64_t theirs = parse_digits<std::uint64_t>(row->front()).value_or(0);
    const std::chrono::milliseconds difference(theirs > after ? theirs - after : before - std::min(before, theirs));
    constexpr std::chrono::milliseconds harmless{250};
    if (difference <= harmless) {
      findings_.ok("clock", "differs from the database's by " + std::to_string(difference.count()) + " ms");
      return {};
    }
    findings_.add(difference > limits::clock_lead_max ? Severity::problem : Severity::warning, "clock",
                  "this machine is " + std::to_string(difference.count()) + " ms " +
                      (theirs > after ? "behind" : "ahead of") + " the database; expiry needs clocks within " +
                      std::to_string(harmless.count()) + " ms",
                  "Run a time service such as chrony on every machine");
    return {};
  }

  Result<void> check_tables(PgProbe& probe) {
    const auto tables = probe.row(ask_tables, 5);
    if (!tables) return fail(tables.error());
    const bool has_meta = (*tables)[0] == "t";
    const bool has_others = (*tables)[1] == "t";
    const bool may_create = (*tables)[2] == "t";
    const std::string& user = (*tables)[3];
    const std::string& unlogged = (*tables)[4];
    if (!has_meta) {
      report_missing_schema(may_create, "the tables do not exist");
      return {};
    }
    if (!unlogged.empty()) {
      findings_.problem("fsync", "a crash empties unlogged tables, and no standby has them: " + unlogged,
                        "Run ALTER TABLE … SET LOGGED");
    }
    const auto missing = probe.rows(ask_missing_privileges, 1);
    if (!missing) return fail(missing.error());
    if (!missing->empty()) {
      std::string grants = "Run as the owner of the tables:";
      for (const PgProbe::Row& row : *missing) grants.append(" GRANT ").append(row[0]).append(" TO " + user + ";");
      findings_.problem("permissions", "the user lacks privileges on the tables", grants);
      return {};  // it may not be able to read the schema's version
    }
    findings_.ok("permissions", "the user may read and write the tables");
    return check_schema(probe, has_others, may_create);
  }

  void report_missing_schema(bool may_create, const std::string& found) {
    if (may_create) return findings_.warning("schema", found, "Run 'armazem migrate'");
    findings_.problem("permissions", found + ", and the user may not create tables",
                      "Make the user the owner of the database, then run 'armazem migrate'");
  }

  Result<void> check_schema(PgProbe& probe, bool has_all_tables, bool may_create) {
    // The only question that can wait for a lock. The server gives up first, so that no session is left waiting.
    const auto limit = std::clamp<std::int64_t>(timeout_.count() / 2, 1, std::numeric_limits<std::int32_t>::max());
    const auto rows = probe.rows("SET LOCAL lock_timeout = " + std::to_string(limit) + "; " + sql::read_schema.text, 2);
    if (!rows) return fail(rows.error());
    const auto parts = probe.row(sql::find_missing_parts.text, 3);
    if (!parts) return fail(parts.error());
    const auto number = [&](std::size_t column) { return parse_digits<std::uint64_t>(rows->front()[column]); };
    const std::uint64_t version = rows->empty() ? 0 : number(0).value_or(0);
    const std::string has = "the tables have schema " + std::to_string(version);
    const bool is_current = version >= sql_schema_with_all_tables;
    if (is_current && number(1) > sql_schema) {
      findings_.problem("schema", has + ", and this program knows " + std::to_string(sql_schema),
                        "Run a newer armazem");
    } else if (!(*parts)[0].empty() || (is_current && ((*parts)[1] == "t" || !has_all_tables))) {
      findings_.problem("schema", "a table, a primary key or an index is missing, as after a restore that broke off",
                        "Restore a complete dump");
    } else if ((*parts)[2] == "t") {
      findings_.problem("schema", "the sequence armazem_positions is cached, so watches would miss changes",
                        "Run ALTER SEQUENCE armazem_positions CACHE 1");
    } else if (!rows->empty() && version == 0) {
      findings_.problem("schema", "the row 'schema' of armazem_meta is damaged", "Restore a complete dump");
    } else if (!is_current) {
      report_missing_schema(may_create, rows->empty() ? "the tables are not complete" : has + ", which is old");
    } else if (version < sql_schema) {
      findings_.note("schema", has + ", which the first connection raises to " + std::to_string(sql_schema),
                     "Stop the servers and workers of older releases, then run 'armazem migrate'");
    } else {
      findings_.ok("schema", has + (version == sql_schema ? ", that of this program" : ", which is compatible"));
    }
    return {};
  }

  Result<void> check_pooler(PgServer& server) {
    if (!server.pooled) {
      findings_.ok("pooler", "none");
      return {};
    }
    auto done = server.probe.rows("BEGIN READ ONLY", 0);
    if (done) done = server.probe.rows(sql::rollback.text, 0);
    if (done) {
      findings_.ok("pooler", "in session or transaction mode");
    } else if (done.error().message.contains("statement pooling")) {
      findings_.problem("pooler", "it is in statement mode, which allows no transactions",
                        "Set its pool_mode to transaction or session");
    } else {
      return fail(done.error());
    }
    return {};
  }

  const PgTarget& target_;
  const TimeSource& time_;
  const std::chrono::milliseconds timeout_;
  const std::stop_token stop_;
  std::vector<PgServer> servers_;
  Findings findings_;
};

}  // namespace

Result<Findings> examine_postgres(const PostgresOptions& options, const TimeSource& time,
                                  std::chrono::milliseconds timeout) {
  const Result<PgTarget> target = parse_postgres_url(options.url);
  if (!target) return fail(target.error());
  return PgExamination(*target, time, timeout).run();
}

Result<Findings> examine_postgres_standbys(const PostgresOptions& options, bool has_patroni,
                                           std::chrono::milliseconds timeout, const std::stop_token& stop) {
  const Result<PgTarget> target = parse_postgres_url(options.url);
  if (!target) return fail(target.error());
  const SystemTime time;
  return PgExamination(*target, time, timeout, stop).run_for_standbys(has_patroni);
}

}  // namespace armazem
