// What becomes of each directive of Redis. No text repeats a value, because it may be a password.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace armazem::drop_in {

enum class Treatment : std::uint8_t { mapped, harmless, stops };

struct DirectiveRule {
  std::string_view names;  // Spaces separate them, and each may be a pattern.
  Treatment treatment = Treatment::stops;
  std::string_view advice = {};  // It says what `armazem serve` has instead, and what to do about one that stops.
  std::optional<std::string_view> harmless_value = {};  // With this value it does not stop the start.
  bool takes_several = false;
};

// Returns null for an unknown name.
[[nodiscard]] const DirectiveRule* find_rule(std::string_view name);

// ---- for those who give the settings of Redis to our other commands

// Returns a line break and the advice, or nothing if there is none.
[[nodiscard]] std::string advice_for_redis_setting(std::string_view name);
// Returns the whole message for a refused command line, or nothing if it was not meant for redis-server.
[[nodiscard]] std::string advice_for_redis_arguments(const std::vector<std::string_view>& arguments);

}  // namespace armazem::drop_in
