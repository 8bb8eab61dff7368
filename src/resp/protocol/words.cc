#include "resp/protocol/words.h"

#include <array>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <limits>
#include <utility>

namespace armazem::resp {
namespace {

constexpr std::size_t decimal_bytes_max = 5'120;  // the largest long double has 4,933 digits

// `pattern` begins after the '['. Takes the class from it; one that is not closed ends with the pattern.
bool take_class(std::string_view& pattern, unsigned char wanted) noexcept {
  const bool negated = pattern.starts_with('^');
  if (negated) pattern.remove_prefix(1);
  bool found = false;
  while (!pattern.empty() && pattern.front() != ']') {
    const bool escaped = pattern.front() == '\\' && pattern.size() > 1;
    const bool is_range = !escaped && pattern.size() > 2 && pattern[1] == '-';
    const auto first = static_cast<unsigned char>(pattern[escaped ? 1 : 0]);
    const auto last = is_range ? static_cast<unsigned char>(pattern[2]) : first;
    found = found || (wanted >= std::min(first, last) && wanted <= std::max(first, last));
    pattern.remove_prefix(escaped ? 2 : is_range ? 3 : 1);
  }
  if (!pattern.empty()) pattern.remove_prefix(1);
  return found != negated;
}

// Takes what stands for one character from the pattern.
bool take_one(std::string_view& pattern, char wanted) noexcept {
  char first = pattern.front();
  pattern.remove_prefix(1);
  if (first == '?') return true;
  if (first == '[') return take_class(pattern, static_cast<unsigned char>(wanted));
  if (first == '\\' && !pattern.empty()) {
    first = pattern.front();
    pattern.remove_prefix(1);
  }
  return first == wanted;
}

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

bool matches_pattern(std::string_view pattern, std::string_view text) noexcept {
  std::size_t steps_left = std::numeric_limits<std::size_t>::max();
  return matches_pattern(pattern, text, steps_left);
}

// Only the last star is ever tried again: what an earlier one could take, the last one can take as well.
bool matches_pattern(std::string_view pattern, std::string_view text, std::size_t& steps_left) noexcept {
  std::optional<std::pair<std::string_view, std::string_view>> after_star;
  while (!text.empty()) {
    const std::size_t class_bytes = pattern.starts_with('[') ? pattern.size() : 0;  // at most
    steps_left -= std::min(steps_left, 1 + class_bytes / 4);
    if (steps_left == 0) return false;
    if (pattern.starts_with('*')) {
      pattern.remove_prefix(1);
      if (pattern.empty()) return true;
      after_star = {pattern, text};
    } else if (!pattern.empty() && take_one(pattern, text.front())) {
      text.remove_prefix(1);
    } else if (after_star) {
      after_star->second.remove_prefix(1);
      pattern = after_star->first;
      text = after_star->second;
    } else {
      return false;
    }
  }
  return pattern.find_first_not_of('*') == std::string_view::npos;
}

std::string literal_beginning(std::string_view pattern) {
  std::string literal;
  for (; !pattern.empty() && std::string_view("*?[").find(pattern.front()) == std::string_view::npos;
       pattern.remove_prefix(1)) {
    if (pattern.front() == '\\' && pattern.size() > 1) pattern.remove_prefix(1);
    literal.push_back(pattern.front());
  }
  return literal;
}

}  // namespace armazem::resp
