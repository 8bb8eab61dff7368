// PostgreSQL's setting synchronous_standby_names. Only privileged users can see which standbys the server counts as
// synchronous, but everybody can see this setting and the names of the standbys.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace armazem {

struct StandbyNames {
  // "a, b", "2 (a, b, c)", "FIRST 1 (a, b)", "ANY 2 (*)"; names may be in double quotes. The server has checked it.
  [[nodiscard]] static StandbyNames parse(std::string_view setting);
  // Whether a standby with this application_name can confirm commits.
  [[nodiscard]] bool includes(std::string_view standby) const;

  std::size_t needed = 0;  // confirmations that a commit waits for; 0: the setting is empty
  std::vector<std::string> names;  // in lower case
};

}  // namespace armazem
