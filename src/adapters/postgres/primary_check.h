// Whether the server of a connection is still the primary (docs/design/tiers.md).
//
// The synchronous standby fences commits: a primary that was replaced gets none confirmed. Reads need their own proof,
// which then holds for a short lease. It is one of these:
//
//   - The server waits for no standby, so no failover without loss exists.
//   - The guard of the node states until when the node holds Patroni's leader key. This needs no standby.
//   - A standby confirms an empty commit.
//
// Thread rule: that of the connection.
#pragma once

#include <optional>

#include "adapters/postgres/connection.h"

namespace armazem {

class PrimaryCheck {
 public:
  // `confirms_reads`: no clock is trusted, so there are no leases, and only a commit is proof.
  explicit PrimaryCheck(bool confirms_reads) noexcept : confirms_reads_(confirms_reads) {}

  // Whether a read that begins or has ended now needs no further proof.
  [[nodiscard]] bool holds_lease(const PgConnection& connection) const noexcept;

  // Both return why the connection must not be used for this, or nullopt. After a failure that leaves the connection
  // ready, trying again at once is of no use.
  //
  // It proves that the server was the primary at a moment after this call. An open transaction is rolled back.
  Task<std::optional<PgFailure>> before_read(PgConnection& connection, Deadline deadline) const;
  // It fails while earlier commits hang. A session that waits for a standby does not notice that its client has gone,
  // so each further attempt would keep one more of the server's connections.
  static Task<std::optional<PgFailure>> before_commit(PgConnection& connection, Deadline deadline);

 private:
  const bool confirms_reads_;
};

}  // namespace armazem
