#include "app/redundancy.h"

#include <string>
#include <utility>

#include "adapters/postgres/examination.h"
#include "adapters/rabbitmq/examination.h"
#include "app/failover_checks.h"

namespace armazem {
namespace {

// The error of a URL is left out, because it may quote a password that was not encoded.
Findings wrong_url(std::string_view check, const std::string& option) {
  Findings findings;
  findings.problem(check, option + " cannot be used", "Run 'armazem doctor' for the cause");
  return findings;
}

Findings examine_standbys(const Settings& settings, std::chrono::milliseconds timeout, const std::stop_token& stop) {
  if (settings.store != StoreKind::sql) {
    Findings findings;
    findings.note("standbys", "the embedded store has one copy of the data", "Back it up");
    return findings;
  }
  const bool has_patroni = !settings.failover.patroni.empty();
  Result<Findings> findings = examine_postgres_standbys(settings.postgres, has_patroni, timeout, stop);
  return findings ? std::move(*findings) : wrong_url("standbys", "--store");
}

Findings examine_quorum(const Settings& settings, std::chrono::milliseconds timeout, const std::stop_token& stop) {
  const FailoverSettings& failover = settings.failover;
  if (failover.queue_management.empty()) {
    Findings findings;
    findings.note("quorum", "AMQP does not show the members of a queue", "Give --queue-management");
    return findings;
  }
  const Result<BrokerLogin> login = rabbitmq_login(settings.rabbitmq);
  if (!login) return wrong_url("quorum", "--queue");
  const std::string& user = failover.queue_management_user.empty() ? login->user : failover.queue_management_user;
  return examine_quorum_queues({failover.queue_management, timeout, stop}, user, login->password);
}

}  // namespace

std::vector<RedundancyCheck> redundancy_checks(const Settings& settings, std::chrono::milliseconds timeout) {
  std::vector<RedundancyCheck> checks;
  checks.push_back({"store", "standbys", [&settings, timeout](const std::stop_token& stop) {
                      return examine_standbys(settings, timeout, stop);
                    }});
  if (!settings.failover.patroni.empty()) {
    checks.push_back({"store", "patroni", [&settings, timeout](const std::stop_token& stop) {
                        return examine_patroni({settings.failover.patroni, timeout, stop});
                      }});
  }
  if (!settings.failover.etcd.empty()) {
    checks.push_back({"store", "etcd", [&settings, timeout](const std::stop_token& stop) {
                        return examine_etcd({settings.failover.etcd, timeout, stop});
                      }});
  }
  if (settings.has_queue()) {
    checks.push_back({"queue", "quorum", [&settings, timeout](const std::stop_token& stop) {
                        return examine_quorum(settings, timeout, stop);
                      }});
  }
  return checks;
}

}  // namespace armazem
