// The version that a server reports, for comparisons.
#pragma once

#include <array>
#include <string_view>
#include <vector>

#include "core/text.h"

namespace armazem {

using ServerVersion = std::array<unsigned, 3>;

// "4.2.5", "7.0", "4.3.0-rc.1". A part that is missing or no number counts as 0.
[[nodiscard]] inline ServerVersion parse_server_version(std::string_view text) {
  const std::vector<std::string_view> parts = split(text.substr(0, text.find_first_not_of("0123456789.")), '.');
  ServerVersion version{};
  for (std::size_t i = 0; i < version.size() && i < parts.size(); ++i) {
    version[i] = parse_digits<unsigned>(parts[i]).value_or(0);
  }
  return version;
}

}  // namespace armazem
