#include "algorithms/common_subsequence.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace armazem {
namespace {

// Says for each pair of beginnings whether it is better to drop the last byte of the first than that of the second.
std::vector<bool> choices_for(std::string_view first, std::string_view second) {
  std::vector<bool> drops_first(first.size() * second.size());
  std::vector<std::uint32_t> lengths(second.size());  // They are those of the row above, and become those of this row.
  for (std::size_t i = 0; i < first.size(); ++i) {
    std::uint32_t left = 0;
    std::uint32_t diagonal = 0;
    for (std::size_t j = 0; j < second.size(); ++j) {
      const std::uint32_t above = lengths[j];
      drops_first[i * second.size() + j] = above > left;
      left = first[i] == second[j] ? diagonal + 1 : std::max(above, left);
      diagonal = std::exchange(lengths[j], left);
    }
  }
  return drops_first;
}

}  // namespace

std::vector<CommonRun> longest_common_subsequence(std::string_view first, std::string_view second) {
  std::vector<CommonRun> runs;
  if (first.empty() || second.empty()) return runs;
  const std::vector<bool> drops_first = choices_for(first, second);
  for (std::size_t i = first.size(), j = second.size(); i > 0 && j > 0;) {
    std::size_t length = 0;
    for (; i > 0 && j > 0 && first[i - 1] == second[j - 1]; --i, --j) ++length;
    if (length > 0) {
      runs.push_back({i, j, length});
    } else if (drops_first[(i - 1) * second.size() + j - 1]) {
      --i;
    } else {
      --j;
    }
  }
  return runs;
}

}  // namespace armazem
