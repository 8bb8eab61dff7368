#include "adapters/postgres/disk_checks.h"

#include "adapters/postgres/statements.h"

namespace armazem {
namespace {

constexpr const char* ask_checksums = "SELECT current_setting('data_checksums')";
// A crash resets the count, but the node's guard remembers it (scripts/cluster/guard/damaged_pages.py).
constexpr const char* ask_damage =
    "SELECT (EXISTS (SELECT FROM pg_stat_database WHERE checksum_failures > 0) "
    "OR EXISTS (SELECT FROM pg_stat_activity WHERE application_name = 'armazem pages damaged'))::text";

}  // namespace

void check_checksums(PgProbe& server, Findings& findings) {
  const auto row = server.row(ask_checksums, 1);
  if (!row) return;
  if ((*row)[0] == "on") {
    findings.ok("checksums", server.name() + " has data checksums");
    return;
  }
  // A warning would change the exit code for every healthy cluster of an earlier release.
  findings.note("checksums",
                server.name() + " has no data checksums, so it would serve a value that its disk has changed",
                "Turn them on, one node at a time: docs/cluster/disks.md");
}

void check_disk_faults(PgProbe& server, Severity severity, Findings& findings) {
  if (const auto damage = server.row(ask_damage, 1); damage && damage->front() == "true") {
    findings.add(severity, "damage", server.name() + " has read damaged pages",
                 "Rebuild that node: docs/cluster/disks.md");
  }
  if (const auto hanging = server.row(sql::find_hanging_commits.text, 1); hanging && !hanging->front().empty()) {
    findings.add(severity, "commits", hanging->front(), "Check the disks of the nodes: docs/cluster/disks.md");
  }
}

}  // namespace armazem
