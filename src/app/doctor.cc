#include "app/doctor.h"

#include <algorithm>
#include <cstdlib>
#include <future>
#include <ostream>
#include <vector>

#include "adapters/postgres/examination.h"
#include "adapters/rabbitmq/examination.h"
#include "adapters/redis/examination.h"
#include "adapters/rocksdb/examination.h"
#include "app/archive_checks.h"
#include "app/credentials.h"
#include "app/doctor_report.h"
#include "app/open_ports.h"
#include "app/redundancy.h"
#include "cli/server_commands.h"
#include "io/log.h"
#include "io/passwords.h"

namespace armazem {
namespace {

// The time for a whole tier, in timeouts. It bounds what has no timeout: disks, and looking up names.
constexpr int timeouts_per_tier = 12;
constexpr std::chrono::days certificate_days_min{14};  // as the alert ArmazemCertificateEnds

// ---- the settings of the process itself

void check_tier_settings(const Settings& settings, bool of_worker, Findings& findings) {
  const bool shares_store = settings.store == StoreKind::sql;
  if (of_worker && (!shares_store || !settings.has_queue())) {
    findings.problem("tiers", "a worker needs a queue and a shared store", "Give --queue and --store postgres://…");
  } else if (!shares_store && (settings.has_queue() || !settings.cache_url.empty())) {
    findings.problem("tiers", "--cache and --queue need a store that all servers and workers share",
                     "Give --store postgres://…");
  }
}

void check_open_ports(const OpenPorts& ports, Findings& findings) {
  std::string where;
  for (const io::HostPort& one : ports.addresses) where.append(where.empty() ? "" : ", ").append(one.text());
  where = "; the running server listens on " + (where.empty() ? "no port" : where);
  if (ports.authenticates) return findings.ok("access", "clients need the password or an API key" + where);
  if (std::ranges::none_of(ports.addresses, is_beyond_loopback, &io::HostPort::host)) {
    return findings.ok("access", "no API keys, and only this machine can connect" + where);
  }
  findings.note("access", "no API keys: everybody who can reach the port can read and write" + where,
                "Set a password, or make sure that only trusted clients can reach it");
}

void check_api_keys(const Settings& settings, const TimeSource& time, Findings& findings) {
  if (const Result<void> allowed = check_access_settings(settings); !allowed) {
    return findings.problem("access", allowed.error().message, "'armazem serve' refuses to start until then");
  }
  if (const auto password = open_password(settings); !password) {
    return findings.problem("access", password.error().message, "'armazem serve' refuses to start until then");
  }
  if (const auto ports = find_open_ports(settings); ports && (settings.keys_file.empty() || !ports->authenticates)) {
    return check_open_ports(*ports, findings);
  }
  if (settings.keys_file.empty()) {
    if (settings.has_password()) return findings.ok("access", "clients need the password");
    const std::string& data = settings.rocksdb.path;
    const std::string caveat = settings.store == StoreKind::rocksdb
                                   ? " with these settings; no running server has noted its ports in " + data
                                   : "";
    if (!settings.without_keys) return findings.ok("access", "no API keys, and only this machine can connect" + caveat);
    return findings.note("access", "no API keys: everybody who can reach the port can read and write",
                         "Make sure that only a proxy that authenticates can reach it");
  }
  const Result<std::vector<ApiKey>> keys = read_key_file(settings.keys_file);
  if (!keys) return findings.problem("access", keys.error().message, "Correct the file, or --keys");
  const auto valid = std::ranges::count_if(
      *keys, [now = time.wall_ms()](const ApiKey& key) { return !key.revoked_at_ms && !key.expired(now); });
  if (valid > 0 || settings.has_password()) return findings.ok("access", "valid API keys: " + std::to_string(valid));
  findings.warning("access", "no API key is valid, so every client is refused", "Run 'armazem keys create'");
}

void check_certificate(const Settings& settings, const TimeSource& time, Findings& findings) {
  const auto certificate = open_certificate(settings);
  if (!certificate) return findings.problem("certificate", certificate.error().message, "Correct these files");
  if (!*certificate) return;
  const std::chrono::seconds left((*certificate)->context()->expires_at_s() -
                                  static_cast<std::int64_t>(time.wall_ms() / 1000));
  if (left.count() <= 0) return findings.problem("certificate", "it has expired", "Renew it");
  const std::string found =
      "days until it expires: " + std::to_string(std::chrono::floor<std::chrono::days>(left).count());
  if (left < certificate_days_min) return findings.warning("certificate", found, "Renew it");
  findings.ok("certificate", found);
}

Findings examine_process(const Settings& settings, bool of_worker, const TimeSource& time) {
  Findings findings;
  check_tier_settings(settings, of_worker, findings);
  if (!of_worker) check_api_keys(settings, time, findings);
  check_certificate(settings, time, findings);
  return findings;
}

// ---- the tiers

Result<Findings> examine_store(const Settings& settings, const TimeSource& time, std::chrono::milliseconds timeout) {
  if (settings.store == StoreKind::sql) return examine_postgres(settings.postgres, time, timeout);
  if (settings.store == StoreKind::rocksdb) return examine_rocksdb(settings.rocksdb, time, timeout);
  Findings findings;
  findings.warning("fsync", "the memory store loses all data when the server stops", "Use it only for tests");
  return findings;
}

// One tier, checked on a thread of its own.
struct Examination {
  std::string tier;
  std::string_view url;  // may be empty
  std::future<Result<Findings>> result;
};

bool has_connected(const Result<Findings>& result) {
  return result && std::ranges::any_of(result->all, [](const Finding& finding) {
           return finding.check == "connection" && finding.severity == Severity::ok;
         });
}

Findings findings_of(Examination& examination) {
  Result<Findings> result = examination.result.get();
  if (io::may_have_raw_password(examination.url) && !has_connected(result)) {
    result = fail(ErrorCode::invalid_argument,
                  "no server was reached, and the cause may show the password: after the login, write '@' as %40; "
                  "within it, write '@', '/' and '?' as %40, %2F and %3F");
  }
  if (result) return std::move(*result);
  Findings findings;
  findings.problem("url", result.error().message, "Correct --" + examination.tier);
  return findings;
}

}  // namespace

int run_doctor(const Settings& settings, const DoctorRequest& request, std::ostream& out) {
  log::setup(log::Level::off, log::Format::text);  // the findings say it all
  const SystemTime time(settings.test_clock_offset);
  const std::chrono::milliseconds timeout = request.timeout;
  std::vector<Examination> examinations;
  const auto begin = [&examinations](std::string_view tier, std::string_view url, auto examine) {
    examinations.push_back({std::string(tier), url, std::async(std::launch::async, std::move(examine))});
  };
  const std::string& cache = settings.cache_url;
  const RabbitmqOptions& queue = settings.rabbitmq;
  if (request.redundancy) {
    for (const RedundancyCheck& check : redundancy_checks(settings, timeout)) {
      begin(check.tier, "", [run = check.run]() -> Result<Findings> { return run(std::stop_token()); });
    }
  } else {
    begin("server", "", [&]() -> Result<Findings> { return examine_process(settings, request.of_worker, time); });
    begin("store", settings.postgres.url, [&] { return examine_store(settings, time, timeout); });
    if (!cache.empty()) begin("cache", cache, [&] { return examine_redis(cache, timeout); });
    if (settings.has_queue()) begin("queue", queue.url, [&] { return examine_rabbitmq(queue, timeout); });
    if (settings.store == StoreKind::rocksdb) {
      begin("archive", "", [&]() -> Result<Findings> { return examine_outbox(settings, time); });
    }
    if (!settings.archive_url.empty()) {
      begin("archive", "", [&]() -> Result<Findings> { return examine_archive_place(settings); });
    }
  }

  const std::chrono::milliseconds time_max = timeouts_per_tier * timeout;
  const MonotonicTime end = time.now() + time_max;
  DoctorReport report(out, request.json);
  bool hangs = false;
  for (Examination& examination : examinations) {
    Findings findings;
    if (examination.result.wait_until(end) == std::future_status::ready) {
      findings = findings_of(examination);
    } else {
      hangs = true;
      findings.problem("time", "the checks did not end within " + std::to_string(time_max.count()) + " ms",
                       "Look for a disk, a file or a name server that hangs, or raise --timeout");
    }
    report.print(examination.tier, findings);
    if (examination.tier == "archive" && has_connected(findings)) {
      report.print("archive", examine_archive(settings, time, time_max));
    }
  }
  report.print_summary();
  if (hangs) std::_Exit(exit_failure);  // its thread cannot be joined
  return report.problems() > 0 ? exit_failure : report.warnings() > 0 ? exit_only_warnings : 0;
}

}  // namespace armazem
