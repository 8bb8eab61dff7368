#include "app/redis_server.h"

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <thread>
#include <tuple>

#include "adapters/rocksdb/examination.h"
#include "app/archiving.h"
#include "app/machine_sizes.h"
#include "app/open_ports.h"
#include "app/process_files.h"
#include "app/redis_server_settings.h"
#include "app/tiers.h"
#include "drop_in/data_folder.h"
#include "io/log.h"

namespace armazem {
namespace {

// A load can end at any moment, and begins again at the next start. All threads have these signals blocked.
void end_at_signal(const std::stop_token& is_ready) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGTERM, SIGINT}) sigaddset(&signals, signal);
  constexpr timespec period{0, 10'000'000};
  while (!is_ready.stop_requested()) {
    if (sigtimedwait(&signals, nullptr, &period) <= 0) continue;
    log::warn("stopped before the store was ready");
    std::_Exit(0);
  }
}

Result<io::File> prepare_redis_folder(const Settings& settings) {
  const RedisServerSettings& redis = *settings.as_redis;
  const auto restore = [&settings]() -> Result<void> {
    const Result<void> prepared = prepare_for_archive(settings, SystemTime());
    if (prepared) return {};
    return fail(prepared.error().code, "ARMAZEM_ARCHIVE: " + prepared.error().message +
                                           ". Here, flags are variables, such as ARMAZEM_RESTORE_IF_EMPTY=true");
  };
  drop_in::FolderOptions options{
      .files = redis.files,
      .store = (std::filesystem::weakly_canonical(std::filesystem::absolute(settings.rocksdb.path)) / "").parent_path(),
      .maker = embedded_store_maker(settings),
      .restore = restore,
      .is_archive_empty = [&settings] { return is_archive_empty(settings).value_or(false); },
      .check = [&settings] { return check_data_directory(settings.rocksdb); },
      .replay = {settings.value_bytes_max, settings.group_commit.page_bytes, redis.files.may_be_torn},
      .room_bytes_min = settings.is_reserve_given ? 0 : 2 * reserve_bytes_min,
      .accepts_losses = redis.accepts_losses,
      .keep = redis.keep,
      .usual_folders = {}};
  if (redis.is_in_image)
    options.usual_folders = {"/data", "/bitnami", "/var/lib/redis", "/var/lib/valkey", "/var/lib/armazem"};
  const std::jthread watcher(end_at_signal);
  return drop_in::prepare_store(options);
}

}  // namespace

Result<void> serve_as_redis(const Settings& settings, const WaitForEnd& wait_for_end) {
  const RedisServerSettings& redis = *settings.as_redis;
  if (!redis.ignored.empty()) log::info("these directives have no effect here", {{"directives", redis.ignored}});
  for (const std::string& warning : redis.warnings) log::warn(warning);
  // One that restores may do so while its predecessor still has the ports.
  const bool may_restore =
      settings.restores_if_empty && !std::filesystem::exists(std::filesystem::path(settings.rocksdb.path) / "CURRENT");
  if (Result<void> free = may_restore ? Result<void>() : check_ports_are_free(settings); !free) return free;
  const Result<io::File> lock = prepare_redis_folder(settings);
  if (!lock) return fail(lock.error());
  const PidFile pid_file(redis.pid_file);
  Settings fitted = settings;
  fit_reserve_to_volume(fitted);
  return serve(fitted, [&](const auto& look_after) {
    log::info("Ready to accept connections");  // Scripts and test libraries wait for these words.
    return wait_for_end([&](bool force) {
      std::ignore = log_to_file(redis.log_file);  // If the new file cannot be opened yet, the old one gets the lines.
      look_after(force);
    });
  });
}

void note_http_port(const Settings& settings, std::uint16_t port) {
  if (settings.store != StoreKind::rocksdb) return;
  const std::filesystem::path path = std::filesystem::path(settings.rocksdb.path) / http_port_file;
  ::unlink(path.c_str());
  if (settings.as_redis && port != 0) std::ofstream(path) << port << '\n';
}

}  // namespace armazem
