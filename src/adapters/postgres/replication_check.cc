#include "adapters/postgres/replication_check.h"

#include <string>
#include <string_view>
#include <vector>

#include "adapters/postgres/standby_names.h"

namespace armazem {
namespace {

constexpr const char* ask_commit_settings =
    "SELECT current_setting('synchronous_standby_names'), current_setting('synchronous_commit')";

// Each name, and whether it only reads the log. Without base backups, which confirm no commits.
constexpr const char* ask_followers =
    "SELECT application_name, application_name IN ('pg_receivewal', 'barman_receive_wal') "
    "OR pid IN (SELECT active_pid FROM pg_replication_slots WHERE slot_type = 'logical' AND active) "
    "FROM pg_stat_replication WHERE application_name NOT IN ('pg_basebackup', 'barman_streaming_backup') ORDER BY 1";

struct Replication {
  std::string setting;  // synchronous_standby_names
  std::string commit;   // synchronous_commit. The store raises `off` to `on`
  std::vector<std::string> standbys = {};
  std::vector<std::string> readers = {};  // archivers and logical subscribers: they confirm, but never take over
};

void judge_replication(Replication found, Findings& findings) {
  constexpr std::string_view check = "replication";
  const StandbyNames wanted = StandbyNames::parse(found.setting);
  const bool has_standbys = !found.standbys.empty();
  if (wanted.needed == 0 && !has_standbys) {
    return findings.note(check, "no standby is connected, so the data may have only one copy",
                         "Back it up, or add a synchronous standby");
  }
  if (wanted.needed == 0) {
    return findings.warning(
        check,
        "no commit waits for a standby (" + listed(found.standbys) + "), so a failover loses acknowledged writes",
        "Name the standbys in synchronous_standby_names; with Patroni, set synchronous_mode");
  }
  if (found.commit == "local") {
    return findings.problem(
        check, "with synchronous_commit = local no commit waits for a standby, so a failover loses acknowledged writes",
        "Set synchronous_commit = on for the server, the database and the user");
  }
  const auto is_unwanted = [&wanted](const std::string& name) { return !wanted.includes(name); };
  std::erase_if(found.standbys, is_unwanted);
  std::erase_if(found.readers, is_unwanted);
  const std::string needed = std::to_string(wanted.needed);
  if (const std::size_t connected = found.standbys.size() + found.readers.size(); connected < wanted.needed) {
    return findings.problem(check,
                            "commits hang: they wait for " + needed + " of the standbys '" + found.setting + "', and " +
                                std::to_string(connected) + " of these are connected",
                            "Start the standbys, or correct synchronous_standby_names or their application_name");
  }
  if (found.readers.size() >= wanted.needed) {
    const std::string enough = "a commit may wait only for " + listed(found.readers) + ", which cannot take over";
    if (!has_standbys) return findings.note(check, "no standby is connected; " + enough);
    return findings.warning(check, enough + ", so a failover can lose acknowledged writes",
                            "Name only the standbys in synchronous_standby_names");
  }
  if (found.commit == "remote_write") {
    return findings.warning(check, "with synchronous_commit = remote_write a commit is not yet on the standby's disk",
                            "Set synchronous_commit = on");
  }
  const std::string readers = found.readers.empty() ? "" : " and the readers of the log " + listed(found.readers);
  findings.ok(check, "commits wait for " + needed + " of the standbys " + listed(found.standbys) + readers);
}

}  // namespace

Result<void> check_replication(PgProbe& primary, Findings& findings) {
  const auto settings = primary.row(ask_commit_settings, 2);
  if (!settings) return fail(settings.error());
  const auto followers = primary.rows(ask_followers, 2);
  if (!followers) return fail(followers.error());
  Replication found{.setting = (*settings)[0], .commit = (*settings)[1]};
  for (const PgProbe::Row& row : *followers) (row[1] == "t" ? found.readers : found.standbys).push_back(row[0]);
  judge_replication(std::move(found), findings);
  return {};
}

}  // namespace armazem
