// Tells the work of one client from that of another, for code that knows nothing else about clients.
#pragma once

#include <cstdint>

namespace armazem {

enum class ClientTag : std::uintptr_t { none = 0 };  // Work that no client has asked for shares the tag `none`.

// The tag of the object that stands for a client. It is only compared, so it may outlive the object.
[[nodiscard]] inline ClientTag tag_of(const void* client) noexcept {
  return static_cast<ClientTag>(reinterpret_cast<std::uintptr_t>(client));
}

}  // namespace armazem
