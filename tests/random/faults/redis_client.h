// A recording client that speaks the Redis protocol, on the keys of those that speak HTTP. It learns no versions. Its
// answers are recorded with the HTTP status that says the same (docs/internals/histories.md).
//
// Thread rule: one thread each; pool and files are shared.
#pragma once

#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "faults/recording_client.h"
#include "faults/redis_connection.h"

namespace armazem::faults {

class RedisClient {
 public:
  RedisClient(Run& run, std::uint32_t number, std::uint16_t port, std::uint64_t seed);
  // Until the run stops.
  void work();

 private:
  void one_operation();
  void read(const Lease& lease);
  void write(const Lease& lease);
  // Chooses a command, and describes it in the event.
  std::vector<std::string> any_write(checker::Event& event);
  RedisAnswer ask(checker::Event& event, const std::vector<std::string>& command);
  void note(checker::Event& event, const Lease& lease);
  [[nodiscard]] bool chance(unsigned percent) { return random_() % 100 < percent; }

  Run& run_;
  std::uint32_t id_;
  std::uint64_t last_answer_us_ = 0;
  std::mt19937_64 random_;
  RedisConnection connection_;
};

}  // namespace armazem::faults
