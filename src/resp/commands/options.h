// Reads the options of a command from left to right. Redis reports the first mistake that it meets, so a command checks
// each value as soon as it has taken it:
//
//   for (Options options(call.arguments, 3); options.has_more();) {
//     if (options.take_flag("replace", replaces)) continue;
//     const std::optional<std::string_view> database = options.take_value("db");
//     if (!database) return call.reply.error(syntax_error);
//     ...
//   }
//
// Keywords are given in lower case and match in any case. A method that finds no match takes nothing.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "resp/protocol/request_parser.h"
#include "resp/protocol/words.h"

namespace armazem::resp {

class Options {
 public:
  // The options begin at `arguments[first]`, which need not exist.
  Options(Arguments arguments, std::size_t first) noexcept : arguments_(arguments), position_(first) {}

  [[nodiscard]] bool has_more() const noexcept { return position_ < arguments_.size(); }
  // Returns the index of the first argument that has not been taken.
  [[nodiscard]] std::size_t position() const noexcept { return position_; }

  // Takes the keyword and the `count` arguments after it, and returns these. If some are missing, it does not match.
  [[nodiscard]] std::optional<Arguments> take_values(std::string_view keyword, std::size_t count) noexcept {
    if (position_ + count >= arguments_.size() || !is_word(arguments_[position_], keyword)) return std::nullopt;
    position_ += 1 + count;
    return arguments_.subspan(position_ - count, count);
  }
  [[nodiscard]] std::optional<std::string_view> take_value(std::string_view keyword) noexcept {
    const std::optional<Arguments> values = take_values(keyword, 1);
    return values ? std::optional(values->front()) : std::nullopt;
  }
  [[nodiscard]] bool take(std::string_view keyword) noexcept { return take_values(keyword, 0).has_value(); }
  // As `take`, but a match also sets `flag`.
  [[nodiscard]] bool take_flag(std::string_view keyword, bool& flag) noexcept {
    if (!take(keyword)) return false;
    flag = true;
    return true;
  }
  // Takes the next argument, whatever it is. There must be one.
  std::string_view take_any() noexcept { return arguments_[position_++]; }

 private:
  Arguments arguments_;
  std::size_t position_;
};

// Whether nothing follows `arguments[first - 1]` but SYNC or ASYNC, as the commands that flush allow.
[[nodiscard]] inline bool has_only_flush_mode(Arguments arguments, std::size_t first) noexcept {
  Options options(arguments, first);
  return !options.has_more() || ((options.take("sync") || options.take("async")) && !options.has_more());
}

}  // namespace armazem::resp
