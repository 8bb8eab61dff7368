#include "app/archive_checks.h"

#include <sys/stat.h>

#include <algorithm>

#include "adapters/rocksdb/restore.h"
#include "app/tiers.h"
#include "archive/outbox.h"
#include "archive/verification.h"
#include "core/calendar.h"

namespace armazem {
namespace {

void check_archive_place(const Settings& settings, Findings& findings) {
  struct stat archive{};
  struct stat data{};
  if (::stat(settings.archive_url.c_str(), &archive) == 0 && ::stat(settings.rocksdb.path.c_str(), &data) == 0 &&
      archive.st_dev == data.st_dev) {
    findings.warning("place", "it is on the same file system as the data, so one disk can lose both",
                     "Put --archive on another disk, or into a bucket");
  }
}

// A running server changes its outbox, so one that cannot be read proves nothing.
bool is_of_another_server(const std::string& data, const archive::ObjectHead& newest) {
  if (!has_outbox(data)) return !is_unused_directory(data).value_or(true);
  const auto files = open_outbox(data);
  if (!files) return false;
  archive::Outbox outbox(**files);
  return outbox.open() && outbox.state().newest.writer != newest.writer;
}

void check_archive_lag(std::uint64_t newest_ms, std::uint64_t now_ms, Findings& findings) {
  const std::uint64_t seconds = (now_ms - std::min(now_ms, newest_ms)) / 1000;
  const std::string found = "the newest state that can be restored is " + std::to_string(seconds) + " s old";
  if (seconds <= archive::silence_ms_max / 1000) return findings.ok("lag", found);
  findings.warning("lag", found, "If its server runs, look for 'archive' in its log");
}

void report_archive_content(const archive::Verification& verified, Findings& findings) {
  for (const auto& [first, last] : verified.spans) {
    findings.ok("restorable", "from " + rfc3339(first.time_ms) + " to " + rfc3339(last.time_ms) + " (objects " +
                                  object_name(first.number) + " to " + object_name(last.number) + ")");
  }
  if (!verified.is_complete) {
    findings.note("restorable",
                  "the times before the last of these spans were not all verified; a restore may still find them",
                  "Raise --timeout");
  }
  for (const std::string& damage : verified.damage) {
    findings.warning("objects", damage, "Find out what changes the archive, such as a lifecycle rule");
  }
  if (verified.has_newest_state()) return findings.ok("newest", "all objects of the newest state are whole");
  findings.problem("newest", "the newest state cannot be restored",
                   "If the server is making a full copy, wait for it. Otherwise give it a new, empty archive");
}

}  // namespace

Findings examine_archive_place(const Settings& settings) {
  Findings findings;
  const auto bucket = open_archive(settings, false);
  if (const auto listed = bucket ? (*bucket)->first_after(0) : fail(bucket.error()); !listed) {
    findings.problem("connection", listed.error().message, "Nothing can be sent or restored until this works");
    return findings;
  }
  findings.ok("connection", settings.archive_url);
  check_archive_place(settings, findings);
  return findings;
}

Findings examine_archive(const Settings& settings, const TimeSource& time, std::chrono::milliseconds time_for_older) {
  Findings findings;
  const std::uint64_t now_ms = time.wall_ms();
  std::optional<MonotonicTime> end;
  const auto goes_on = [&] {
    if (!end) end = time.now() + time_for_older;
    return time.now() < *end;
  };
  const auto bucket = open_archive(settings, true);
  const Result<archive::Verification> verified = bucket ? archive::verify(**bucket, goes_on) : fail(bucket.error());
  if (!verified) {
    findings.problem("objects", verified.error().message, "Nothing can be restored until this works");
    return findings;
  }
  if (verified->newest == 0) {
    findings.warning("newest", "the archive is empty, so nothing can be restored", "Start the server with --archive");
    return findings;
  }
  report_archive_content(*verified, findings);
  if (verified->spans.empty()) return findings;
  check_archive_lag(verified->spans.back().last.state_ms(), now_ms, findings);
  if (const std::string& data = settings.rocksdb.path; is_of_another_server(data, verified->spans.back().last)) {
    findings.problem("owner", "it is not written by the server of '" + data + "'", "Correct --archive or --data");
  }
  return findings;
}

}  // namespace armazem
