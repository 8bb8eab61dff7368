// All that runs in one run: the tiers, and our processes, which begin again some time after a crash.
#pragma once

#include <functional>
#include <vector>

#include "simulation/processes.h"

namespace armazem::sim {

class Deployment {
 public:
  Deployment(const Plan& plan, Coverage& coverage, bool trace);
  Deployment(const Deployment&) = delete;
  Deployment& operator=(const Deployment&) = delete;

  void start();
  // Nothing of it runs any more, until `crash_span` has passed.
  void crash(Process& process);
  // Everything is there, and everything gets through.
  void heal();
  // Lets time pass until the queue is empty. False: it is not, after a minute.
  [[nodiscard]] bool drain();
  // A request of a client that runs on `home`, to that API.
  Task<Response> send(Process& home, std::size_t to, Request request);

  static constexpr Microseconds settle = 1'000'000;  // what is on its way arrives: longer than any fault's delay

  const Settings& settings;
  World world;
  Tiers tiers;
  std::vector<Key> keys;
  std::vector<Api*> apis;
  std::vector<WorkerProcess*> workers;
  Microseconds crash_span = 0;
  std::function<void(std::size_t api)> on_api_start;  // It is called for each new life of an API.

 private:
  void start_api(std::size_t i);
  void start_worker(std::size_t i);
  void trace(std::string_view what, const Process& process);
};

}  // namespace armazem::sim
