#include "adapters/postgres/disk_checks.h"

#include "adapters/postgres/statements.h"

namespace armazem {
namespace {

constexpr const char* ask_checksums = "SELECT current_setting('data_checksums'), current_setting('cluster_name')";
constexpr const char* ask_damaged_reads = "SELECT COALESCE(sum(checksum_failures), 0) FROM pg_stat_database";

}  // namespace

void check_checksums(PgProbe& server, Findings& findings) {
  const auto row = server.row(ask_checksums, 2);
  if (!row) return;
  if ((*row)[0] == "on") {
    findings.ok("checksums", server.name() + " has data checksums");
    return;
  }
  // The operator's own server may be on storage that checks its blocks.
  const bool is_of_our_cluster = (*row)[1] == "armazem";
  findings.add(is_of_our_cluster ? Severity::warning : Severity::note, "checksums",
               server.name() + " has no data checksums, so it would serve a value that its disk has changed",
               "Turn them on, one node at a time: docs/cluster/disks.md");
}

void check_disk_faults(PgProbe& server, Severity severity, Findings& findings) {
  if (const auto reads = server.row(ask_damaged_reads, 1); reads && reads->front() != "0") {
    findings.add(severity, "damage", server.name() + " has found damaged pages in " + reads->front() + " reads",
                 "Rebuild that node: docs/cluster/disks.md");
  }
  if (const auto hanging = server.row(sql::find_hanging_commits.text, 1); hanging && !hanging->front().empty()) {
    findings.add(severity, "commits", hanging->front(), "Check the disks of the nodes: docs/cluster/disks.md");
  }
}

}  // namespace armazem
