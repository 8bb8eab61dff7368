#include "simulation/ledger_run.h"

#include <cstdio>

#include "core/metrics.h"
#include "simulation/arena.h"
#include "simulation/fault_injector.h"
#include "simulation/ledger_clients.h"

namespace armazem::sim {
namespace {

// A ledger's keys are never purged, and the store refuses none of their values. Its pages are tiny.
Plan with_ledger_settings(Plan plan) {
  Settings& settings = plan.settings;
  settings.stall_max = 0;
  settings.reader.retention = settings.worker.retention = settings.operations.retention = limits::retention_default;
  settings.store_refuses_every = 0;
  settings.batcher.page_bytes = limits::page_bytes_min << plan.seed % 3;
  return plan;
}

class LedgerRun {
 public:
  LedgerRun(const Plan& plan, Coverage& coverage, bool trace)
      : plan_(with_ledger_settings(plan)), deployment_(plan_, coverage, trace) {}

  RunResult operator()() {
    constexpr Microseconds clients_busy_max = 120'000'000;
    deployment_.start();
    for (const Fault& fault : plan_.faults) faults_.arm(fault);
    clients_.start();
    const bool answered = deployment_.world.run_until(clients_busy_max, [this] { return clients_.done(); });
    faults_.disarm();
    deployment_.heal();
    const bool drained = answered && deployment_.drain();
    std::vector<checker::Breach> breaches{{"liveness", "an errand got no answer, or the queue did not drain"}};
    if (drained) breaches = clients_.finish();

    const Arena::Scope kept(false);
    RunResult result;
    result.ok = breaches.empty();
    result.digest = deployment_.world.digest();
    if (result.ok) return result;
    result.violation = breaches.front().rule;
    result.why = breaches.front().why;
    return result;
  }

 private:
  const Plan plan_;
  Deployment deployment_;
  FaultInjector faults_{deployment_};
  LedgerClients clients_{deployment_, plan_.errands};
};

}  // namespace

RunResult run_errands(const Plan& plan, Coverage& coverage, bool trace) {
  if (trace) std::puts("the errands, in a new world:");
  forget_metrics();
  Arena::reset();
  Coverage own;
  const Arena::Scope inside;
  RunResult result = (*new LedgerRun(plan, own, trace))();  // never destroyed, as the first run
  // The other floors are about the first run.
  for (auto i = static_cast<std::size_t>(Seen::transfers); i < seen_count; ++i) {
    coverage.add(static_cast<Seen>(i), own[static_cast<Seen>(i)]);
  }
  return result;
}

}  // namespace armazem::sim
