// Finds a longest common subsequence of two strings.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

namespace armazem {

// These bytes follow each other in both strings.
struct CommonRun {
  std::size_t in_first = 0;
  std::size_t in_second = 0;
  std::size_t length = 0;

  bool operator==(const CommonRun&) const = default;
};

// Returns its runs, from the end of the strings to their beginning. It takes one step and one bit for each pair of bytes.
[[nodiscard]] std::vector<CommonRun> longest_common_subsequence(std::string_view first, std::string_view second);

}  // namespace armazem
