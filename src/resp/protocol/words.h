// What the arguments of commands say: keywords and decimal numbers.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

namespace armazem::resp {

[[nodiscard]] constexpr char lower_letter(char c) noexcept {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
// `keyword` is in lower case.
[[nodiscard]] constexpr bool is_word(std::string_view argument, std::string_view keyword) noexcept {
  return std::ranges::equal(argument, keyword, {}, lower_letter);
}
[[nodiscard]] std::string in_lower_case(std::string_view text);

// As much of a client's text as an error repeats.
[[nodiscard]] inline std::string excerpt(std::string_view argument) {
  constexpr std::size_t bytes_max = 128;
  return std::string(argument.substr(0, std::min(argument.find('\0'), bytes_max)));
}

// As INCRBYFLOAT reads and writes them.
[[nodiscard]] std::optional<long double> parse_decimal(std::string_view text);
[[nodiscard]] std::string decimal_text(long double number);
// The fewest digits that read as this number again.
[[nodiscard]] std::string double_text(double number);

[[nodiscard]] std::string_view without_line_ends(std::string_view text) noexcept;

}  // namespace armazem::resp
