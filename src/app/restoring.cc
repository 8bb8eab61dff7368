#include "app/restoring.h"

#include <csignal>
#include <cstdio>
#include <thread>
#include <utility>

#include "adapters/rocksdb/restore.h"
#include "app/outbox_folder.h"
#include "app/tiers.h"
#include "archive/claim.h"
#include "archive/takeover.h"
#include "core/calendar.h"
#include "io/log.h"

namespace armazem {
namespace {

constexpr std::chrono::seconds progress_interval{2};
constexpr int takeovers_max = 3;

// The server has blocked these signals, and takes them only once it listens.
Result<void> check_for_interruption() {
  sigset_t pending;
  if (::sigpending(&pending) == 0 && (sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1)) {
    return fail(ErrorCode::unavailable, "the restore was interrupted");
  }
  return {};
}

// Applies the objects of a state, and gives `show` a line at the first one and then every few seconds.
struct ObjectApplier {
  const RestoreSteps::Apply& apply;
  void (*show)(const std::string& progress);
  std::uint64_t bytes = 0;
  MonotonicTime next_line = MonotonicTime::min();

  Result<void> operator()(const archive::OpenedObject& object, const archive::ObjectHead& last) {
    if (Result<void> goes_on = check_for_interruption(); !goes_on) return goes_on;
    bytes += object.entries.size();
    if (MonotonicClock::now() >= next_line) {
      next_line = MonotonicClock::now() + progress_interval;
      show(std::to_string(object.head.number - last.restore_from + 1) + " of " +
           std::to_string(last.number - last.restore_from + 1) + " objects, " + std::to_string(bytes >> 20) + " MiB");
    }
    Result<void> applied = apply(object.entries, object.head.record_format);
    if (!applied) return fail(std::move(applied.error()).with_context("object " + object_name(object.head.number)));
    return {};
  }
};

Result<void> try_takeover(const Settings& settings, archive::Takeover& takeover) {
  const auto pause = [] {
    std::this_thread::sleep_for(archive::Claim::step_interval);
    return check_for_interruption();
  };
  const auto fill = [&](const RestoreSteps::Apply& apply) {
    const ObjectApplier applier{apply, [](const std::string& done) { log::info("restoring", {{"done", done}}); }};
    return takeover.restore({applier, pause}, random_archive_id());
  };
  const auto finish = [&](const std::string& path, std::uint64_t position) -> Result<void> {
    const auto outbox = open_outbox(path);
    if (!outbox) return fail(outbox.error());
    return takeover.finish(**outbox, position, identity_of_outbox(path, place_of_archive(settings)));
  };
  return restore_in_place(settings.rocksdb, {fill, finish});
}

// Returns an empty text if the newest state is as young as that of a working archive.
std::string warning_of_age(const archive::ObjectHead& last, std::uint64_t now_ms) {
  if (now_ms <= last.state_ms() + archive::silence_ms_max) return "";
  const std::uint64_t minutes = (now_ms - last.state_ms()) / 60'000;
  const std::string age =
      minutes < 120 ? std::to_string(minutes) + " minutes" : std::to_string(minutes / 60) + " hours";
  return "the archive's newest state is " + age + " old. " +
         (last.occasion == archive::Occasion::stop
              ? "Its server stopped then. If it has run since, those writes are missing"
              : "If its server ran longer, the later writes are missing");
}

}  // namespace

Result<void> restore_and_take_over(const Settings& settings, const TimeSource& time) {
  const auto bucket = open_archive(settings, true);
  if (!bucket) return fail(bucket.error());
  const std::uint64_t begun_ms = time.wall_ms();
  for (int attempt = 1;; ++attempt) {
    archive::Takeover takeover(**bucket, settings.archive, time);
    Result<void> restored = try_takeover(settings, takeover);
    if (restored) {
      const archive::ObjectHead& last = takeover.last();
      log::info("restored", {{"state_of", rfc3339(last.state_ms())}, {"object", object_name(last.number)}});
      const std::string warning = warning_of_age(last, begun_ms);
      if (!warning.empty()) log::warn("the restored state is old", {{"reason", warning}});
    }
    if (!takeover.is_outdated() || attempt == takeovers_max) return restored;
    log::warn("the restore begins again", {{"reason", restored.error().message}});
  }
}

Result<std::string> restore_archive(const Settings& settings, const std::string& to,
                                    const archive::RestorePoint& point) {
  const auto bucket = open_archive(settings, true);
  if (!bucket) return fail(bucket.error());
  const Result<archive::ObjectHead> last = archive::choose_state(**bucket, point);
  if (!last) return fail(last.error());
  const std::string warning = point.time_ms || point.number ? "" : warning_of_age(*last, SystemTime().wall_ms());
  const auto fill = [&](const RestoreSteps::Apply& apply) {
    ObjectApplier applier{apply,
                          [](const std::string& done) { std::fprintf(stderr, "restoring: %s\n", done.c_str()); }};
    return archive::read_state(**bucket, *last, [&](const auto& object) { return applier(object, *last); });
  };
  if (Result<void> restored = restore_to(settings.rocksdb, to, {fill}); !restored) return fail(restored.error());
  if (!warning.empty()) std::fprintf(stderr, "armazem: warning: %s\n", warning.c_str());
  if (point.time_ms > last->state_ms() + archive::silence_ms_max) {
    std::fprintf(stderr, "armazem: warning: the archive has nothing from the minutes before %s\n",
                 rfc3339(*point.time_ms).c_str());
  }
  return "the state of " + rfc3339(last->state_ms()) + " (object " + object_name(last->number) + ")";
}

}  // namespace armazem
