// How often the clients of a history met on a key. A judge can only find what the clients gave a chance to happen.
#pragma once

#include <cstddef>
#include <string>

#include "checker/history.h"

namespace armazem::checker {

struct Meetings {
  std::size_t strong_reads = 0;
  std::size_t reads_after_write = 0;  // of these: began at most 1 ms after a write of the same key was answered
  std::size_t conditional_writes = 0;
  std::size_t races = 0;  // of these: another client's write of the same key was under way at the same time

  Meetings& operator+=(const Meetings& other);
  [[nodiscard]] std::string text() const;
};

[[nodiscard]] Meetings count_meetings(const History& history);

}  // namespace armazem::checker
