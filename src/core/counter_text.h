// Counters are values in text.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>

namespace armazem {

// A number of 64 bits, exactly as std::to_string writes it: "007" may be a name, and adding to it would change that.
[[nodiscard]] inline std::optional<std::int64_t> parse_counter(std::string_view text) noexcept {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  if (text.starts_with("-0") || (text.starts_with('0') && text.size() > 1)) return std::nullopt;
  return number;
}

}  // namespace armazem
