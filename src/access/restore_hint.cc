#include "access/restore_hint.h"

#include "access/access.h"
#include "core/calendar.h"
#include "core/time.h"
#include "io/log.h"

namespace armazem {

// If a line is left out, one from less than 100 ms earlier serves as well. The limit is the process's, like the log.
void log_restore_hint(std::string_view operation) {
  constexpr std::uint64_t lines_per_minute = 600;
  static RateLimiter lines(Rate::per(std::chrono::minutes(1), lines_per_minute, lines_per_minute));
  const SystemTime time;
  if (lines.take({}, time.now())) return;
  // An object of this very millisecond could already lack some keys.
  log::info("removing many keys", {{"command", operation}, {"restore_at", rfc3339(time.wall_ms() - 1)}});
}

}  // namespace armazem
