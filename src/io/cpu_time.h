#pragma once

#include <chrono>
#include <ctime>

namespace armazem::io {

// Returns the CPU time that the calling thread has used. It costs a system call.
[[nodiscard]] inline std::chrono::nanoseconds thread_cpu_time() noexcept {
  timespec used{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return std::chrono::seconds(used.tv_sec) + std::chrono::nanoseconds(used.tv_nsec);
}

}  // namespace armazem::io
