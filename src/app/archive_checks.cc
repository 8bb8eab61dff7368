#include "app/archive_checks.h"

#include <sys/stat.h>

#include <algorithm>

#include "adapters/rocksdb/examination.h"
#include "adapters/rocksdb/restore.h"
#include "app/outbox_folder.h"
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
std::optional<archive::Outbox::State> outbox_state(const std::string& data) {
  const auto files = open_outbox(data);
  if (!files) return std::nullopt;
  archive::Outbox outbox(**files);
  return outbox.open() ? std::optional(outbox.state()) : std::nullopt;
}

bool is_of_another_server(const std::string& data, const archive::ObjectHead& newest) {
  if (!has_outbox(data)) return !is_unused_directory(data).value_or(true);
  const auto state = outbox_state(data);
  return state && state->newest.writer != newest.writer;
}

// A server that was killed has set no flag.
bool has_overdue_changes(const archive::Outbox::State& state, bool is_running, std::uint64_t now_ms) {
  return state.newest.position != state.sent.position &&
         (!is_running || now_ms > state.sent.time_ms + archive::silence_ms_max);
}

void report_archive_size(const archive::Verification& verified, bool keeps_versions, Findings& findings) {
  const std::uint64_t keep_ms = verified.spans.back().last.keep_ms;
  const std::string keep =
      keep_ms % 86'400'000 == 0 ? std::to_string(keep_ms / 86'400'000) + "d" : std::to_string(keep_ms / 1000) + "s";
  findings.ok("size",
              std::to_string(verified.bytes >> 20) + " MiB" + (keep_ms != 0 ? ", with a retention of " + keep : ""));
  if (!keeps_versions) return;
  findings.note("versions", "the bucket keeps versions, so pruning frees space only if it may delete them",
                "Allow s3:DeleteObjectVersion, or set a lifecycle rule with NoncurrentVersionExpiration and "
                "ExpiredObjectDeleteMarker");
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
  for (std::size_t i = 1; i < verified.spans.size(); ++i) {
    findings.note("gap",
                  "no state between " + rfc3339(verified.spans[i - 1].last.time_ms) + " and " +
                      rfc3339(verified.spans[i].first.time_ms) + " can be restored",
                  "The server's log of that time may say why. Later states do not depend on these");
  }
  if (!verified.is_complete) {
    findings.note("restorable", "all objects were listed, but the content of some older ones was not read",
                  "Raise --timeout");
  }
  for (const std::string& damage : verified.damage) {
    findings.warning("objects", damage, "Find out what changes the archive, such as a lifecycle rule");
  }
  if (verified.has_newest_state()) return findings.ok("newest", "all objects of the newest state are whole");
  findings.problem("newest", "the newest state cannot be restored",
                   "A running server makes a new full copy if an object is missing. If one is damaged, remove it "
                   "and restart the server");
}

}  // namespace

Findings examine_outbox(const Settings& settings, const TimeSource& time) {
  Findings findings;
  const std::string& data = settings.rocksdb.path;
  if (!has_outbox(data)) return findings;
  const archive::Outbox::State state = outbox_state(data).value_or(archive::Outbox::State());
  const bool is_running = is_in_use(data);
  if (has_outbox_flag(data, unsent_flag) || has_overdue_changes(state, is_running, time.wall_ms())) {
    const std::string found = "'" + data + "' has writes that its archive lacks, so this disk is still needed";
    const std::string advice =
        "Run its server with --archive until the lag is gone. To stop archiving for good, remove the folder 'outbox'";
    // If neither the server nor this command has the flag, that may be intended, and scripts rely on the exit code.
    const bool is_turned_off = settings.archive_url.empty() && !state.newest.follows_changes();
    is_turned_off ? findings.note("unsent", found, advice) : findings.warning("unsent", found, advice);
    return findings;
  }
  if (!is_running && state.newest.site != 0 && state.newest.occasion != archive::Occasion::stop) {
    findings.note("unsent", "the archive has not seen this server stop, so it may lack the last writes",
                  "Start and stop the server before you discard this disk");
  }
  if (settings.archive_url.empty()) {
    findings.note("setting", "this data directory has an archive, but --archive is not given",
                  "Give it to the server, and to this command");
  }
  return findings;
}

Findings examine_archive_place(const Settings& settings) {
  Findings findings;
  const auto bucket = open_archive(settings, false);
  if (const auto listed = bucket ? (*bucket)->first_after(object_number_max) : fail(bucket.error()); !listed) {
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
  report_archive_size(*verified, (*bucket)->keeps_versions(), findings);
  check_archive_lag(verified->spans.back().last.state_ms(), now_ms, findings);
  if (const std::string& data = settings.rocksdb.path; is_of_another_server(data, verified->spans.back().last)) {
    findings.problem("owner", "it is not written by the server of '" + data + "'", "Correct --archive or --data");
  }
  return findings;
}

}  // namespace armazem
