#include "app/redundancy_watch.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <string>
#include <utility>

namespace armazem {
namespace {

constexpr std::chrono::seconds redundancy_timeout{3};
// Not shorter while degraded: late answers may come from an overload, and each question adds to it.
constexpr std::chrono::seconds redundancy_interval{10};
// One late answer on a busy machine is no news. After this time without any, the state is unknown.
constexpr std::chrono::seconds answer_age_max{30};

bool has_severity(const Findings& findings, Severity severity) {
  return std::ranges::count(findings.all, severity, &Finding::severity) > 0;
}

void pause_unless_stopped(const std::stop_token& stop, std::chrono::seconds time) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
}

}  // namespace

RedundancyWatch::RedundancyWatch(const Settings& settings)
    : checks_(settings.store == StoreKind::sql ? redundancy_checks(settings, redundancy_timeout)
                                               : std::vector<RedundancyCheck>()),
      results_(checks_.size()) {
  if (!checks_.empty()) thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

void RedundancyWatch::run(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    for (std::size_t i = 0; i < checks_.size(); ++i) {
      Findings findings = checks_[i].run(stop);
      if (stop.stop_requested()) return;
      const MutexLock lock(mutex_);
      if (has_severity(findings, Severity::problem)) {
        results_[i].failed = std::move(findings);
      } else {
        results_[i] = {std::move(findings), MonotonicClock::now(), {}};
      }
    }
    pause_unless_stopped(stop, redundancy_interval);
  }
}

std::vector<Risk> RedundancyWatch::risks() const {
  std::vector<Risk> risks;
  const MutexLock lock(mutex_);
  for (std::size_t i = 0; i < checks_.size(); ++i) {
    const RedundancyCheck& check = checks_[i];
    const Results& results = results_[i];
    const bool is_known = MonotonicClock::now() - results.answered_at <= answer_age_max;
    if (!is_known && results.failed.all.empty()) {
      risks.push_back(
          {check.tier, check.name, false, "the check does not end", "Look for a server or a name server that hangs"});
    }
    for (const Finding& finding : (is_known ? results.answered : results.failed).all) {
      if (finding.severity < Severity::warning) continue;
      risks.push_back({check.tier, check.name, is_known, finding.found, finding.advice});
    }
  }
  return risks;
}

bool RedundancyWatch::has_only_notes(std::size_t check) const {
  const MutexLock lock(mutex_);
  const Findings& findings = results_[check].answered;
  return has_severity(findings, Severity::note) && !has_severity(findings, Severity::ok);
}

void RedundancyWatch::report(std::vector<LabelledMetric>& to) const {
  if (checks_.empty()) return;
  LabelledMetric degraded{Metric::Kind::gauge, "armazem_redundancy_degraded",
                          "1 if this check finds that the loss of one more node would stop writes or lose data."};
  LabelledMetric unknown{Metric::Kind::gauge, "armazem_redundancy_unknown",
                         "1 if this check has had no answer for 30 s."};
  const std::vector<Risk> all = risks();
  for (std::size_t i = 0; i < checks_.size(); ++i) {
    const RedundancyCheck& check = checks_[i];
    const auto risk = std::ranges::find(all, check.name, &Risk::check);
    // A 0 would claim a safety that was not checked.
    if (risk == all.end() && has_only_notes(i)) continue;
    const LabelledMetric::Labels labels{{"check", std::string(check.name)}};
    degraded.samples.push_back({labels, risk != all.end() && risk->is_known ? 1.0 : 0.0});
    unknown.samples.push_back({labels, risk != all.end() && !risk->is_known ? 1.0 : 0.0});
  }
  to.push_back(std::move(degraded));
  to.push_back(std::move(unknown));
}

}  // namespace armazem
