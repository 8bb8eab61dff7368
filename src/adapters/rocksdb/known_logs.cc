#include "adapters/rocksdb/known_logs.h"

#include <rocksdb/env.h>

#include <filesystem>
#include <iomanip>
#include <sstream>
#include <utility>
#include <vector>

#include "adapters/common/crc32c.h"
#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/log_files.h"
#include "adapters/rocksdb/log_format.h"
#include "adapters/rocksdb/opened_into.h"
#include "core/calendar.h"
#include "core/mutex.h"
#include "core/text.h"

namespace armazem::rocks {
namespace {

namespace fs = std::filesystem;

// The tables onto which logs are replayed.
struct LogBase {
  std::string database;
  std::uint64_t manifest = 0;

  // What cannot be read stays empty.
  static LogBase of(const fs::path& directory, rocksdb::Env& env) {
    LogBase base;
    rocksdb::ReadFileToString(&env, directory / "IDENTITY", &base.database).PermitUncheckedError();
    const std::string name = current_manifest(env, directory);
    base.manifest = parse_digits<std::uint64_t>(name.substr(name.find('-') + 1)).value_or(0);
    return base;
  }
};

struct KnownLogs {
  LogBase base;
  std::set<std::string> names;

  [[nodiscard]] std::string text() const {
    std::ostringstream out;
    out << ' ' << std::quoted(base.database) << ' ' << base.manifest;
    for (const std::string& name : names) out << ' ' << name;
    out << '\n';
    return std::to_string(crc32c({out.view()})) + out.str();
  }

  // Returns nullopt if the file is missing or damaged.
  static std::optional<KnownLogs> read(const fs::path& directory, rocksdb::Env& env) {
    std::string text;
    if (!rocksdb::ReadFileToString(&env, directory / known_logs_file, &text).ok()) return std::nullopt;
    std::istringstream in(text);
    KnownLogs known;
    std::uint32_t checksum = 0;
    in >> checksum >> std::quoted(known.base.database) >> known.base.manifest;
    for (std::string name; in >> name;) known.names.insert(name);
    return known.text() == text ? std::optional(known) : std::nullopt;
  }
};

class NotingFiles final : public rocksdb::FileSystemWrapper {
 public:
  explicit NotingFiles(const std::shared_ptr<rocksdb::FileSystem>& base)
      : FileSystemWrapper(base), env_(rocksdb::NewCompositeEnv(base)) {}
  [[nodiscard]] const char* Name() const override { return "NotingFiles"; }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    if (log_number(name) == 0) return target()->NewWritableFile(name, options, file, debug);
    const MutexLock lock(mutex_);
    const rocksdb::IOStatus noted = note(fs::path(name).parent_path(), {fs::path(name).filename().string()});
    return noted.ok() ? target()->NewWritableFile(name, options, file, debug) : noted;
  }

  // The rename cannot be undone. If the note fails, nothing is checked until the next log.
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    if (!to.ends_with("/CURRENT")) return target()->RenameFile(from, to, options, debug);
    const MutexLock lock(mutex_);
    const fs::path directory = fs::path(to).parent_path();
    rocksdb::IOStatus renamed = target()->RenameFile(from, to, options, debug);
    if (renamed.ok() && sync(directory).ok()) note(directory, {}).PermitUncheckedError();
    return renamed;
  }

 private:
  rocksdb::IOStatus sync(const fs::path& directory) {
    std::unique_ptr<rocksdb::FSDirectory> opened;
    const rocksdb::IOStatus status = target()->NewDirectory(directory, {}, &opened, nullptr);
    return status.ok() ? opened->Fsync({}, nullptr) : status;
  }

  rocksdb::IOStatus note(const fs::path& directory, std::set<std::string> logs) REQUIRES(mutex_) {
    std::vector<std::string> names;
    rocksdb::IOStatus status = target()->GetChildren(directory, {}, &names, nullptr);
    for (const std::string& name : names) {
      if (log_number(name) != 0) logs.insert(name);
    }
    const std::string text = KnownLogs{LogBase::of(directory, *env_), std::move(logs)}.text();
    const std::string path = directory / known_logs_file;
    constexpr bool synced = true;
    if (status.ok()) status = rocksdb::WriteStringToFile(target(), text, path + ".new", synced);
    if (status.ok()) status = target()->RenameFile(path + ".new", path, {}, nullptr);
    return status.ok() ? sync(directory) : status;
  }

