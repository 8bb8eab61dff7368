#include "resp/protocol/words.h"

#include <array>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <cstdlib>

namespace armazem::resp {
namespace {

constexpr std::size_t decimal_bytes_max = 5'120;  // the largest long double has 4,933 digits

}  // namespace

std::string in_lower_case(std::string_view text) {
  std::string lower(text);
  std::ranges::transform(lower, lower.begin(), lower_letter);
  return lower;
}

std::optional<long double> parse_decimal(std::string_view text) {
  if (text.empty() || text.size() >= decimal_bytes_max || text.front() <= ' ') return std::nullopt;
  const std::string terminated(text);
  char* end = nullptr;
  errno = 0;
  const long double number = std::strtold(terminated.c_str(), &end);
  const bool out_of_range = errno == ERANGE && (std::isinf(number) || std::fpclassify(number) == FP_ZERO);
  if (end != &terminated[terminated.size()] || out_of_range || std::isnan(number)) return std::nullopt;
  return number;
}

std::string decimal_text(long double number) {
  std::array<char, decimal_bytes_max> digits{};
  const int size = std::snprintf(digits.data(), digits.size(), "%.17Lf", number);
  std::string text(digits.data(), static_cast<std::size_t>(size));
  text.erase(text.find_last_not_of('0') + 1);
  if (text.ends_with('.')) text.pop_back();
  return text == "-0" ? "0" : text;
}

std::string double_text(double number) {
  if (std::isnan(number)) return "nan";
  const double size = std::fabs(number);
  if (size >= 1 && size < 0x1p53 && std::trunc(number) == number)
    return std::to_string(static_cast<std::int64_t>(number));
  const bool needs_exponent = size > 0x1p62 || (size > 0 && size < 1e-6);
  std::array<char, 32> digits{};
  const auto format = needs_exponent ? std::chars_format::scientific : std::chars_format::fixed;
  std::string text(digits.begin(), std::to_chars(digits.begin(), digits.end(), number, format).ptr);
  if (const std::size_t at = text.find("e-0"); at != std::string::npos) text.erase(at + 2, 1);
  return text;
}

std::string_view without_line_ends(std::string_view text) noexcept {
  return text.substr(0, text.find_last_not_of("\r\n") + 1);
}

}  // namespace armazem::resp
