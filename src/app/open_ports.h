// The ports of a server: whether they are free before it touches its data, and which it has opened.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "app/settings.h"
#include "io/socket.h"

namespace armazem {

// Opening a store may convert it, and a load may take long. A start that must fail for its port does neither.
[[nodiscard]] Result<void> check_ports_are_free(const Settings& settings);

struct OpenPorts {
  bool authenticates = false;
  std::vector<io::HostPort> addresses;
};

// `armazem doctor` does not see the server's flags, so the server notes these in its data directory.
void note_open_ports(const Settings& settings, const OpenPorts& ports);
// Returns those of the server that has the data directory open, if there is one.
[[nodiscard]] std::optional<OpenPorts> find_open_ports(const Settings& settings);

}  // namespace armazem
