// Patterns as in the command KEYS: * ? [a-c] [^a] and \x. They match bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace armazem {

// Takes at most the product of both lengths in steps.
[[nodiscard]] bool matches_pattern(std::string_view pattern, std::string_view text) noexcept;
// The same, but it takes its steps from `steps_left`, and gives up when none is left.
[[nodiscard]] bool matches_pattern(std::string_view pattern, std::string_view text, std::size_t& steps_left) noexcept;
// Says whether the texts match that have this beginning, and are longer.
enum class Match : std::uint8_t { no, yes, unknown };
[[nodiscard]] Match match_by_beginning(std::string_view pattern, std::string_view beginning) noexcept;
// Returns the beginning of every text that matches.
[[nodiscard]] std::string literal_beginning(std::string_view pattern);

}  // namespace armazem
