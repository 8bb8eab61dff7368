#include "app/archiving.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <random>
#include <system_error>
#include <utility>

#include "adapters/rocksdb/restore.h"
#include "app/tiers.h"
#include "cli/server_commands.h"
#include "core/calendar.h"
#include "io/log.h"

namespace armazem {
namespace {

constexpr std::chrono::seconds progress_interval{2};

std::uint64_t random_id() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>()(device);
}

// A container is started again whatever its exit code. With this file, it serves only after a successful check.
std::string replaced_mark(const std::string& data) { return data + "/outbox/REPLACED"; }

[[noreturn]] void end_as_replaced(const std::string& data, const Error& why) {
  std::ofstream(replaced_mark(data)) << why.message << '\n';
  log::error("this server stops, because the archive is not its own",
             {{"reason", why.message}, {"advice", "its data is kept; to use it, give it a new, empty archive"}});
  std::_Exit(exit_usage);  // No further write may be acknowledged, and all that were are durable.
}

// The server has blocked these signals, and takes them only once it listens.
bool is_asked_to_stop() {
  sigset_t pending;
  return ::sigpending(&pending) == 0 && (sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1);
}

// Reads the state of `last`, and gives `show` a line at the first object and then every few seconds.
Result<void> fill_with_state(Bucket& bucket, const archive::ObjectHead& last, const RestoreSteps::Apply& apply,
                             void (*show)(const std::string& progress)) {
  std::uint64_t bytes = 0;
  MonotonicTime next_line = MonotonicTime::min();
  return archive::read_state(bucket, last, [&](const archive::OpenedObject& object) -> Result<void> {
    if (is_asked_to_stop()) return fail(ErrorCode::unavailable, "the restore was interrupted");
    bytes += object.entries.size();
    if (MonotonicClock::now() >= next_line) {
      next_line = MonotonicClock::now() + progress_interval;
      show(std::to_string(object.head.number - last.restore_from + 1) + " of " +
           std::to_string(last.number - last.restore_from + 1) + " objects, " + std::to_string(bytes >> 20) + " MiB");
    }
    Result<void> applied = apply(object.entries, object.head.record_format);
    if (!applied) return fail(std::move(applied.error()).with_context("object " + object_name(object.head.number)));
    return {};
  });
}

// The number is claimed last. So a restore that fails leaves a running server alone, and a busy one keeps its archive.
Result<void> restore_and_take_over(const Settings& settings, Bucket& bucket, const TimeSource& time) {
  const Result<archive::ObjectHead> last = archive::choose_state(bucket, {});
  if (!last) return fail(last.error());
  const auto fill = [&](const RestoreSteps::Apply& apply) {
    return fill_with_state(bucket, *last, apply,
                           [](const std::string& done) { log::info("restoring", {{"done", done}}); });
  };
  bool has_lost = false;
  const auto claim = [&](const std::string& path, std::uint64_t position) -> Result<void> {
    const auto outbox = open_outbox(path);
    if (!outbox) return fail(outbox.error());
    Result<void> taken = archive::take_over(bucket, **outbox, *last, position, random_id(), time.wall_ms());
    has_lost = !taken && archive::means_replaced(taken.error());
    return taken;
  };
  Result<void> restored = restore_in_place(settings.rocksdb, {fill, claim});
  if (has_lost) {
    log::error("cannot start", {{"reason", "another server still writes to the archive. Stop it first"}});
    std::_Exit(exit_usage);
  }
  if (restored) log::info("restored", {{"state_of", rfc3339(last->state_ms())}, {"object", object_name(last->number)}});
  return restored;
}

bool lies_in_data_directory(const Settings& settings) {
  std::error_code unknown;
  const std::filesystem::path archive = std::filesystem::canonical(settings.archive_url, unknown);
  const std::filesystem::path data = std::filesystem::canonical(settings.rocksdb.path, unknown);
  return !archive.empty() && !data.empty() && std::ranges::mismatch(data, archive).in1 == data.end();
}

}  // namespace

