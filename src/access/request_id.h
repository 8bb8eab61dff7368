// The ids that connect a line of the log with a client's request.
#pragma once

#include <string>
#include <string_view>

namespace armazem {

[[nodiscard]] bool is_request_id(std::string_view text) noexcept;
[[nodiscard]] std::string new_request_id();
// What the client gave when it is well formed, else a fresh random one.
[[nodiscard]] std::string given_or_new_request_id(std::string_view given);

}  // namespace armazem
