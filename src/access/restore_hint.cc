#include "access/restore_hint.h"

#include "access/access.h"
#include "core/calendar.h"
#include "core/time.h"
#include "io/log.h"

namespace armazem {

// If a line is left out, one from less than 100 ms earlier serves as well. The limit is the process's, like the log.
void log_restore_hint(std::string_view operation, const MarkRestorePoint& mark) {
  constexpr std::uint64_t lines_per_minute = 600;
  static RateLimiter lines(Rate::per(std::chrono::minutes(1), lines_per_minute, lines_per_minute));
  const SystemTime time;
  if (lines.take({}, time.now())) return;
  const std::optional<std::uint64_t> marked_ms = mark ? mark() : std::nullopt;
  // Without a mark, an object of this very millisecond could already lack some keys.
  const std::string point = rfc3339(marked_ms.value_or(time.wall_ms() - 1));
  // The line is the only way back, so the usual level for production must not hide it.
  const log::Level level = log::enabled(log::Level::info) ? log::Level::info : log::Level::warn;
  log::write(level, "removing many keys",
             {{"command", operation}, {"restore_at", point}, {"exact", marked_ms.has_value()}});
}

}  // namespace armazem
