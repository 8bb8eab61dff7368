// The configuration file: TOML.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "core/result.h"

namespace armazem::cli {

struct ConfigValue {
  std::vector<std::string> items;  // one, unless it is a list. Anything but a string is as it was written
  std::string number;              // of an integer, its decimal digits: "2000" for 2_000
};
// Names are in lower case, with dashes for underscores. In a section they begin with its name and a dot.
using ConfigValues = std::map<std::string, ConfigValue, std::less<>>;

// `text` has line feeds as its line ends. Errors name the line but no value, which may contain a password.
[[nodiscard]] Result<ConfigValues> parse_config(std::string_view text);
[[nodiscard]] Result<ConfigValues> read_config(const std::string& path);

}  // namespace armazem::cli
