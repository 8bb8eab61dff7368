// Asks the system how far a connection's output has come. A position counts the bytes of the output from its beginning, and
// `written` is the position up to which the socket has taken it.
#pragma once

#include <cstdint>

namespace armazem {

// Returns the position up to which the client's system has acknowledged the output, or a lower one.
[[nodiscard]] std::uint64_t arrived_position(int descriptor, std::uint64_t written) noexcept;
// The same for the bytes that have left this system.
[[nodiscard]] std::uint64_t sent_position(int descriptor, std::uint64_t written) noexcept;

}  // namespace armazem
