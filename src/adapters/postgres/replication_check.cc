#include "adapters/postgres/replication_check.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <thread>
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

constexpr const char* ask_may_see_followers =
    "SELECT has_table_privilege('pg_stat_replication', 'SELECT') AND "
    "has_table_privilege('pg_replication_slots', 'SELECT')";

// Only a member of pg_read_all_stats sees the state.
constexpr const char* ask_senders =
    "SELECT application_name, pid FROM pg_stat_replication WHERE COALESCE(state, 'streaming') = 'streaming' ORDER BY 1";

// A standby whose part of the log is gone connects again and again, for some milliseconds each time.
constexpr std::chrono::milliseconds sender_age_min{200};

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

Result<Replication> read_replication(PgProbe& primary) {
  const auto settings = primary.row(ask_commit_settings, 2);
  if (!settings) return fail(settings.error());
  const auto followers = primary.rows(ask_followers, 2);
  if (!followers) return fail(followers.error());
  Replication found{.setting = (*settings)[0], .commit = (*settings)[1]};
  for (const PgProbe::Row& row : *followers) (row[1] == "t" ? found.readers : found.standbys).push_back(row[0]);
  return found;
}

// Those of `standbys` that stream, and keep their connection.
Result<std::vector<std::string>> streaming_among(const std::vector<std::string>& standbys, PgProbe& primary) {
  const auto before = primary.rows(ask_senders, 2);
  if (!before) return fail(before.error());
  std::this_thread::sleep_for(sender_age_min);
  const auto after = primary.rows(ask_senders, 2);
  if (!after) return fail(after.error());
  std::vector<std::string> streaming;
  for (const PgProbe::Row& sender : *after) {
    const bool has_stayed = std::ranges::count(*before, sender) > 0;
    if (has_stayed && std::ranges::count(standbys, sender[0]) > 0) streaming.push_back(sender[0]);
  }
  return streaming;
}

void judge_spare(const std::vector<std::string>& streaming, const StandbyNames& wanted, bool has_patroni,
                 Findings& findings) {
  constexpr std::string_view check = "standbys";
  const std::string found = "commits wait for " + std::to_string(wanted.needed) +
                            " of the standbys, and these stream: " + (streaming.empty() ? "none" : listed(streaming));
  if (streaming.size() <= wanted.needed) {
    return findings.warning(check, "no standby is spare, so writes stop with one more node; " + found,
                            "Start the missing standby. If it runs, its log says why it does not stream");
  }
  const auto named = std::ranges::count_if(streaming, [&wanted](const auto& name) { return wanted.includes(name); });
  if (!has_patroni && static_cast<std::size_t>(named) <= wanted.needed) {
    return findings.note(check, found + "; but synchronous_standby_names names no spare one",
                         "Name them all there. If Patroni manages this setting, give --patroni");
  }
  findings.ok(check, found);
}

}  // namespace

Result<void> check_replication(PgProbe& primary, Findings& findings) {
  Result<Replication> found = read_replication(primary);
  if (!found) return fail(found.error());
  judge_replication(std::move(*found), findings);
  return {};
}

Result<void> check_spare_standby(PgProbe& primary, bool has_patroni, Findings& findings) {
  constexpr std::string_view check = "standbys";
  const auto may_see = primary.row(ask_may_see_followers, 1);
  if (!may_see) return fail(may_see.error());
  if (may_see->front() != "t") {
    findings.note(check, "the user may not see the standbys",
                  "Grant it SELECT on pg_stat_replication and pg_replication_slots");
    return {};
  }
  const Result<Replication> found = read_replication(primary);
  if (!found) return fail(found.error());
  Findings of_commits;
  judge_replication(*found, of_commits);
  if (const Finding& finding = of_commits.all.front(); finding.severity != Severity::ok) {
    findings.add(std::min(finding.severity, Severity::warning), check, finding.found, finding.advice);
    return {};
  }
  const auto streaming = streaming_among(found->standbys, primary);
  if (!streaming) return fail(streaming.error());
  judge_spare(*streaming, StandbyNames::parse(found->setting), has_patroni, findings);
  return {};
}

}  // namespace armazem
