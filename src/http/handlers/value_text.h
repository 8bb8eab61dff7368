// Values that are text or JSON, but not as a JSON parser takes them: in another charset, behind a byte order mark, or
// with half of a surrogate pair. What is stored never changes; this is only about how answers in JSON show it.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "core/mutation.h"

namespace armazem::http {

// Converting takes the loop about 10 ms for this size. A larger value is shown in the form that it is stored with.
inline constexpr std::size_t converted_value_bytes_max = std::size_t{1} << 20;

// The value in UTF-8 without a mark, as text or JSON. nullopt: it is best shown as it is stored.
[[nodiscard]] std::optional<Value> converted(const Value& value);

// Whether a member "value" with this text says the same as the bytes of `value`, once they are converted.
[[nodiscard]] bool is_converted_from(std::string_view text, const Value& value);

// Where JSON text has the escape of one half of a surrogate pair without the other, from `from` on; npos: nowhere.
// JavaScript writes one for a string that was cut inside an emoji. RFC 8259 allows it, but UTF-8 has no such character.
[[nodiscard]] std::size_t find_half_pair(std::string_view text, std::size_t from = 0) noexcept;

// The text with other characters in place of such halves, to check the rest of it. nullopt: it has none.
[[nodiscard]] std::optional<std::string> without_half_pairs(std::string_view text);

}  // namespace armazem::http
