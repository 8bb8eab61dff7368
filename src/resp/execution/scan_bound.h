// Bounds the pages of SCAN and its relatives inside a transaction. A page covers what COUNT says. It shrinks only after the
// transaction has been refused for its size, to the next power of ten.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace armazem::resp {

class ScanBound {
 public:
  [[nodiscard]] std::size_t allowed(std::size_t count) const noexcept { return std::min(count, count_max_); }

  void begin_pass() noexcept { largest_ = total_ = 0; }
  void note_page(std::size_t count) noexcept {
    largest_ = std::max(largest_, allowed(count));
    total_ += allowed(count);
  }

  // Returns false if shorter pages would not help. That is so for a script that has gathered many of them.
  [[nodiscard]] bool shrink() noexcept {
    if (largest_ <= 1 || total_ > factor * largest_) return false;
    for (count_max_ = 1; count_max_ * factor < largest_;) count_max_ *= factor;
    return true;
  }

 private:
  static constexpr std::size_t factor = 10;

  std::size_t count_max_ = SIZE_MAX;
  std::size_t largest_ = 0;
  std::size_t total_ = 0;
};

}  // namespace armazem::resp
