// The answer to HELP, which the error for an unknown subcommand tells users to try.
#pragma once

#include <initializer_list>
#include <string_view>

#include "resp/protocol/reply.h"

namespace armazem::resp {

inline void list_subcommands(Reply& reply, std::initializer_list<std::string_view> usages) {
  reply.array(usages.size() + 1);
  reply.status("Subcommands are:");
  for (const std::string_view usage : usages) reply.status(usage);
}

}  // namespace armazem::resp
