// Names, flags, numbers, times and versions, as programming languages and proxies write them by default. A spelling is
// accepted only if it has one meaning.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace armazem::http {

// Whether both are equal but for letter case, '_' and '-': `IfMatch` and `ifMatch` are spellings of `if_match`.
[[nodiscard]] bool is_spelling_of(std::string_view given, std::string_view name) noexcept;

// The value of a flag in a query: true or false in any letter case, 1 or 0. A flag without a value is true.
[[nodiscard]] std::optional<bool> parse_flag(std::string_view value) noexcept;

// A number as JSON has it, if it is whole and has at most 64 bits: 1800, 1800.0, 1.8e3. It is never rounded.
[[nodiscard]] std::optional<std::int64_t> parse_whole_number(std::string_view text);

// Milliseconds since 1970, of a time with a zone: RFC 3339, its relatives in ISO 8601 (no seconds, +0100, +01, a comma
// before the fraction), Java's zone in brackets after the offset, and Windows PowerShell's /Date(milliseconds)/. What is
// finer than a millisecond is cut off. A time before 1970 or after 9999 becomes the nearest one within these years.
[[nodiscard]] std::optional<std::uint64_t> parse_time(std::string_view text) noexcept;

// Whether it is what Go and .NET write for a time that was never set: the first moment of the year 1.
[[nodiscard]] bool is_unset_time(std::string_view text) noexcept;

// The version in an ETag, with or without its quotes. Proxies that compress make a tag weak or append their coding to
// it; it still names the same version.
[[nodiscard]] std::string_view version_in_tag(std::string_view tag) noexcept;

}  // namespace armazem::http
