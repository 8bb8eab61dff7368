#include "adapters/postgres/primary_check.h"

#include <algorithm>
#include <ctime>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/text.h"

namespace armazem {
namespace {

// A failover takes longer: the standby stops confirming, is promoted, and then needs a standby of its own.
constexpr std::chrono::milliseconds commit_lease{1'000};
// scripts/cluster/guard/read_lease.py grants no more.
constexpr std::chrono::milliseconds guard_lease_max{5'000};
// An older connection that is refused is replaced, because another host may be the primary by now.
constexpr std::chrono::seconds refused_connection_kept{5};

struct StandingColumn {  // of sql::ask_standing
  enum Index : int { has_standby, commits_hang, guard_session, clock_ms };
};

// Unlike the monotonic clock, this one counts the time for which the machine was suspended.
std::chrono::nanoseconds time_since_boot() noexcept {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

struct GuardStatement {
  bool is_primary = false;
  std::chrono::milliseconds holds_for{0};
};

// The guard names its session "armazem lease held 1700000000000", or "lost" in place of "held". The statement holds
// until that time of the server's clock.
std::optional<GuardStatement> statement_of_guard(const PgResult& standing) {
  const std::vector<std::string_view> words = split(standing.bytes(0, StandingColumn::guard_session), ' ');
  if (words.size() != 4) return std::nullopt;
  const std::uint64_t until_ms = parse_digits<std::uint64_t>(words[3]).value_or(0);
  const std::uint64_t now_ms = standing.integer(0, StandingColumn::clock_ms);
  // A statement that holds for too long shows that the clock was set back.
  const auto longest_ms = static_cast<std::uint64_t>(guard_lease_max.count()) + 1;
  if (until_ms <= now_ms || until_ms - now_ms > longest_ms) return std::nullopt;
  return GuardStatement{words[2] == "held", std::chrono::milliseconds(until_ms - now_ms)};
}

struct Standing {
  std::optional<PgFailure> failure;
  bool needs_standby = false;
  // These keep their values if the user may not read the server's statistics. A commit then decides.
  bool has_standby = true;
  bool commits_hang = false;
  std::optional<GuardStatement> stated;
};

Task<Standing> ask_for_standing(PgConnection& connection, Deadline deadline) {
  Standing standing;
  if (connection.in_transaction()) connection.send(sql::rollback);
  connection.send(sql::ask_need_for_standby);
  const PgReply need = co_await connection.finish(deadline);
  standing.failure = need.failure;
  standing.needs_standby = !need.failure && need.results.back().boolean(0, 0);
  if (!standing.needs_standby) co_return standing;

  connection.send(sql::ask_standing);
  const PgReply reply = co_await connection.finish(deadline);
  if (reply.failure && reply.failure->lost) standing.failure = reply.failure;
  if (reply.failure) co_return standing;
  const PgResult& row = reply.results.back();
  standing.has_standby = row.boolean(0, StandingColumn::has_standby);
  standing.commits_hang = row.boolean(0, StandingColumn::commits_hang);
  standing.stated = statement_of_guard(row);
  co_return standing;
}

PgFailure refuse_connection(PgConnection& connection, std::string why) {
  PgFailure failure;
  failure.message = std::move(why);
  if (MonotonicClock::now() > connection.standing.opened_at + refused_connection_kept) {
    connection.abandon();
    failure.lost = true;
  }
  return failure;
}

}  // namespace

bool PrimaryCheck::holds_lease(const PgConnection& connection) const noexcept {
  return connection.cockroach() || time_since_boot() < connection.standing.lease_end;
}

Task<std::optional<PgFailure>> PrimaryCheck::before_read(PgConnection& connection, Deadline deadline) const {
  const std::chrono::nanoseconds asked = time_since_boot();
  const auto grant = [&](std::chrono::milliseconds lease) {
    if (!confirms_reads_) connection.standing.lease_end = asked + lease;
    return std::optional<PgFailure>();
  };
  const Standing standing = co_await ask_for_standing(connection, deadline);
  if (standing.failure) co_return standing.failure;
  if (!standing.needs_standby) co_return grant(commit_lease);

  const std::optional<GuardStatement>& stated = standing.stated;
  if (stated && !stated->is_primary) {
    co_return refuse_connection(connection, "the server no longer holds the leader key, so its data may be old");
  }
  if (stated && !confirms_reads_) co_return grant(stated->holds_for);

  if (!standing.has_standby || standing.commits_hang) {
    co_return refuse_connection(connection, "no standby confirms that the server is still the primary");
  }
  connection.send(sql::commit_nothing);
  const PgReply confirmed = co_await connection.finish(deadline);
  co_return confirmed.failure ? confirmed.failure : grant(commit_lease);
}

// A commit that is given up breaks its connection, so it is enough to ask once for each new one.
Task<std::optional<PgFailure>> PrimaryCheck::before_commit(PgConnection& connection, Deadline deadline) {
  if (!connection.cockroach()) {
    const Standing standing = co_await ask_for_standing(connection, deadline);
    if (standing.failure) co_return standing.failure;
    if (standing.commits_hang) co_return refuse_connection(connection, "earlier commits still wait for a standby");
  }
  connection.standing.commits_end = true;
  co_return std::nullopt;
}

}  // namespace armazem
