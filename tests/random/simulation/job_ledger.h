// What has happened to the jobs of one run, and the rules for it.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "checker/ledger.h"
#include "simulation/store_server.h"

namespace armazem::sim {

// A job is a text that is unique in its run.
struct JobLedger {
  struct Wait {
    const Process* server;
    std::vector<Key> queues;
  };

  std::vector<Key> queues;
  std::set<std::string> acknowledged;
  std::multimap<std::string, const Process*> delivered;  // Each job is listed with the server that sent it to a worker.
  std::list<Wait> waits;  // These blocking pops have not ended.
  std::optional<checker::Breach> breach;  // It is the first one that no later event can repair.

  // Its push also writes this key, so the store shows whether the push has committed.
  [[nodiscard]] static Key key_of_job(const std::string& job) { return Key::parse("job " + job).value(); }

  // Returns a rule that does not hold now. That is normal while a job is on its way.
  [[nodiscard]] std::optional<checker::Breach> look(StoreServer& store);
};

}  // namespace armazem::sim
