// Whether this process is ready to serve, and how its parts are.
//
// Thread rule: any thread; `check` on a loop.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "async/task.h"
#include "core/time.h"
#include "ports/health.h"

namespace armazem {

// A part that the server depends on, for /health/ready.
struct HealthCheck {
  enum class Need : std::uint8_t {
    required,  // without it the server is not ready
    alternative,  // at least one of these must be healthy
    wanted,  // shown, but the server works without it
  };
  std::string name;
  Need need = Need::required;
  std::function<Task<TierHealth>(Deadline)> ask;
};

struct CheckResult {
  const HealthCheck& check;
  TierHealth state;
};

[[nodiscard]] bool is_ready(const std::vector<CheckResult>& results);

class Health {
 public:
  explicit Health(std::vector<HealthCheck> checks) : checks_(std::move(checks)) {}

  // Asks all parts at the same time.
  Task<std::vector<CheckResult>> check() const;

  // From now on not ready, so that load balancers use other servers.
  void set_stopping() noexcept { stopping_.store(true, std::memory_order_relaxed); }
  [[nodiscard]] bool stopping() const noexcept { return stopping_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::chrono::seconds uptime() const {
    return std::chrono::duration_cast<std::chrono::seconds>(MonotonicClock::now() - started_);
  }

 private:
  const std::vector<HealthCheck> checks_;
  const MonotonicTime started_ = MonotonicClock::now();
  std::atomic<bool> stopping_{false};
};

}  // namespace armazem
