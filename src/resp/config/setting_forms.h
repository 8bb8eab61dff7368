// The forms that the values of Redis's settings have.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "core/result.h"

namespace armazem::resp {

struct SettingForm {
  enum class Kind : std::uint8_t { number, memory, word, save_points, buffer_limits, event_classes };

  Kind kind = Kind::number;
  std::int64_t least = 0;
  std::int64_t most = std::numeric_limits<std::int64_t>::max();
  std::string_view words = {};  // A comma and a blank separate them.
};

inline constexpr std::string_view yes_or_no = "yes, no";

// Returns the value as CONFIG GET shows it. The error has the words of Redis, and never the value.
[[nodiscard]] Result<std::string> parse_setting(const SettingForm& form, std::string_view value);
// Reads a size such as 512mb.
[[nodiscard]] std::optional<std::uint64_t> parse_memory(std::string_view text);

}  // namespace armazem::resp
