// Tells when a large request or answer has advanced enough to get its timeout again. So a slow client can finish, but one
// that only trickles bytes cannot hold memory for long.
#pragma once

#include <cstddef>

namespace armazem {

class Pace {
 public:
  static constexpr std::size_t step_bytes = std::size_t{1} << 20;

  // Returns true if these bytes complete a step.
  [[nodiscard]] bool advances_by(std::size_t bytes) noexcept {
    moved_bytes_ += bytes;
    if (moved_bytes_ < step_bytes) return false;
    moved_bytes_ = 0;
    return true;
  }

 private:
  std::size_t moved_bytes_ = 0;
};

}  // namespace armazem
