// Tells when a large request or answer has advanced enough to get its timeout again. So a slow client can finish, but one
// that only trickles bytes cannot hold memory for long.
#pragma once

#include <cstddef>
#include <limits>

namespace armazem {

class Pace {
 public:
  static constexpr std::size_t default_step = std::size_t{1} << 20;
  // With this step, the timeout is for the whole transfer.
  static constexpr std::size_t no_step = std::numeric_limits<std::size_t>::max();

  explicit Pace(std::size_t step_bytes) noexcept : step_bytes_(step_bytes) {}

  // Returns true if these bytes complete a step.
  [[nodiscard]] bool advances_by(std::size_t bytes) noexcept {
    moved_bytes_ += bytes;
    if (moved_bytes_ < step_bytes_) return false;
    moved_bytes_ = 0;
    return true;
  }

 private:
  const std::size_t step_bytes_;
  std::size_t moved_bytes_ = 0;
};

}  // namespace armazem
