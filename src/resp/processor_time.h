// Limits count processor time, so a process that is throttled or not scheduled does not exceed them.
#pragma once

#include <chrono>
#include <ctime>

namespace armazem::resp {

// Returns what this thread has used so far. It is a system call.
[[nodiscard]] inline std::chrono::nanoseconds processor_time() noexcept {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace armazem::resp
