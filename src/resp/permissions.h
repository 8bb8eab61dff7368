// The permissions of API keys, as commands need them. A scope's prefix applies to the names in every database.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "access/key_ring.h"
#include "resp/commands/command.h"

namespace armazem::resp {

inline constexpr std::string_view no_permission_for_key = "NOPERM No permissions to access a key";
inline constexpr std::string_view no_permission_for_channel = "NOPERM No permissions to access a channel";

[[nodiscard]] inline std::string no_permission_for_command(std::string_view command, std::string_view needed) {
  return "NOPERM this API key has no permissions to run the '" + std::string(command) + "' command; it needs " +
         std::string(needed);
}

// `key` null: there are no API keys.
[[nodiscard]] inline std::optional<Right> missing_right(const ApiKey* key, Needs wanted,
                                                        std::string_view name) noexcept {
  if (key == nullptr) return std::nullopt;
  if ((wanted & needs::sight) != 0 && !key->allows(Right::read, name)) return Right::read;
  if ((wanted & needs::write) != 0 && !key->allows(Right::write, name)) return Right::write;
  if ((wanted & needs::removal) != 0 && !key->allows(Right::remove, name)) return Right::remove;
  return std::nullopt;
}

// Prefixes of keys, in order and without overlap. They cover the names with this beginning for which the API key has
// `wanted`, so a list need not pass the keys of others: its cursors and its time would tell of them.
[[nodiscard]] std::vector<std::string> permitted_prefixes(const ApiKey* key, Needs wanted, int database,
                                                          std::string_view beginning);

}  // namespace armazem::resp
