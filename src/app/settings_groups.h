// The groups in which --help shows the settings.
#pragma once

#include <string_view>
#include <vector>

#include "app/settings.h"

namespace armazem {

struct GroupedSetting {
  std::string_view heading;  // It is empty for a setting that only --help-all shows.
  const Setting* setting;
};

// Returns each setting once, in the order of the help.
[[nodiscard]] std::vector<GroupedSetting> settings_by_group();

}  // namespace armazem
