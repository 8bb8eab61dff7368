// `armazem redis-server`: it prepares the store from the files of Redis, and then is `armazem serve`.
#pragma once

#include <cstdint>

#include "app/node.h"

namespace armazem {

// The ports stay closed until the store is ready, because `redis-cli ping` succeeds even on an error.
[[nodiscard]] Result<void> serve_as_redis(const Settings& settings, const WaitForEnd& wait_for_end);

// Tells our command line where such a server is. Any other server removes the note.
void note_http_port(const Settings& settings, std::uint16_t port);

}  // namespace armazem
