#include "simulation/job_run.h"

#include <algorithm>
#include <cstdio>
#include <deque>

#include "core/metrics.h"
#include "simulation/arena.h"
#include "simulation/fault_injector.h"
#include "simulation/job_server.h"

namespace armazem::sim {
namespace {

// No push or pop begins later. The faults are healed then.
constexpr Microseconds jobs_busy_for = 600'000;

// Jobs use neither cache nor queue. Tiny pages make the queues and the entries of the hand-over paged.
Plan with_job_settings(Plan plan) {
  Settings& settings = plan.settings;
  settings.stall_max = 0;
  settings.with_cache = settings.with_queue = settings.shares_time = false;
  settings.reader.retention = settings.worker.retention = settings.operations.retention = limits::retention_default;
  settings.batcher.page_bytes = limits::page_bytes_min << plan.seed % 3;
  return plan;
}

class JobRun {
 public:
  JobRun(const Plan& plan, Coverage& coverage, bool trace)
      : plan_(with_job_settings(plan)), deployment_(plan_, coverage, trace) {}

  RunResult operator()() {
    start_servers();
    for (const Fault& fault : plan_.faults) faults_.arm(fault);
    for (std::uint64_t i = random_.between(2, 5); i > 0; --i) start_producer();
    for (std::uint64_t i = random_.between(2, 5); i > 0; --i) start_worker(random_.between(1, 3));
    if (random_.chance(50)) start_race();
    pass(jobs_busy_for);
    faults_.disarm();
    deployment_.heal();
    const std::optional<checker::Breach> breach = settle();

    const Arena::Scope kept(false);
    RunResult result;
    result.ok = !breach;
    result.digest = world_.digest();
    if (!breach) return result;
    result.violation = breach->rule;
    result.why = breach->why;
    return result;
  }

 private:
  void start_servers() {
    ledger_.queues = {Key::parse("urgent").value(), Key::parse("default").value()};
    deployment_.tiers.store.serves_jobs = true;
    servers_.resize(plan_.settings.apis);
    deployment_.on_api_start = [this](std::size_t i) {
      servers_[i] = &lives_.emplace_back(world_, deployment_.tiers.store, *deployment_.apis[i], ledger_, lives_.size());
      if (random_.chance(40)) servers_[i]->subscribe();
    };
    deployment_.start();
  }

  [[nodiscard]] JobServer& any_server() { return *servers_[random_.below(servers_.size())]; }
  [[nodiscard]] const Key& any_queue() { return ledger_.queues[random_.chance(25) ? 0 : 1]; }
  void pass(Microseconds span) {
    (void)world_.run_until(world_.now() + span, [] { return false; });
  }

  void start_producer() {
    JobPush push{any_queue(), {}, random_.chance(10)};
    const std::uint64_t count = random_.chance(70) ? 1 : random_.between(2, 6);
    while (push.jobs.size() < count) push.jobs.push_back(std::to_string(++jobs_));
    world_.after(random_.spread(100, jobs_busy_for), nullptr, [this, push] { any_server().push(push); });
  }

  // A job comes just while a worker looks for one. They are the last two, so no later push hides a lost wake-up.
  void start_race() {
    constexpr Microseconds race_span = 1'000;
    const JobPush push{any_queue(), {std::to_string(++jobs_)}};
    JobPop pop{{push.queue}};
    pop.joins_first = random_.chance(30);
    pop.on_end = [] {};
    world_.after(jobs_busy_for - race_span, nullptr, [this, push] { any_server().push(push); });
    world_.after(jobs_busy_for - random_.below(race_span), nullptr, [this, pop] { any_server().pop(pop); });
  }

  // A worker soon stops for good, so that its next pop does not make up for a lost wake-up of another.
  // NOLINTNEXTLINE(misc-no-recursion): It only schedules itself.
  void start_worker(std::uint64_t pops) {
    const Microseconds pause = random_.spread(100, 50'000);
    if (pops == 0 || world_.now() + pause >= jobs_busy_for) return;
    JobPop pop{random_.chance(40) ? ledger_.queues : std::vector{any_queue()}};
    if (random_.chance(25)) pop.timeout = random_.spread(500, 300'000);
    if (random_.chance(25)) pop.closes_after = random_.spread(500, 300'000);
    pop.joins_first = random_.chance(50);
    pop.looks_first = random_.chance(80);
    pop.on_end = [this, pops] { start_worker(pops - 1); };
    world_.after(pause, nullptr, [this, pop] { any_server().pop(pop); });
  }

  // After a crash, the lease of that process must have ended. Then all rules must come to hold.
  std::optional<checker::Breach> settle() {
    constexpr Microseconds lease_life = std::chrono::microseconds(job_lease_life).count();
    const bool has_crashed = lives_.size() > servers_.size();
    pass(Deployment::settle + (has_crashed ? lease_life + lease_life / 4 : 0));
    const Microseconds end = world_.now() + 8 * lease_life;
    while (true) {
      std::optional<checker::Breach> breach = ledger_.look(deployment_.tiers.store);
      if (!breach || ledger_.breach || world_.now() >= end) return breach;
      pass(Deployment::settle);
    }
  }

  const Plan plan_;
  Deployment deployment_;
  World& world_ = deployment_.world;
  Random random_ = Random(plan_.seed).stream(12);
  FaultInjector faults_{deployment_};
  JobLedger ledger_;
  std::deque<JobServer> lives_;
  std::vector<JobServer*> servers_;  // These are the latest lives of the APIs.
  std::uint64_t jobs_ = 0;
};

}  // namespace

RunResult run_jobs(const Plan& plan, Coverage& coverage, bool trace) {
  if (trace) std::puts("the jobs, in a new world:");
  forget_metrics();
  Arena::reset();
  Coverage own;
  const Arena::Scope inside;
  // Like the other runs, it is never destroyed.
  RunResult result = (*std::make_unique<JobRun>(plan, own, trace).release())();
  for (auto i = static_cast<std::size_t>(Seen::jobs_added); i < seen_count; ++i) {
    coverage.add(static_cast<Seen>(i), own[static_cast<Seen>(i)]);
  }
  return result;
}

}  // namespace armazem::sim
