#include "resp/scripts/pattern.h"

#include <algorithm>
#include <cctype>

namespace armazem::resp {
namespace {

constexpr int pattern_depth_max = 200;  // of repetitions and captures, each of which takes room on the stack

// Whether `%name` stands for this character.
bool is_in_class(unsigned char name, unsigned char c) noexcept {
  const auto unless_capital = [name](int found) { return (found != 0) != (std::isupper(name) != 0); };
  switch (std::tolower(name)) {
    case 'a': return unless_capital(std::isalpha(c));
    case 'c': return unless_capital(std::iscntrl(c));
    case 'd': return unless_capital(std::isdigit(c));
    case 'l': return unless_capital(std::islower(c));
    case 'p': return unless_capital(std::ispunct(c));
    case 's': return unless_capital(std::isspace(c));
    case 'u': return unless_capital(std::isupper(c));
    case 'w': return unless_capital(std::isalnum(c));
    case 'x': return unless_capital(std::isxdigit(c));
    case 'z': return unless_capital(c == 0 ? 1 : 0);
    default: return name == c;
  }
}

// `set` has its brackets.
bool is_in_set(std::string_view set, unsigned char c) noexcept {
  const bool negated = set[1] == '^';
  const auto byte = [set](std::size_t at) { return static_cast<unsigned char>(set[at]); };
  const std::size_t end = set.size() - 1;
  bool found = false;
  for (std::size_t at = negated ? 2 : 1; at < end && !found; ++at) {
    if (set[at] == '%') {
      found = is_in_class(byte(++at), c);
    } else if (at + 2 < end && set[at + 1] == '-') {
      found = byte(at) <= c && c <= byte(at + 2);
      at += 2;
    } else {
      found = byte(at) == c;
    }
  }
  return found != negated;
}

bool begins_with_reference(std::string_view pattern) noexcept {
  return pattern.size() > 1 && pattern[0] == '%' && pattern[1] >= '0' && pattern[1] <= '9';
}

}  // namespace

PatternMatcher::PatternMatcher(lua_State* lua, std::string_view text, std::string_view pattern)
    : lua_(lua), meter_(lua), text_(text), pattern_(pattern.substr(0, pattern.find('\0'))) {
  meter_.count_bytes(pattern_.size());
}

bool PatternMatcher::take_anchor() noexcept {
  const bool anchored = pattern_.starts_with('^');
  if (anchored) pattern_.remove_prefix(1);
  return anchored;
}

PatternMatcher::End PatternMatcher::match_at(std::size_t begin) {
  captures_.clear();
  const End end = match(pattern_, begin);
  if (end) whole_ = text_.substr(begin, *end - begin);
  return end;
}

void PatternMatcher::push_capture(std::size_t index) const {
  if (index == 0 && captures_.empty()) return push_text(lua_, whole_);
  if (index >= captures_.size()) raise_error(lua_, "invalid capture index");
  const Capture& capture = captures_[index];
  if (capture.state == Capture::State::open) raise_error(lua_, "unfinished capture");
  if (capture.state == Capture::State::closed) return push_text(lua_, text_.substr(capture.begin, capture.size));
  lua_pushinteger(lua_, static_cast<lua_Integer>(capture.begin) + 1);
}

int PatternMatcher::push_captures() const {
  const std::size_t count = std::max<std::size_t>(captures_.size(), 1);
  luaL_checkstack(lua_, static_cast<int>(count), "too many captures");
  for (std::size_t i = 0; i < count; ++i) push_capture(i);
  return static_cast<int>(count);
}

PatternMatcher::End PatternMatcher::match(std::string_view pattern, std::size_t at) {
  if (++depth_ > pattern_depth_max) raise_unlike_redis(lua_, "pattern too complex");
  meter_.count(1);
  const End end = match_items(pattern, at);
  --depth_;
  return end;
}

PatternMatcher::End PatternMatcher::match_items(std::string_view pattern, std::size_t at) {
  End here = at;
  while (here && !pattern.empty()) {
    at = *here;
    if (pattern.front() == '(') return open_capture(pattern.substr(1), at);
    if (pattern.front() == ')') return close_capture(pattern.substr(1), at);
    if (pattern == "$") return at == text_.size() ? here : std::nullopt;
    if (pattern.starts_with("%b")) {
      here = take_balanced(pattern, at);
    } else if (pattern.starts_with("%f")) {
      here = take_frontier(pattern, at);
    } else if (begins_with_reference(pattern)) {
      here = take_reference(pattern, at);
    } else {
      const std::string_view item = take_item(pattern);
      if (pattern.starts_with('*')) return repeat_longest(item, 0, pattern.substr(1), at);
      if (pattern.starts_with('+')) return repeat_longest(item, 1, pattern.substr(1), at);
      if (pattern.starts_with('-')) return repeat_shortest(item, pattern.substr(1), at);
      const bool accepted = accepts(item, at);
      if (pattern.starts_with('?')) {
        pattern.remove_prefix(1);
        if (const End end = accepted ? match(pattern, at + 1) : std::nullopt) return end;
      } else {
        here = accepted ? End(at + 1) : std::nullopt;
      }
    }
  }
  return here;
}

PatternMatcher::End PatternMatcher::open_capture(std::string_view pattern, std::size_t at) {
  if (captures_.size() == captures_max) raise_error(lua_, "too many captures");
  const bool is_position = pattern.starts_with(')');
  captures_.push_back({is_position ? Capture::State::position : Capture::State::open, at});
  const End end = match(pattern.substr(is_position ? 1 : 0), at);
  if (!end) captures_.pop_back();
  return end;
}

PatternMatcher::End PatternMatcher::close_capture(std::string_view pattern, std::size_t at) {
  const auto is_open = [](const Capture& one) { return one.state == Capture::State::open; };
  const auto innermost = std::ranges::find_if(captures_.rbegin(), captures_.rend(), is_open);
  if (innermost == captures_.rend()) raise_error(lua_, "invalid pattern capture");
  Capture& capture = *innermost;
  capture = {Capture::State::closed, capture.begin, at - capture.begin};
  const End end = match(pattern, at);
  if (!end) capture.state = Capture::State::open;
  return end;
}

PatternMatcher::End PatternMatcher::repeat_longest(std::string_view item, std::size_t times_min,
                                                   std::string_view pattern, std::size_t at) {
  std::size_t times = 0;
  while (accepts(item, at + times)) ++times;
  for (std::size_t above = times + 1; above > times_min; --above) {
    if (const End end = match(pattern, at + above - 1)) return end;
  }
  return std::nullopt;
}

PatternMatcher::End PatternMatcher::repeat_shortest(std::string_view item, std::string_view pattern, std::size_t at) {
  End end = match(pattern, at);
  while (!end && accepts(item, at)) end = match(pattern, ++at);
  return end;
}

PatternMatcher::End PatternMatcher::take_balanced(std::string_view& pattern, std::size_t at) {
  if (pattern.size() < 4) raise_error(lua_, "unbalanced pattern");
  const char opening = pattern[2];
  const char closing = pattern[3];
  pattern.remove_prefix(4);
  if (!text_.substr(at).starts_with(opening)) return std::nullopt;
  for (std::size_t open = 1; ++at < text_.size();) {
    meter_.count(1);
    if (text_[at] == closing) {
      if (--open == 0) return at + 1;
    } else if (text_[at] == opening) {
      ++open;
    }
  }
  return std::nullopt;
}

PatternMatcher::End PatternMatcher::take_frontier(std::string_view& pattern, std::size_t at) {
  pattern.remove_prefix(2);
  if (!pattern.starts_with('[')) raise_error(lua_, "missing '[' after '%f' in pattern");
  const std::string_view set = take_item(pattern);
  const auto before = static_cast<unsigned char>(at > 0 ? text_[at - 1] : '\0');
  const auto after = static_cast<unsigned char>(at < text_.size() ? text_[at] : '\0');
  return !is_in_set(set, before) && is_in_set(set, after) ? End(at) : std::nullopt;
}

PatternMatcher::End PatternMatcher::take_reference(std::string_view& pattern, std::size_t at) {
  const auto number = static_cast<std::size_t>(pattern[1] - '0');
  pattern.remove_prefix(2);
  if (number == 0 || number > captures_.size() || captures_[number - 1].state == Capture::State::open) {
    raise_error(lua_, "invalid capture index");
  }
  const Capture& capture = captures_[number - 1];
  meter_.count_bytes(capture.size);
  const bool repeats = capture.state == Capture::State::closed &&
                       text_.substr(at).starts_with(text_.substr(capture.begin, capture.size));
  return repeats ? End(at + capture.size) : std::nullopt;
}

std::string_view PatternMatcher::take_item(std::string_view& pattern) {
  std::size_t size = 1;
  if (pattern.front() == '%') {
    if (++size > pattern.size()) raise_error(lua_, "malformed pattern (ends with '%')");
  } else if (pattern.front() == '[') {
    const std::size_t first = pattern.starts_with("[^") ? 2 : 1;  // it may be a bracket
    for (size = first; size < pattern.size() && (size == first || pattern[size] != ']');) {
      size += pattern[size] == '%' ? 2U : 1U;
    }
    if (++size > pattern.size()) raise_error(lua_, "malformed pattern (missing ']')");
    meter_.count(size);
  }
  const std::string_view item = pattern.substr(0, size);
  pattern.remove_prefix(size);
  return item;
}

bool PatternMatcher::accepts(std::string_view item, std::size_t at) {
  meter_.count(1 + item.size() / 4);
  if (at >= text_.size()) return false;
  const auto c = static_cast<unsigned char>(text_[at]);
  if (item.front() == '[') return is_in_set(item, c);
  if (item.front() == '%') return is_in_class(static_cast<unsigned char>(item[1]), c);
  return item.front() == '.' || item.front() == text_[at];
}

}  // namespace armazem::resp
