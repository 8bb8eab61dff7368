// Reads the strings of RedisAnswerParser::Form::outline from the front.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/counter_text.h"
#include "core/stream_members.h"

namespace armazem::cli {

[[nodiscard]] inline std::optional<std::uint64_t> number_in_outline(std::string_view text) noexcept {
  const std::int64_t number = parse_counter(text).value_or(-1);
  return number >= 0 ? std::optional<std::uint64_t>(number) : std::nullopt;
}

// After the end of its strings, it finds empty ones.
class Outline {
 public:
  using Map = std::map<std::string_view, std::string_view>;

  explicit Outline(std::span<const std::string> strings) noexcept : rest_(strings) {}

  std::string_view text() noexcept {
    if (rest_.empty()) return {};
    const std::string_view first = rest_.front();
    rest_ = rest_.subspan(1);
    return first;
  }
  std::uint64_t number() noexcept { return number_in_outline(text()).value_or(0); }
  std::uint64_t length() noexcept {
    const std::uint64_t elements = number();
    return std::min<std::uint64_t>(elements, rest_.size());
  }
  StreamId id() noexcept { return StreamId::of_text(text()).value_or(StreamId()); }

  // It ends at the first entry of XINFO STREAM, which is the only value that is nested.
  Map map() {
    Map values;
    for (std::uint64_t pairs = length() / 2; pairs > 0; --pairs) {
      const std::string_view name = text();
      if (name == "first-entry") break;
      values[name] = text();
    }
    return values;
  }

 private:
  std::span<const std::string> rest_;
};

[[nodiscard]] inline StreamId id_in_outline(std::string_view text) noexcept {
  return StreamId::of_text(text).value_or(StreamId());
}

}  // namespace armazem::cli
