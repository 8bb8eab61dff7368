// What becomes of each directive of Redis, at the start and in CONFIG SET. No text repeats a value, because it may be a password.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "resp/config/setting_forms.h"

namespace armazem::resp {

enum class Treatment : std::uint8_t { mapped, harmless, stops };

struct DirectiveRule {
  std::string_view names;  // Spaces separate them, and each may be a pattern. A bar joins two spellings of one setting.
  Treatment treatment = Treatment::stops;
  std::string_view advice = {};  // It says what `armazem serve` has instead, and what to do about one that stops.
  std::optional<std::string_view> harmless_value = {};  // It always holds, so it does not stop the start.
  bool takes_several = false;
  // With a form, CONFIG SET takes any value of it, and the names are no patterns. Otherwise the value must already hold.
  std::optional<SettingForm> form = {};

  // Returns the name and its alias, or nothing if only a pattern has it. CONFIG does not know such a name.
  [[nodiscard]] std::vector<std::string_view> spellings_of(std::string_view name) const;
};

// Returns null for an unknown name.
[[nodiscard]] const DirectiveRule* find_rule(std::string_view name);
[[nodiscard]] std::optional<std::string_view> harmless_value_of(std::string_view name);

// ---- for those who give the settings of Redis to our other commands

// Returns a line break and the advice, or nothing if there is none.
[[nodiscard]] std::string advice_for_redis_setting(std::string_view name);
// Returns the whole message for a refused command line, or nothing if it was not meant for redis-server.
[[nodiscard]] std::string advice_for_redis_arguments(const std::vector<std::string_view>& arguments);

}  // namespace armazem::resp
