// SAVE, BGSAVE and LASTSAVE. They are not in the table of commands, because a server without a Saver must not know them.
#pragma once

#include <string_view>

#include "resp/commands/command.h"
#include "resp/session/services.h"

namespace armazem::resp {

// It is `find_command`, but also knows these three if the server has them.
[[nodiscard]] const Command* find_served_command(const Services& services, std::string_view name);

}  // namespace armazem::resp
