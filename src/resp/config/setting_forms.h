// The forms that the values of Redis's settings have.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "core/result.h"

namespace armazem::resp {

struct SettingForm {
  enum class Kind : std::uint8_t {
    number,
    memory,
    word,
    text,
    event_classes,
    // The rest have several words.
    words,
    save_points,
    oom_scores,
    percentiles,
  };

  Kind kind = Kind::number;
  std::int64_t least = 0;
  std::int64_t most = std::numeric_limits<std::int64_t>::max();
  std::string_view words = {};  // A comma and a blank separate them.

  [[nodiscard]] constexpr bool has_several_words() const noexcept { return kind >= Kind::words; }
};

// The names are in lower case, and the values as `parse_setting` returns them. An alias has its own entry.
using SettingValues = std::map<std::string, std::string, std::less<>>;

inline constexpr std::string_view yes_or_no = "yes, no";

// Returns the value as CONFIG GET shows it. The error has the words of Redis, and never the value.
[[nodiscard]] Result<std::string> parse_setting(const SettingForm& form, std::string_view value);
// Reads a size such as 512mb.
[[nodiscard]] std::optional<std::uint64_t> parse_memory(std::string_view text);

}  // namespace armazem::resp
