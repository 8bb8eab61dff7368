// How MONITOR and SLOWLOG show the commands of other clients, and who may see them.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "io/socket.h"
#include "resp/session/session.h"

namespace armazem::resp {

// Commands hold the keys and values of all clients. `key` is null on a server without API keys.
[[nodiscard]] inline bool may_see_commands(const ApiKey* key) noexcept {
  return key == nullptr || (key->allows(Right::admin, "") && key->allows(Right::read, ""));
}

[[nodiscard]] inline std::string peer_text(const Session& session) {
  return io::HostPort{to_text(session.identity.peer()), session.activity.peer_port}.text();
}

struct ShownSize {
  std::size_t arguments_max = 0;
  std::size_t argument_bytes_max = 0;
};
// Returns the words without passwords. A cut is marked as in Redis's slow log.
[[nodiscard]] std::vector<std::string> shown_words(const Command& command, Arguments arguments, ShownSize size);

}  // namespace armazem::resp
