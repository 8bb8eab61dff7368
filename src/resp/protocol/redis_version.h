// The version of Redis whose commands and answers this server has.
#pragma once

#include <string_view>

namespace armazem::resp {

inline constexpr std::string_view redis_version = "7.2.0";
inline constexpr int redis_version_number = 0x070200;  // Scripts read it in this form.

}  // namespace armazem::resp
