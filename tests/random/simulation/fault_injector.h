// Carries out the faults of a plan.
#pragma once

#include "simulation/deployment.h"

namespace armazem::sim {

class FaultInjector {
 public:
  explicit FaultInjector(Deployment& deployment);

  void arm(const Fault& fault);
  // What has not happened yet will not.
  void disarm() noexcept { disarmed_ = true; }

 private:
  // The links of the process that a fault is about.
  struct Links {
    Process* process;
    Link* store;
    Link* cache;
    Link* queue;
  };
  [[nodiscard]] Links links_of(const Fault& fault);

  void strike(const Fault& fault);
  void strike_process(const Fault& fault);
  void strike_store(const Fault& fault);
  void strike_cache(const Fault& fault);
  void strike_queue(const Fault& fault);
  void cut_from_queue(const Fault& fault);

  Deployment& deployment_;
  const Settings& settings_;
  World& world_;
  Tiers& tiers_;
  std::vector<Api*>& apis_;
  std::vector<WorkerProcess*>& workers_;
  bool disarmed_ = false;
};

}  // namespace armazem::sim
