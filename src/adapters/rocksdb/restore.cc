#include "adapters/rocksdb/restore.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

#include "adapters/rocksdb/database_source.h"
#include "adapters/rocksdb/new_directory.h"

namespace armazem {
namespace {

namespace fs = std::filesystem;
using namespace rocks;

constexpr const char* restored_folder = "from-archive";

Result<void> apply_entries(UnloggedWriter& writer, std::string_view entries, std::uint64_t format) {
  if (format > database_format) {
    return fail(ErrorCode::precondition, "its data has format " + std::to_string(format) +
                                             ", and this program knows up to " + std::to_string(database_format) +
                                             ". Use the newer program that wrote it");
  }
  for (ByteReader in(entries); !in.rest().empty();) {
    const ArchiveEntry entry = ArchiveEntry::read_from(in);
    if (!in.ok() || !is_archived(entry)) return fail(ErrorCode::data_damaged, "it has an entry of an unknown kind");
    const rocksdb::Status status = writer.write(archived_families[entry.family], entry.key, entry.value);
    if (!status.ok()) return fail(to_error(status, "writing the restored data"));
  }
  return {};
}

// Returns its last sequence number.
Result<std::uint64_t> fill_database(const RocksdbOptions& options, const fs::path& path, const RestoreSteps& steps) {
  const auto target = create_database(options, path);
  if (!target) return fail(target.error());
  UnloggedWriter writer(**target);
  const Result<void> filled = steps.fill(std::bind_front(apply_entries, std::ref(writer)));
  if (!filled) return fail(filled.error());
  if (const auto status = writer.finish(); !status.ok()) return fail(to_error(status, "writing the restored data"));
  return (*target)->db->GetLatestSequenceNumber();
}

// A missing directory has none.
Result<std::vector<std::string>> names_in_directory(const fs::path& path) {
  std::vector<std::string> names;
  std::error_code error;
  for (fs::directory_iterator entry(path, error), end; !error && entry != end; entry.increment(error)) {
    names.push_back(entry->path().filename());
  }
  if (!error || error == std::errc::no_such_file_or_directory) return names;
  return unfit_directory(path, "cannot be read: " + error.message());
}

}  // namespace

Result<void> restore_to(const RocksdbOptions& options, const std::string& to, const RestoreSteps& steps) {
  return write_new_directory(to, options.path, [&](const fs::path& path) -> Result<void> {
    const Result<std::uint64_t> position = fill_database(options, path, steps);
    if (!position) return fail(position.error());
    const Result<void> finished = steps.finish ? steps.finish(path, *position) : Result<void>();
    return finished ? sync_directory(path) : finished;
  });
}

Result<bool> is_unused_directory(const std::string& path) {
  const auto names = names_in_directory(path);
  if (!names) return fail(names.error());
  return std::ranges::all_of(*names, [](const std::string& name) {
    return name == "lost+found" || name == refused_file || name == fs::path(restored_folder).concat(partial_suffix);
  });
}

Result<void> restore_in_place(const RocksdbOptions& options, const RestoreSteps& steps) {
  const Result<void> restored = restore_to(options, fs::path(options.path) / restored_folder, steps);
  return restored ? finish_restore_in_place(options.path) : restored;
}

Result<void> finish_restore_in_place(const std::string& path) {
  const fs::path to(path);
  const fs::path from = to / restored_folder;
  std::error_code error;
  if (fs::exists(to / "CURRENT", error) || error || !fs::exists(from / "CURRENT", error)) return {};
  const auto names = names_in_directory(from);
  if (!names) return fail(names.error());
  for (const std::string& name : *names) {
    if (name != "CURRENT" && !error) fs::rename(from / name, to / name, error);
  }
  if (Result<void> synced = sync_directory(to); !synced) return synced;
  if (!error) fs::rename(from / "CURRENT", to / "CURRENT", error);
  if (!error) fs::remove(from, error);
  if (error) return unfit_directory(from, "cannot be moved up: " + error.message());
  return sync_directory(to);
}

}  // namespace armazem
