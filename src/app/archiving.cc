#include "app/archiving.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <limits>
#include <system_error>
#include <utility>

#include "adapters/rocksdb/restore.h"
#include "app/outbox_folder.h"
#include "app/restoring.h"
#include "app/tiers.h"
#include "archive/archiver.h"
#include "archive/search.h"
#include "cli/server_commands.h"
#include "core/calendar.h"
#include "io/file.h"
#include "io/log.h"

namespace armazem {
namespace {

constexpr std::chrono::seconds slow_archive_after{6};
constexpr std::chrono::minutes first_contact_time_max{10};  // It exceeds the timeouts and retries of S3.
constexpr std::string_view without_archive_flag =
    "this data directory has an archive, but --archive is not given, so new writes have no second copy";
constexpr std::string_view how_to_restore =
    "To get the archive's data instead, move the data directory away and start with --restore-if-empty";

// It stands in for an archiver that cannot run, so that the alert and the console report that.
class OmittedArchive final : public archive::SecondCopy {
 public:
  explicit OmittedArchive(std::string_view reason) : reason_(reason) {}

  [[nodiscard]] std::optional<std::string> trouble() const override { return reason_; }
  [[nodiscard]] std::optional<std::uint64_t> mark() override { return std::nullopt; }

 private:
  const std::string reason_;
  const MonotonicTime begun_ = MonotonicClock::now();
  Reading lag_{archive::lag_metric, archive::lag_metric_help,
               [this] { return std::chrono::duration<double>(MonotonicClock::now() - begun_).count(); }};
};

std::filesystem::path path_of_refusal(const std::string& data) { return std::filesystem::path(data) / refused_file; }

// A container is started again whatever its exit code. Without the file, it would ask until the owner is down.
[[noreturn]] void end_as_refused(const std::string& data, const std::string& reason) {
  const std::filesystem::path note = path_of_refusal(data);
  const Result<io::File> file = io::File::open(note, O_WRONLY | O_CREAT);
  if (const Result<void> noted = file ? io::sync_path(data) : fail(file.error()); !noted) {
    log::warn("the next start will ask again", {{"reason", noted.error().message}});
  }
  const std::string advice =
      "for a drill, use 'armazem restore', which only reads. A copy keeps its data, and needs a new, empty archive. If "
      "this server is to replace the other, stop that one, and run: rm '" +
      note.string() + "'";
  log::error("this server stops, because the archive is not its own", {{"reason", reason}, {"advice", advice}});
  std::_Exit(exit_usage);
}

[[noreturn]] void end_as_replaced(const std::string& data, const Error& why) {
  if (why.message != archive::of_other_store) set_outbox_flag(data, replaced_flag, true);  // A typo proves no rival.
  set_outbox_flag(data, continue_flag, false);
  if (archive::is_refusal(why)) end_as_refused(data, why.message);
  const std::string advice =
      "its data is kept; to use it, give it a new, empty archive. " + std::string(how_to_restore);
  log::error("this server stops, because the archive is not its own", {{"reason", why.message}, {"advice", advice}});
  std::_Exit(exit_usage);  // No further write may be acknowledged, and all that were are durable.
}

// Following links touches the archive, whose mount may hang.
Result<void> check_outside_of_data(const Settings& settings, bool follows_links) {
  if (settings.archive_url.starts_with("s3://")) return {};
  const auto resolved = [follows_links](const std::string& path) {
    std::error_code unknown;
    if (follows_links) return std::filesystem::canonical(path, unknown);
    return (std::filesystem::absolute(path, unknown) / "").lexically_normal().parent_path();
  };
  const std::filesystem::path archive = resolved(settings.archive_url);
  const std::filesystem::path data = resolved(settings.rocksdb.path);
  if (archive.empty() || data.empty() || std::ranges::mismatch(data, archive).in1 != data.end()) return {};
  // A link in the data directory may lead to another disk.
  if (!follows_links) return check_outside_of_data(settings, true);
  return fail(ErrorCode::invalid_argument, "it lies in the data directory. Put it on another disk");
}

// Runs a call that the start cannot do without. Nothing interrupts a mount that hangs, so then the process ends.
template <class Call>
auto await_archive(const Settings& settings, Call call) {
  auto result = std::async(std::launch::async, std::move(call));
  if (result.wait_for(slow_archive_after) == std::future_status::ready) return result.get();
  log::warn("the start waits for the archive", {{"archive", settings.archive_url}});
  if (result.wait_for(first_contact_time_max) == std::future_status::ready) return result.get();
  log::error("cannot start", {{"reason", "the archive does not answer. Look for a mount that hangs"}});
  std::_Exit(exit_failure);
}

}  // namespace

Result<bool> is_archive_empty(const Settings& settings) {
  if (settings.archive_url.empty()) return true;
  const auto bucket = open_archive(settings, true);
  if (!bucket) return fail(bucket.error());
  const Result<std::uint64_t> oldest = await_archive(settings, [&] {
    const Result<void> outside = check_outside_of_data(settings, true);
    return outside ? archive::oldest_number(**bucket) : fail(outside.error());
  });
  return oldest ? Result<bool>(*oldest == 0) : fail(oldest.error());
}

Result<void> prepare_for_archive(const Settings& settings, const TimeSource& time) {
  if (settings.archive_url.empty()) return {};
  const std::string& path = settings.rocksdb.path;
  if (Result<void> outside = check_outside_of_data(settings, false); !outside) return outside;
  if (Result<void> moved = finish_restore_in_place(path); !moved) return moved;
  struct stat refusal{};
  const bool was_refused = ::stat(path_of_refusal(path).c_str(), &refusal) == 0;
  if (has_outbox(path) && !was_refused) return {};

  const Result<bool> is_empty = is_archive_empty(settings);
  if (!is_empty) return fail(is_empty.error());
  const Result<bool> is_unused = is_unused_directory(path);
  if (!is_unused) return fail(is_unused.error());
  if (*is_empty) {
    if (*is_unused && settings.restores_if_empty) log::warn("the archive is empty, so a new, empty store begins");
    std::error_code error;
    if (was_refused) std::filesystem::remove(path_of_refusal(path), error);
    return io::file_result(error, "remove", path_of_refusal(path));
  }
  if (was_refused) {
    const std::string date = rfc3339(static_cast<std::uint64_t>(refusal.st_mtime) * 1000);
    end_as_refused(path, "another server refused this data directory the archive at " + date);
  }
  if (!*is_unused) {
    return fail(ErrorCode::precondition, "it belongs to another store than the one in '" + path +
                                             "'. Give this one a new, empty archive. A backup or the result of "
                                             "'armazem restore' needs one, too. " +
                                             std::string(how_to_restore));
  }
  if (!settings.restores_if_empty) {
    return fail(ErrorCode::precondition, "it holds a store, but the data directory '" + path +
                                             "' is empty. To continue from the archive, add --restore-if-empty");
  }
  Result<void> restored = restore_and_take_over(settings, time);
  if (!restored && archive::is_refusal(restored.error())) end_as_refused(path, restored.error().message);
  return restored;
}

Result<std::unique_ptr<archive::SecondCopy>> start_archiver(const Settings& settings, ArchiveSource& source,
                                                            const TimeSource& time) {
  const std::string& path = settings.rocksdb.path;
  if (settings.archive_url.empty() && !has_outbox(path)) return nullptr;
  auto files = open_outbox(path);
  if (!files) return fail(std::move(files.error()));
  auto outbox = std::make_unique<archive::Outbox>(**files);
  Result<void> opened = outbox->open();
  if (settings.archive_url.empty()) {
    log::warn(without_archive_flag);
    set_outbox_flag(path, unsent_flag, true);
    // If this fails, the missing logs show the gap.
    if (opened) opened = outbox->add_gap(time.wall_ms(), outbox->state().newest.age_ms);
    return std::make_unique<OmittedArchive>(without_archive_flag);
  }
  if (!opened && !has_outbox_flag(path, replaced_flag)) {
    log::error("the archive does not work, so new writes have no second copy", {{"reason", opened.error().message}});
    // It releases all that will ever be written. If the outbox can be read again, the missing logs show the gap.
    source.release(std::numeric_limits<std::uint64_t>::max());
    set_outbox_flag(path, unsent_flag, true);
    return std::make_unique<OmittedArchive>(opened.error().message);
  }
  if (!opened) return fail(std::move(opened.error()));
  auto bucket = open_archive(settings, false);
  if (!bucket) return fail(std::move(bucket.error()));
  archive::Archiver::Parts parts{std::move(*bucket),
                                 std::move(*files),
                                 std::move(outbox),
                                 std::bind_front(end_as_replaced, path),
                                 std::bind_front(set_outbox_flag, path, unsent_flag),
                                 identity_of_outbox(path, place_of_archive(settings)),
                                 open_mark_file(path),
                                 open_start_notes(path)};
  auto archiver = std::make_unique<archive::Archiver>(std::move(parts), source, settings.archive, time);
  const auto start = [&] { return archiver->start(has_outbox_flag(path, replaced_flag)); };
  if (Result<void> started = await_archive(settings, start); !started) {
    if (archive::means_replaced(started.error())) end_as_replaced(path, started.error());
    return fail(std::move(started.error()));
  }
  set_outbox_flag(path, replaced_flag, false);
  set_outbox_flag(path, continue_flag, false);
  log::info("archiving",
            {{"archive", settings.archive_url}, {"keep_seconds", archiver->keep() / std::chrono::seconds(1)}});
  return archiver;
}

}  // namespace armazem
