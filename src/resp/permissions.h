// The permissions of API keys, as commands need them. A scope's prefix applies to the names in every database.
#pragma once

#include <optional>
#include <string_view>

#include "access/key_ring.h"
#include "resp/commands/command.h"

namespace armazem::resp {

inline constexpr std::string_view no_permission_for_key = "NOPERM No permissions to access a key";

// `key` null: there are no API keys.
[[nodiscard]] inline std::optional<Right> missing_right(const ApiKey* key, Needs wanted,
                                                        std::string_view name) noexcept {
  if (key == nullptr) return std::nullopt;
  if ((wanted & needs::sight) != 0 && !key->allows(Right::read, name)) return Right::read;
  if ((wanted & needs::write) != 0 && !key->allows(Right::write, name)) return Right::write;
  if ((wanted & needs::removal) != 0 && !key->allows(Right::remove, name)) return Right::remove;
  return std::nullopt;
}

}  // namespace armazem::resp
