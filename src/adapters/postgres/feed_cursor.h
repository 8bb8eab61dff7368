// A feed's place in the change log: it turns the next rows into events, and decides when a missing position is final.
//
// Positions become visible out of order (change_log.cc). The cursor stops before a missing one, and goes on when that
// has appeared, or when all transactions that could have taken it have ended. Unlike a watch, it never sleeps for
// that, so a notification can end the wait.
//
// Thread rule: one executor.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "adapters/common/feed_events.h"
#include "adapters/postgres/connection.h"
#include "adapters/postgres/message_rows.h"

namespace armazem {

class FeedCursor {
 public:
  explicit FeedCursor(LogPoint after) noexcept : after_(after) {}

  enum class Progress : std::uint8_t {
    at_end,
    more,  // Read again at once.
    at_gap,  // A position is missing that may still come.
    lost,  // The log does not continue here, or it is damaged. The cursor is useless now.
  };
  // Adds the events of one page. After an error, it can go on with another connection.
  Task<Result<Progress>> read(PgConnection& connection, FeedEvents& events);

  // Returns for how long it has stood before the missing position.
  [[nodiscard]] MonotonicClock::duration time_at_gap() const noexcept {
    return gap_ ? MonotonicClock::now() - gap_->since : MonotonicClock::duration::zero();
  }

 private:
  struct Gap {
    MonotonicTime since;
    std::uint64_t visible = 0;  // This position was visible before `writers` were listed.
    std::optional<std::set<std::string>> writers = {};  // These may still fill a position below it.
  };

  [[nodiscard]] Progress take_page(const PgResult& rows, FeedEvents& events);
  // Returns false if the row is damaged.
  [[nodiscard]] bool take_row(const PgResult& rows, int row, FeedEvents& events);
  Task<Result<Progress>> look_at_writers(PgConnection& connection, Gap& gap);

  LogPoint after_;
  std::uint64_t final_up_to_ = 0;  // Nothing can appear before this position any more.
  std::optional<Gap> gap_;
  MessageParts parts_;
};

}  // namespace armazem
