// RocksDB does not record which of its logs is the newest. If that file is deleted or emptied, the database opens without
// the writes in it. So after the first synced write to each log, the file SYNCED gets that write's sequence number. It
// is never ahead of what is durable. Declared in engine.h.
#include <rocksdb/env.h>

#include <algorithm>
#include <string>
#include <vector>

#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/log_files.h"
#include "core/text.h"

namespace armazem::rocks {
namespace {

std::string mark_path(const std::string& directory) { return directory + "/SYNCED"; }

// The database has at least one.
std::string newest_log(const std::string& directory, const Engine& engine) {
  std::vector<std::string> names;
  if (!engine.env->GetChildren(directory, &names).ok() || names.empty()) return "*.log";
  return std::ranges::max(names, {}, log_number);
}

}  // namespace

bool mark_synced(const std::string& path, const Engine& engine) {
  const std::string unfinished = mark_path(path) + ".new";
  const std::string sequence = std::to_string(engine.db->GetLatestSequenceNumber());
  constexpr bool synced = true;
  return rocksdb::WriteStringToFile(engine.env.get(), sequence, unfinished, synced).ok() &&
         engine.env->RenameFile(unfinished, mark_path(path)).ok();
}

Result<void> check_synced_mark(const std::string& path, const Engine& engine) {
  std::string text;
  if (!rocksdb::ReadFileToString(engine.env.get(), mark_path(path), &text).ok()) return {};
  if (parse_digits<std::uint64_t>(text).value_or(0) <= engine.db->GetLatestSequenceNumber()) return {};
  return fail(ErrorCode::data_damaged,
              "data directory '" + path +
                  "': the database is damaged, and acknowledged writes are lost: the log file " +
                  newest_log(path, engine) +
                  " was emptied, or a newer one is missing. Nothing was changed. Put the file back, or restore the "
                  "whole directory from a copy. To start without these writes, delete " +
                  mark_path(path));
}

}  // namespace armazem::rocks