Result<void> prepare_for_archive(const Settings& settings, const TimeSource& time) {
  if (settings.archive_url.empty()) return {};
  const std::string& path = settings.rocksdb.path;
  if (lies_in_data_directory(settings)) {
    return fail(ErrorCode::invalid_argument, "it lies in the data directory. Put it on another disk");
  }
  if (Result<void> moved = finish_restore_in_place(path); !moved) return moved;
  if (has_outbox(path)) return {};

  const auto bucket = open_archive(settings, true);
  const auto oldest = bucket ? (*bucket)->first_after(0) : fail(bucket.error());
  if (!oldest) return fail(oldest.error());
  const Result<bool> is_unused = is_unused_directory(path);
  if (!is_unused) return fail(is_unused.error());
  if (!*oldest) {
    if (*is_unused && settings.restores_if_empty) log::warn("the archive is empty, so a new, empty store begins");
    return {};
  }
  if (!*is_unused) {
    return fail(ErrorCode::precondition, "it belongs to another store than the one in '" + path +
                                             "'. Give this one a new, empty archive. A backup or the result of "
                                             "'armazem restore' needs one, too");
  }
  if (settings.restores_if_empty) return restore_and_take_over(settings, **bucket, time);
  return fail(ErrorCode::precondition, "it holds a store, but the data directory '" + path +
                                           "' is empty. To continue from the archive, add --restore-if-empty");
}

Result<std::unique_ptr<archive::Archiver>> start_archiver(const Settings& settings, ArchiveSource& source,
                                                          const TimeSource& time) {
  const std::string& path = settings.rocksdb.path;
  if (settings.archive_url.empty()) {
    source.release(std::nullopt);  // An earlier run with an archive may have kept logs.
    if (!has_outbox(path)) return nullptr;
  }
  auto files = open_outbox(path);
  if (!files) return fail(std::move(files.error()));
  auto outbox = std::make_unique<archive::Outbox>(**files);
  Result<void> opened = outbox->open();
  if (settings.archive_url.empty()) {
    log::warn("this data directory has an archive, but --archive is not given, so new writes have no second copy");
    // If this fails, the missing logs show the gap.
    if (opened) opened = outbox->add_gap(time.wall_ms(), outbox->state().newest.age_ms);
    return nullptr;
  }
  if (!opened) return fail(std::move(opened.error()));
  auto bucket = open_archive(settings, false);
  if (!bucket) return fail(std::move(bucket.error()));
  archive::Archiver::Parts parts{std::move(*bucket), std::move(*files), std::move(outbox),
                                 std::bind_front(end_as_replaced, path)};
  auto archiver = std::make_unique<archive::Archiver>(std::move(parts), source, settings.archive, time);
  std::error_code ignored;
  const bool was_replaced = std::filesystem::exists(replaced_mark(path), ignored);
  if (Result<void> started = archiver->start(random_id(), was_replaced); !started) {
    if (archive::means_replaced(started.error())) end_as_replaced(path, started.error());
    return fail(std::move(started.error()));
  }
  std::filesystem::remove(replaced_mark(path), ignored);
  log::info("archiving", {{"archive", settings.archive_url}});
  return archiver;
}

Result<void> restore_data(const Settings& settings, const std::string& to, const archive::RestorePoint& point) {
  const auto bucket = open_archive(settings, true);
  if (!bucket) return fail(bucket.error());
  const Result<archive::ObjectHead> last = archive::choose_state(**bucket, point);
  if (!last) return fail(last.error());
  const auto fill = [&](const RestoreSteps::Apply& apply) {
    return fill_with_state(**bucket, *last, apply,
                           [](const std::string& done) { std::fprintf(stderr, "restoring: %s\n", done.c_str()); });
  };
  if (Result<void> restored = restore_to(settings.rocksdb, to, {fill}); !restored) return restored;
  if (point.time_ms > last->state_ms() + archive::silence_ms_max) {
    std::fprintf(stderr, "armazem: warning: the archive has nothing from the minutes before %s\n",
                 rfc3339(*point.time_ms).c_str());
  }
  std::printf("restored the state of %s (object %s) in %s\n", rfc3339(last->state_ms()).c_str(),
              object_name(last->number).c_str(), to.c_str());
  return {};
}

}  // namespace armazem
