#include "drop_in/save_points.h"

#include <algorithm>
#include <vector>

#include "core/counter_text.h"
#include "core/text.h"

namespace armazem::drop_in {
namespace {

std::vector<std::int64_t> numbers_of_points(std::string_view points) {
  std::vector<std::int64_t> numbers;
  for (const std::string_view word : split(points, ' ')) {
    if (const std::optional<std::int64_t> number = parse_counter(word)) numbers.push_back(*number);
  }
  return numbers;
}

}  // namespace

std::optional<std::uint64_t> changes_for_save(std::string_view points, std::chrono::seconds since_saved) {
  const std::vector<std::int64_t> numbers = numbers_of_points(points);
  std::optional<std::uint64_t> fewest;
  for (std::size_t at = 0; at + 1 < numbers.size(); at += 2) {
    const auto changes = static_cast<std::uint64_t>(std::max<std::int64_t>(numbers[at + 1], 1));
    if (numbers[at] <= since_saved.count()) fewest = std::min(fewest.value_or(changes), changes);
  }
  return fewest;
}

std::chrono::nanoseconds rest_after_save(std::chrono::nanoseconds duration, bool has_failed) noexcept {
  constexpr std::chrono::nanoseconds rest_after_failure = std::chrono::seconds(5);
  return std::max(9 * duration, has_failed ? rest_after_failure : std::chrono::nanoseconds(0));
}

bool saves_at_stop(std::string_view points, std::string_view words, bool writes_log) {
  const std::vector<std::string_view> chosen = split(words, ' ');
  if (writes_log || std::ranges::contains(chosen, "save")) return true;
  return !std::ranges::contains(chosen, "nosave") && !numbers_of_points(points).empty();
}

}  // namespace armazem::drop_in
