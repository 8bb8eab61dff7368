// The digest that shortens a long name to a key (core/redis_names.h), and a position of SCAN to a cursor.
#pragma once

#include <array>
#include <string_view>

namespace armazem::resp {

// Returns the name's SHA-256.
[[nodiscard]] std::array<char, 32> name_digest(std::string_view name);

}  // namespace armazem::resp
