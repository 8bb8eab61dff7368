// Names our equivalents for the settings of redis-server. No text repeats a value, because it may be a password.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace armazem {

// Returns a line break and the advice, or nothing if Redis has no such setting.
[[nodiscard]] std::string advice_for_redis_setting(std::string_view name);
// Returns the whole message for a refused command line, or nothing if it was not meant for redis-server.
[[nodiscard]] std::string advice_for_redis_arguments(const std::vector<std::string_view>& arguments);

}  // namespace armazem
