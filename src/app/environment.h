// The variables that begin with ARMAZEM_: settings, those of clients, and those that other programs have set.
#pragma once

#include <string>
#include <vector>

#include "app/settings.h"

namespace armazem {

// The settings in the environment; "config" is the configuration file. A variable that may have been meant to have an
// effect and has none is an error. For others that are ignored, a sentence is added to `warnings`.
[[nodiscard]] Result<SettingTexts> read_environment(char** environment, Command command,
                                                    std::vector<std::string>& warnings);

}  // namespace armazem
