// Opens a database: RocksDB, then the log, and what a new or older directory lacks. Declared in engine.h.
#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/change_log.h"
#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/known_logs.h"
#include "adapters/rocksdb/old_changes.h"
#include "adapters/rocksdb/opened_into.h"

namespace armazem::rocks {
namespace {

Result<void> opening_result(const RocksdbOptions& options, const rocksdb::Status& status) {
  return status.ok() ? Result<void>() : fail(open_error(options.path, status));
}

// RocksDB replays its own log, which only older formats have written, and turns it into tables.
rocksdb::Status open_for_writing(const std::string& path, Engine& engine) {
  std::vector<std::string> names;
  rocksdb::DB::ListColumnFamilies(engine.settings, path, &names).PermitUncheckedError();  // A new database has none.
  for (std::size_t family = 0; family < family_count; ++family) {
    if (family != old_changes_at) names.push_back(engine.wanted[family].name);
  }
  engine.settings.create_missing_column_families = true;
  return engine.open_families(names, [&](const auto& families, auto* handles) {
    return rocksdb::DB::Open(engine.settings, path, families, handles, OpenedInto(engine.db));
  });
}

// To a table at once, so that the database is known as ours.
Result<void> begin_backup(const RocksdbOptions& options, const Engine& engine) {
  rocksdb::WriteBatch meta;
  rocksdb::Status status = stage_format(engine, meta);
  if (status.ok()) status = stage_backup_mark(engine, meta);
  if (status.ok()) status = engine.write_unlogged(meta);
  if (status.ok()) status = engine.flush({meta_at});
  return opening_result(options, status);
}

// The format's number changes in the same step as the first checkpoint. Until then, each opening does all of this again.
Result<void> begin_log(const RocksdbOptions& options, OpenMode mode, Engine& engine) {
  Result<FoundLog> found = replay_log(options.path, engine, Replay::for_writing);
  if (!found) return fail(std::move(found.error()));
  Result<bool> keeps_name = found->checkpoint.has_value();
  if (!found->checkpoint && engine.has(old_changes_at)) keeps_name = move_old_changes(engine, options, *found);
  if (!keeps_name) return fail(std::move(keeps_name.error()));

  rocksdb::WriteBatch meta;
  rocksdb::Status status = engine.write_back->spill(all_parts);
  if (status.ok()) status = stage_format(engine, meta);
  if (status.ok() && !*keeps_name) status = meta.Put(engine.meta(), change_log_id_key, random_name());
  if (status.ok() && mode == OpenMode::first) status = stage_first_noted_time(engine, meta);
  if (status.ok()) status = engine.log->begin(*found, meta);
  return opening_result(options, status);
}

// Formats before 7 kept RocksDB's logs for the archive in a folder.
Result<void> remove_what_older_formats_left(const RocksdbOptions& options, Engine& engine) {
  remove_notes_of_logs(options.path, *engine.env);
  std::error_code ignored;  // The next start tries again.
  std::filesystem::remove_all(options.path + "/unread", ignored);
  if (!engine.has(old_changes_at)) return {};
  rocksdb::ColumnFamilyHandle* const changes = std::exchange(engine.families[old_changes_at], nullptr);
  const rocksdb::Status status = engine.db->DropColumnFamily(changes);
  engine.db->DestroyColumnFamilyHandle(changes).PermitUncheckedError();
  return opening_result(options, status);
}

}  // namespace

Result<std::unique_ptr<Engine>> Engine::open(const RocksdbOptions& options, OpenMode mode,
                                             const std::shared_ptr<rocksdb::EventListener>& listener) {
  auto engine = std::make_unique<Engine>(options);
  rocksdb::DBOptions& settings = engine->settings;
  settings.listeners.push_back(engine->blocks);
  if (options.keeps_logs) engine->history->set_released(0);
  if (mode == OpenMode::read_only) {
    const Result<bool> is_unfinished = open_and_check(options.path, *engine, Replay::in_memory);
    if (!is_unfinished) return fail(is_unfinished.error());
    if (*is_unfinished) return fail(ErrorCode::unavailable, "the creation of the database was interrupted");
    engine->blocks->add_earlier_tables(*engine->db);
    return engine;
  }
  Result<void> done;
  if (mode != OpenMode::again) {
    const Result<bool> creates = prepare_directory(options);
    if (!creates) return fail(creates.error());
    settings.create_if_missing = *creates;
    done = opening_result(options, number_files_by_the_clock(options.path, *engine->env));
  }
  if (listener) {
    settings.listeners.push_back(listener);
    engine->write_back->on_stop = [listener](rocksdb::Status cause) {
      listener->OnBackgroundError(rocksdb::BackgroundErrorReason::kFlush, &cause);
    };
  }
  if (mode != OpenMode::backup) engine->log = std::make_unique<Log>(*engine, options);
  engine->must_record_start = options.records_start;
  if (done) done = opening_result(options, open_for_writing(options.path, *engine));
  if (done) done = mode == OpenMode::backup ? begin_backup(options, *engine) : begin_log(options, mode, *engine);
  if (done) done = remove_what_older_formats_left(options, *engine);
  if (!done) return fail(std::move(done.error()));
  engine->blocks->add_earlier_tables(*engine->db);
  return engine;
}

}  // namespace armazem::rocks
