// Runs the commands of an append-only file through the table of commands, many in one transaction.
//
// Nothing may expire meanwhile: a later command can renew a key whose first expiry has passed by now, and Redis has
// logged a DEL for each key that did expire. So the store must run on a TimeBeforeExpiries.
//
// Thread rule: any thread but a loop. It blocks.
#pragma once

#include <cstdint>
#include <optional>

#include "ports/store.h"
#include "redis_files/command_log.h"
#include "redis_files/dump_part.h"

namespace armazem::drop_in {

class TimeBeforeExpiries final : public TimeSource {
 public:
  [[nodiscard]] std::uint64_t wall_ms() const noexcept override { return 1; }
  [[nodiscard]] MonotonicTime now() const noexcept override { return MonotonicClock::now(); }
};

struct ReplayOptions {
  std::size_t value_bytes_max = 0;
  std::size_t page_bytes = 0;
  bool may_be_torn = false;
  bool is_before_redis_7 = false;  // Then a deleted entry of a stream stays pending when it is claimed.
};

// Returns the offset from which it has dropped a torn command or an open MULTI, if it has. A command that fails is the
// error precondition.
Result<std::optional<std::uint64_t>> replay_commands(redis_files::FileInput& in, Store& store,
                                                     const ReplayOptions& options, redis_files::Losses& losses);

}  // namespace armazem::drop_in
