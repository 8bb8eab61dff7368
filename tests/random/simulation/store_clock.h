// The clock of the simulated store. It is wrong, it drifts, and it may step once, as in a failover.
#pragma once

#include <cstdint>

#include "simulation/world.h"

namespace armazem::sim {

struct StoreClock {
  std::int64_t ahead_ms = 0;
  std::int64_t drift_per_million = 0;
  std::int64_t step_ms = 0;
  Microseconds step_at = 0;

  [[nodiscard]] bool has_stepped(Microseconds now) const noexcept { return step_ms != 0 && now >= step_at; }

  // It returns Unix microseconds.
  [[nodiscard]] std::uint64_t shows_us(Microseconds now) const noexcept {
    const std::int64_t drift_us = static_cast<std::int64_t>(now) * drift_per_million / 1'000'000;
    const std::int64_t error_us = (ahead_ms + (has_stepped(now) ? step_ms : 0)) * 1000 + drift_us;
    return wall_begin_ms * 1000 + now + static_cast<std::uint64_t>(error_us);
  }
};

}  // namespace armazem::sim
