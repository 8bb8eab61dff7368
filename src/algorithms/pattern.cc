#include "algorithms/pattern.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

namespace armazem {
namespace {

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

// The part before the first star can exclude a text, and a star at the end can take whatever follows the beginning.
Match match_by_beginning(std::string_view pattern, std::string_view beginning) noexcept {
  std::string_view rest = pattern;
  for (const char next : beginning) {
    if (rest.starts_with('*')) break;
    if (rest.empty() || !take_one(rest, next)) return Match::no;
  }
  if (rest.empty()) return Match::no;
  bool ends_with_star = false;
  while (!rest.empty()) {
    ends_with_star = rest.starts_with('*');
    take_one(rest, '\0');
  }
  return ends_with_star && matches_pattern(pattern, beginning) ? Match::yes : Match::unknown;
}

std::string literal_beginning(std::string_view pattern) {
  std::string literal;
  for (; !pattern.empty() && !std::string_view("*?[").contains(pattern.front()); pattern.remove_prefix(1)) {
    if (pattern.front() == '\\' && pattern.size() > 1) pattern.remove_prefix(1);
    literal.push_back(pattern.front());
  }
  return literal;
}

}  // namespace armazem
