// What becomes of each directive of Redis, at the start and in CONFIG SET. No text repeats a value, because it may be a password.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "resp/config/setting_forms.h"

namespace armazem::resp {

enum class Treatment : std::uint8_t {
  mapped,  // It is obeyed. A value that cannot be obeyed stops the start.
  harmless,  // Neither a client nor another program depends on it, or it concerns a feature whose own use gets an error.
  stops,  // It does so unless it has its `harmless_value`.
};

struct DirectiveRule {
  std::string_view names;  // Spaces separate them, and each may be a pattern. A bar joins two spellings of one setting.
  Treatment treatment = Treatment::stops;
  std::string_view advice = {};  // It says what `armazem serve` has instead, and what to do about one that stops.
  std::optional<std::string_view> harmless_value = {};  // It holds here, or is the default of Redis.
  bool takes_several = false;
  // With a form, CONFIG SET takes any value of it, and the names are no patterns. Otherwise the value must already hold.
  std::optional<SettingForm> form = {};

  // Returns the name and its alias, or nothing if only a pattern has it. CONFIG does not know such a name.
  [[nodiscard]] std::vector<std::string_view> spellings_of(std::string_view name) const;
};

// Returns null for an unknown name.
[[nodiscard]] const DirectiveRule* find_rule(std::string_view name);
[[nodiscard]] std::optional<std::string_view> harmless_value_of(std::string_view name);
// It ignores the letter case and the unit of a size. `present` is in lower case, or nullopt if it is not known.
[[nodiscard]] bool is_same_setting(std::string_view value, std::optional<std::string_view> present);

// ---- for those who give the settings of Redis to our other commands

// Returns a line break and the advice, or nothing if there is none.
[[nodiscard]] std::string advice_for_redis_setting(std::string_view name);
// Returns the whole message for a refused command line, or nothing if it was not meant for redis-server.
[[nodiscard]] std::string advice_for_redis_arguments(const std::vector<std::string_view>& arguments);

}  // namespace armazem::resp