  const std::unique_ptr<rocksdb::Env> env_;
  Mutex mutex_;
};

class NoReplay final : public rocksdb::WalFilter {
 public:
  [[nodiscard]] const char* Name() const override { return "NoReplay"; }
  WalProcessingOption LogRecordFound(unsigned long long /*number*/, const std::string& /*name*/,
                                     const rocksdb::WriteBatch& /*batch*/, rocksdb::WriteBatch* /*other*/,
                                     bool* /*is_changed*/) override {
    return WalProcessingOption::kStopReplay;
  }
};

// Returns nullopt if the database cannot be opened. The next try then reports why.
std::optional<std::uint64_t> last_sequence_of_tables(const std::string& path, const Engine& unopened) {
  NoReplay no_replay;
  rocksdb::Options options(unopened.settings, unopened.wanted.front().options);
  options.wal_filter = &no_replay;
  rocksdb::DB* db = nullptr;
  if (!rocksdb::DB::OpenForReadOnly(options, path, OpenedInto(db)).ok()) return std::nullopt;
  return std::unique_ptr<rocksdb::DB>(db)->GetLatestSequenceNumber();
}

std::string date_of_file(const fs::path& path, rocksdb::Env& env) {
  std::uint64_t seconds = 0;
  return env.GetFileModificationTime(path, &seconds).ok() ? rfc3339(seconds * 1000) : "an unknown time";
}

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_known_logs(const std::shared_ptr<rocksdb::FileSystem>& base) {
  return std::make_shared<NotingFiles>(base);
}

ReplayedLogs::ReplayedLogs(std::string path, const Engine& unopened) : path_(std::move(path)), env_(*unopened.env) {
  std::optional<KnownLogs> known = KnownLogs::read(path_, env_);
  if (!known) return;
  const LogBase base = LogBase::of(path_, env_);
  noted_ = std::move(known->names);
  if (base.database != known->base.database && !base.database.empty() && !known->base.database.empty()) {
    note_is_ = NoteIs::of_other_database;
  } else if (base.manifest == known->base.manifest) {
    note_is_ = NoteIs::of_these_tables;
  } else {
    note_is_ = NoteIs::of_other_time;
    if (const auto last = last_sequence_of_tables(path_, unopened)) first_sequence_max_ = *last + 1;
  }
}

// A batch begins with its sequence number, in eight bytes.
rocksdb::WalFilter::WalProcessingOption ReplayedLogs::LogRecordFound(unsigned long long /*number*/,
                                                                     const std::string& name,
                                                                     const rocksdb::WriteBatch& batch,
                                                                     rocksdb::WriteBatch* /*other*/,
                                                                     bool* /*is_changed*/) {
  const std::string_view bytes = batch.Data();
  const std::uint64_t sequence =
      std::uint64_t{little_endian(bytes.substr(4, 4))} << 32 | little_endian(bytes.substr(0, 4));
  const std::string log = name.substr(name.rfind('/') + 1);
  const bool follows = next_sequence_ ? sequence == *next_sequence_ : sequence <= first_sequence_max_;
  const bool is_foreign = note_is_ == (noted_.contains(log) ? NoteIs::of_other_database : NoteIs::of_these_tables);
  if (note_is_ != NoteIs::missing && (is_foreign || !follows)) {
    withheld_.insert(log);
    return WalProcessingOption::kIgnoreCurrentRecord;
  }
  next_sequence_ = sequence + batch.Count();
  return WalProcessingOption::kContinueProcessing;
}

Result<void> ReplayedLogs::check() const {
  if (withheld_.empty()) return {};
  const fs::path directory = path_;
  std::string dated;
  std::string to_move;
  for (const std::string& log : withheld_) {
    dated.append(dated.empty() ? "" : ", ").append(log + " of " + date_of_file(directory / log, env_));
    to_move.append(log).append(" ");
  }
  if (env_.FileExists(directory / "SYNCED").ok()) to_move.append("SYNCED ");
  const std::string manifest = current_manifest(env_, path_);
  return fail(ErrorCode::data_damaged,
              "data directory '" + path_ + "' has files of two times, as after a backup was unpacked over it: " +
                  manifest + " of " + date_of_file(directory / manifest, env_) + " does not lead to " + dated +
                  ". Nothing was changed. To go on without those later writes, run: cd '" + path_ + "' && mv " +
                  to_move + "$(mktemp -d later.XXXXXX)");
}

}  // namespace armazem::rocks
