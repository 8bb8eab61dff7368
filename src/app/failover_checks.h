// The checks of app/redundancy.h that ask over HTTP: Patroni, etcd, and the management API of RabbitMQ.
//
// Thread rule: any thread that is none of the loops. They block.
#pragma once

#include <chrono>
#include <span>
#include <stop_token>
#include <string>

#include "adapters/common/findings.h"

namespace armazem {

// All nodes of one service. They are asked one after the other.
struct ServiceNodes {
  std::span<const std::string> urls;  // Each is "URL" or "name=URL".
  std::chrono::milliseconds timeout;  // Of each request.
  std::stop_token stop;
};

[[nodiscard]] Findings examine_patroni(const ServiceNodes& nodes);
[[nodiscard]] Findings examine_etcd(const ServiceNodes& nodes);
// The user needs the tag `management`, and no permission in any virtual host.
[[nodiscard]] Findings examine_quorum_queues(const ServiceNodes& nodes, const std::string& user,
                                             const std::string& password);

}  // namespace armazem
