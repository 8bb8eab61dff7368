// What the clients of transactions do in one seed.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "simulation/world.h"

namespace armazem::sim {

inline constexpr std::uint32_t errand_clients = 3;

struct Errand {
  enum class Job : std::uint8_t {
    transfer,
    audit,  // reads all accounts
    count,
    lock,  // and releases it
    create_one_of_a_pair,
    put,  // of the edited key
    edit,
    move_elements,
    look_at_elements,  // It audits them, or rebuilds a collection.
  };
  Job job = Job::audit;
  std::uint32_t number = 0;  // unique, from 1
  std::uint32_t client = 0;
  std::uint32_t choice = 0;  // at random: which keys, and which form of the request
  Microseconds pause = 0;  // before it
  std::size_t api = 0;  // the first one that is asked
  unsigned tries = 1;  // more than one: with an idempotency key
};

// In the order of each client. `size`: as for make_plan.
[[nodiscard]] std::vector<Errand> make_errands(const Random& root, unsigned size);
[[nodiscard]] std::string describe(const Errand& errand);

}  // namespace armazem::sim
