// Lets a transaction take memory from a budget while it runs, for code that knows nothing of budgets.
#pragma once

#include <cstddef>

namespace armazem {

class MemoryMeter {
 public:
  // The transaction's keys and pages need this much memory, of which only its commit allocates `commit_bytes`. Returns
  // false if it cannot have it. It never waits.
  [[nodiscard]] virtual bool hold_data(std::size_t bytes, std::size_t commit_bytes) noexcept = 0;

 protected:
  ~MemoryMeter() = default;
};

}  // namespace armazem
