// Lets a server that stops end its blocking pops before its other commands. A worker often stores a note of its job on
// another connection just after the pop, and forgets the job if that fails.
//
// Thread rule: any thread.
#pragma once

#include <atomic>

#include "core/time.h"

namespace armazem::resp {

class PopGate {
 public:
  // Returns false if no further pop may begin. It looks twice, so that a stop sees every pop that it has not prevented.
  [[nodiscard]] bool begin_pop(MonotonicTime now) noexcept {
    if (is_open_) last_pop_ = now;
    return is_open_;
  }
  // Call it when the pop has taken something.
  void end_pop(MonotonicTime now) noexcept { last_pop_ = now; }

  void close() noexcept { is_open_ = false; }
  [[nodiscard]] MonotonicTime last_pop() const noexcept { return last_pop_; }

 private:
  std::atomic<bool> is_open_{true};
  std::atomic<MonotonicTime> last_pop_{MonotonicTime::min()};
};

}  // namespace armazem::resp
