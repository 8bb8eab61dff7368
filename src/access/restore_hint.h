// The line of the log that tells an operator how to undo a FLUSHALL, a FLUSHDB or a prefix delete.
#pragma once

#include <string_view>

namespace armazem {

// Call it before the operation removes its first key. It logs at most ten lines a second on average. Any thread.
void log_restore_hint(std::string_view operation);

}  // namespace armazem
