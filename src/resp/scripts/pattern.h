// The patterns of Lua 5.1. Lua's own matcher can run for hours within one instruction; this one counts its steps.
//
// Thread rule: within one call of a Lua function. Every method may raise a Lua error.
#pragma once

#include <boost/container/static_vector.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "resp/scripts/step_meter.h"

namespace armazem::resp {

class PatternMatcher {
 public:
  using End = std::optional<std::size_t>;  // of a match in the text

  // Both must outlive it. As in Lua 5.1, a pattern ends at its first NUL.
  PatternMatcher(lua_State* lua, std::string_view text, std::string_view pattern);

  // Whether the pattern began with `^`.
  [[nodiscard]] bool take_anchor() noexcept;
  [[nodiscard]] End match_at(std::size_t begin);

  // Of the last match. Without captures, capture 0 is the whole match.
  void push_capture(std::size_t index) const;
  // Returns how many it has pushed.
  [[nodiscard]] int push_captures() const;
  [[nodiscard]] bool has_captures() const noexcept { return !captures_.empty(); }

 private:
  static constexpr std::size_t captures_max = 32;
  struct Capture {
    enum class State : std::uint8_t { open, closed, position };
    State state = State::open;
    std::size_t begin = 0;
    std::size_t size = 0;
  };

  // `pattern` is what is left of it, and `at` the place in the text.
  End match(std::string_view pattern, std::size_t at);
  End match_items(std::string_view pattern, std::size_t at);
  End open_capture(std::string_view pattern, std::size_t at);
  End close_capture(std::string_view pattern, std::size_t at);
  End repeat_longest(std::string_view item, std::size_t times_min, std::string_view pattern, std::size_t at);
  End repeat_shortest(std::string_view item, std::string_view pattern, std::size_t at);
  // These match only what they take from the pattern.
  End take_balanced(std::string_view& pattern, std::size_t at);
  End take_frontier(std::string_view& pattern, std::size_t at);
  End take_reference(std::string_view& pattern, std::size_t at);
  // What stands for one character.
  std::string_view take_item(std::string_view& pattern);
  bool accepts(std::string_view item, std::size_t at);

  lua_State* const lua_;
  StepMeter meter_;
  const std::string_view text_;
  std::string_view pattern_;
  std::string_view whole_;
  boost::container::static_vector<Capture, captures_max> captures_;
  int depth_ = 0;
};

}  // namespace armazem::resp
