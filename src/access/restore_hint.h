// The line of the log that tells an operator how to undo a FLUSHALL, a FLUSHDB or a prefix delete.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

namespace armazem {

// Asks the archive to keep exactly the present state. Returns the time that restores it, or nullopt if it cannot.
using MarkRestorePoint = std::function<std::optional<std::uint64_t>()>;

// Call it before the operation removes its first key. It logs at most ten lines a second on average. Any thread.
// Without an archive, `mark` is empty.
void log_restore_hint(std::string_view operation, const MarkRestorePoint& mark);

}  // namespace armazem
