#include "core/units.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <span>
#include <string>

namespace armazem {
namespace {

struct Unit {
  std::string_view name;
  std::uint64_t factor;
};

// nullopt: no number, no such unit, or more than `most`.
std::optional<std::uint64_t> parse_with_unit(std::string_view text, std::span<const Unit> units, std::uint64_t most) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc{}) return std::nullopt;
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  for (const Unit& unit : units) {
    if (unit.name == text && number <= most / unit.factor) return number * unit.factor;
  }
  return std::nullopt;
}

std::unexpected<Error> not_a(std::string_view text, const std::string& wanted) {
  return fail(ErrorCode::invalid_argument, "'" + std::string(text) + "' is not a " + wanted);
}

}  // namespace

Result<std::chrono::milliseconds> parse_duration(std::string_view text) {
  constexpr Unit units[] = {{"ms", 1},        {"s", 1'000},      {"m", 60'000},
                            {"h", 3'600'000}, {"d", 86'400'000}, {"w", 604'800'000}};
  constexpr std::uint64_t longest_ms = std::uint64_t{36'500} * 24 * 3'600'000;
  if (text == "0") return std::chrono::milliseconds(0);
  // In "1h30m", each unit is smaller than the one before.
  std::span<const Unit> allowed = units;
  std::uint64_t sum = 0;
  std::string_view rest = text;
  do {
    const std::size_t unit = std::min(rest.find_first_not_of("0123456789"), rest.size());
    const std::string_view part = rest.substr(0, rest.find_first_of("0123456789", unit));
    const auto ms = parse_with_unit(part, allowed, longest_ms - sum);
    if (!ms) return not_a(text, "time; write for example 500ms, 10s, 2m, 1h30m, 30d or 2w");
    sum += *ms;
    allowed = {allowed.begin(), std::ranges::find(allowed, part.substr(unit), &Unit::name)};
    rest.remove_prefix(part.size());
  } while (!rest.empty());
  return std::chrono::milliseconds(sum);
}

Result<std::uint64_t> parse_size(std::string_view text) {
  constexpr std::uint64_t KiB = 1024;
  constexpr Unit units[] = {
      {"", 1},      {"B", 1},        {"KiB", KiB},      {"MiB", KiB * KiB}, {"GiB", KiB * KiB * KiB},
      {"KB", 1000}, {"MB", 1000000}, {"GB", 1000000000}};
  const auto bytes = parse_with_unit(text, units, std::uint64_t{1} << 62);
  if (!bytes) return not_a(text, "size; write for example 4096, 64KiB, 256MiB or 3GiB");
  return *bytes;
}

Result<std::uint64_t> parse_number(std::string_view text, std::uint64_t least, std::uint64_t most) {
  constexpr Unit none[] = {{"", 1}};
  const auto number = parse_with_unit(text, none, most);
  if (!number || *number < least) {
    return not_a(text, "whole number from " + std::to_string(least) + " to " + std::to_string(most));
  }
  return *number;
}

}  // namespace armazem
