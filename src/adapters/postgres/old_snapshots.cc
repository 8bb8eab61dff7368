#include "adapters/postgres/old_snapshots.h"

#include <cstdint>
#include <string>
#include <string_view>

#include "adapters/postgres/statements.h"
#include "core/text.h"

namespace armazem {
namespace {

// A busy queue makes this many commits in a minute or two. The alert ArmazemOldSnapshot has the same limit.
constexpr std::uint64_t snapshot_age_transactions_max = 10'000;

}  // namespace

Result<void> check_old_snapshots(PgProbe& primary, Findings& findings) {
  constexpr std::string_view check = "snapshots";
  const auto may_see = primary.row(
      "SELECT bool_and(has_table_privilege(t, 'SELECT')) FROM "
      "unnest(ARRAY['pg_stat_activity', 'pg_stat_progress_vacuum', 'pg_replication_slots', 'pg_prepared_xacts']) AS t",
      1);
  if (!may_see) return fail(may_see.error());
  if (may_see->front() != "t") {
    findings.note(check, "the user may not see the sessions and the replication slots");
    return {};
  }
  const auto oldest = primary.row(sql::find_oldest_snapshot.text, 2);
  if (!oldest) return fail(oldest.error());
  const std::string age = oldest->front() + " transactions old";
  if (parse_digits<std::uint64_t>(oldest->front()).value_or(0) <= snapshot_age_transactions_max) {
    findings.ok(check, "the oldest is " + age);
  } else {
    findings.warning(check, (*oldest)[1] + " holds a snapshot that is " + age + ", so busy keys get ever slower",
                     "End it. Run dumps and long queries on a standby with hot_standby_feedback = off");
  }
  return {};
}

}  // namespace armazem
