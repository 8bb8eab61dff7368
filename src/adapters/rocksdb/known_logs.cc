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

std::string date_of_file(const fs::path& path, rocksdb::Env& env) {
  std::uint64_t seconds = 0;
  return env.GetFileModificationTime(path, &seconds).ok() ? rfc3339(seconds * 1000) : "an unknown time";
}

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_known_logs(const std::shared_ptr<rocksdb::FileSystem>& base) {
  return std::make_shared<NotingFiles>(base);
}

ReplayedLogs::ReplayedLogs(std::string path, rocksdb::Env& env) : path_(std::move(path)), env_(env) {
  std::optional<KnownLogs> known = KnownLogs::read(path_, env);
  if (!known) return;
  const LogBase base = LogBase::of(path_, env);
  const bool is_same_database =
      base.database == known->base.database || base.database.empty() || known->base.database.empty();
  // Releases before 0.6.0 note nothing, and one of them may have run since.
  if (is_same_database && base.manifest > known->base.manifest) return;
  // Otherwise a backup of such a release has replaced the tables, and the noted logs are the foreign ones.
  is_their_base_ = is_same_database && base.manifest == known->base.manifest;
  noted_ = std::move(known->names);
  // A copy of a server that restarted meanwhile has older tables, too, and any later log may survive beside it.
  if (is_same_database && !is_their_base_ && !noted_->empty()) first_later_log_ = log_number(*noted_->begin());
}

// A batch begins with its sequence number, in eight bytes.
rocksdb::WalFilter::WalProcessingOption ReplayedLogs::LogRecordFound(unsigned long long number, const std::string& name,
                                                                     const rocksdb::WriteBatch& batch,
                                                                     rocksdb::WriteBatch* /*other*/,
                                                                     bool* /*is_changed*/) {
  const std::string_view bytes = batch.Data();
  const std::uint64_t sequence =
      std::uint64_t{little_endian(bytes.substr(4, 4))} << 32 | little_endian(bytes.substr(0, 4));
  const std::string log = name.substr(name.rfind('/') + 1);
  const bool follows = sequence == next_sequence_.value_or(sequence);
  if (noted_ && (noted_->contains(log) != is_their_base_ || number >= first_later_log_ || !follows)) {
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
