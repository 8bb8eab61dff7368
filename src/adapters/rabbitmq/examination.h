// The checks of `armazem doctor` for the queue. They put no message into a queue and remove none.
#pragma once

#include <chrono>
#include <string>

#include "adapters/common/findings.h"
#include "adapters/rabbitmq/rabbitmq_queue.h"

namespace armazem {

// Logs in at every host of the URL. Blocks, for at most twice `timeout` per call. invalid_argument: the URL is wrong.
[[nodiscard]] Result<Findings> examine_rabbitmq(const RabbitmqOptions& options, std::chrono::milliseconds timeout);

struct BrokerLogin {
  std::string user;
  std::string password;
};

// That of the URL, decoded. invalid_argument: the URL is wrong.
[[nodiscard]] Result<BrokerLogin> rabbitmq_login(const RabbitmqOptions& options);

}  // namespace armazem
