// What the shortcuts for GET and SET share. They take requests straight from the input, and only in their usual spelling.
// Everything else, and every error, is left to the parser and the planner.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "resp/introspection/introspection.h"
#include "resp/session/session.h"

namespace armazem::resp {

// A try that fails has worked in vain, so this many pipelines then go straight to the planner.
inline constexpr int rest_after_vain_shortcut = 32;

// The first request of a connection decides whether a proxy's line is still taken.
[[nodiscard]] inline bool may_take_shortcuts(const Session& session) noexcept {
  return session.services.is_alone && session.activity.command != nullptr && session.identity.is_authenticated() &&
         !session.multi.is_open() && session.only_gets_answers() && !session.services.introspection->monitors.any();
}

// Reads from the front of the input. After the first part that it cannot take, it takes nothing more.
class PlainReader {
 public:
  enum class State : std::uint8_t { good, cut_off, other };

  explicit PlainReader(std::string_view input) noexcept : rest_(input) {}

  [[nodiscard]] State state() const noexcept { return state_; }
  [[nodiscard]] std::string_view rest() const noexcept { return rest_; }

  // Takes one of two texts of the same size.
  void take_either(std::string_view upper, std::string_view lower) noexcept {
    if (state_ != State::good) return;
    if (rest_.starts_with(upper) || rest_.starts_with(lower)) return rest_.remove_prefix(upper.size());
    state_ = upper.starts_with(rest_) || lower.starts_with(rest_) ? State::cut_off : State::other;
  }

  // Takes a bulk string of 1 to 9,999 bytes.
  std::string_view take_bulk() noexcept {
    constexpr std::size_t digits_max = 4;
    if (state_ != State::good) return {};
    std::size_t at = 1;
    std::size_t length = 0;
    for (; at < std::min(rest_.size(), 1 + digits_max) && rest_[at] >= '0' && rest_[at] <= '9'; ++at) {
      length = 10 * length + static_cast<std::size_t>(rest_[at] - '0');
    }
    const std::size_t end = at + 2 + length;
    if (end + 2 > rest_.size()) return stop(State::cut_off);
    if (rest_[0] != '$' || length == 0 || rest_[1] == '0' || !ends_line(at) || !ends_line(end))
      return stop(State::other);
    const std::string_view text = rest_.substr(at + 2, length);
    rest_.remove_prefix(end + 2);
    return text;
  }

 private:
  [[nodiscard]] bool ends_line(std::size_t at) const noexcept { return rest_[at] == '\r' && rest_[at + 1] == '\n'; }
  std::string_view stop(State why) noexcept {
    state_ = why;
    return {};
  }

  std::string_view rest_;
  State state_ = State::good;
};

}  // namespace armazem::resp
