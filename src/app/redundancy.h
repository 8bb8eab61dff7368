// The checks that ask whether store and queue survive the loss of one more node. `armazem doctor --redundancy` prints
// them, and a server repeats them for its console and its metrics. They only read.
//
// The severity of a finding has this meaning here:
//   ok        the loss is survived
//   note      these settings or this server cannot describe it, as with CockroachDB
//   warning   degraded: the loss would stop writes or lose data
//   problem   unknown: the check got no answer
#pragma once

#include <chrono>
#include <functional>
#include <stop_token>
#include <string_view>
#include <vector>

#include "adapters/common/findings.h"
#include "app/settings.h"

namespace armazem {

struct RedundancyCheck {
  std::string_view tier;
  std::string_view name;  // The `check` of all its findings.
  // Blocks, and gives at least one finding. After a stop request it ends within one timeout.
  std::function<Findings(const std::stop_token&)> run;
};

// The checks that apply to these settings, which must outlive them. `timeout` is that of each call to a server.
[[nodiscard]] std::vector<RedundancyCheck> redundancy_checks(const Settings& settings,
                                                             std::chrono::milliseconds timeout);

}  // namespace armazem
