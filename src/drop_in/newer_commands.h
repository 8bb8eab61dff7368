// Translates what Redis 8 and Valkey 9 write into an append-only file to the commands of Redis 7.2.
//
// A command is logged only if it has changed something. So its conditions, such as IFEQ, have held, and can be dropped.
#pragma once

#include <cstdint>
#include <vector>

#include "redis_files/command_log.h"
#include "redis_files/dump_part.h"

namespace armazem::drop_in {

// The name must be in lower case. What it does not know comes back as it is. Relative times count from `now_ms`.
[[nodiscard]] std::vector<redis_files::Words> in_known_commands(redis_files::Words words, int database,
                                                                std::uint64_t now_ms, redis_files::Losses& losses);

}  // namespace armazem::drop_in
