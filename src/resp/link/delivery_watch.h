// Learns from a connection's socket whether the answers of blocking pops have arrived. resp/deliveries.h has the rules.
//
// Thread rule: the connection's loop.
#pragma once

#include <chrono>

#include "resp/link/link.h"
#include "resp/proxy_line.h"

namespace armazem::resp {

class DeliveryWatch {
 public:
  // Both must outlive it.
  DeliveryWatch(Link& link, const ProxyLine& proxy_line) noexcept : link_(link), proxy_line_(proxy_line) {}

  // Returns false if an answer has not arrived in time, so that the connection must end.
  [[nodiscard]] bool sweep(MonotonicTime now);
  // Call it after the last answer, if deliveries are open. It gives back those that have not arrived.
  Task<void> finish();

 private:
  // A proxy resets a connection whose answer it cannot pass on.
  [[nodiscard]] bool proxy_reports_failures() const noexcept { return proxy_line_.was_taken(); }

  Link& link_;
  const ProxyLine& proxy_line_;
};

}  // namespace armazem::resp
