#include "adapters/rocksdb/held_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <limits>
#include <map>
#include <system_error>
#include <utility>
#include <vector>

#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/known_logs.h"
#include "adapters/rocksdb/log_checker.h"
#include "adapters/rocksdb/log_files.h"
#include "io/socket.h"

namespace armazem::rocks {
namespace {

// A try lists the directory twice and opens only the files that are new. It fails if the server finishes a flush or a
// compaction, or begins a log, in that time.
constexpr int hold_tries_max = 20;

struct HeldFile {
  io::FileDescriptor descriptor;
  std::uint64_t bytes_max = std::numeric_limits<std::uint64_t>::max();
};
using HeldByName = std::map<std::string, HeldFile>;

// ---- reading held files

rocksdb::IOStatus read_held(const HeldFile& file, const std::string& path, std::uint64_t offset, std::span<char> into,
                            rocksdb::Slice& result) {
  const std::uint64_t left = file.bytes_max - std::min(file.bytes_max, offset);
  const Result<std::size_t> count =
      read_at(file.descriptor.get(), offset, into.first(std::min<std::uint64_t>(into.size(), left)));
  if (!count) return rocksdb::IOStatus::IOError("reading " + path, count.error().message);
  result = rocksdb::Slice(into.data(), *count);
  return rocksdb::IOStatus::OK();
}

class HeldTable final : public rocksdb::FSRandomAccessFile {
 public:
  HeldTable(const HeldFile& file, std::string path) : file_(file), path_(std::move(path)) {}

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& /*options*/,
                         rocksdb::Slice* result, char* buffer, rocksdb::IODebugContext* /*debug*/) const override {
    return read_held(file_, path_, offset, {buffer, size}, *result);
  }

 private:
  const HeldFile& file_;
  const std::string path_;
};

class HeldSequence final : public rocksdb::FSSequentialFile {
 public:
  HeldSequence(const HeldFile& file, std::string path) : file_(file), path_(std::move(path)) {}

  rocksdb::IOStatus Read(std::size_t size, const rocksdb::IOOptions& /*options*/, rocksdb::Slice* result, char* buffer,
                         rocksdb::IODebugContext* /*debug*/) override {
    *result = rocksdb::Slice();
    rocksdb::IOStatus status = read_held(file_, path_, position_, {buffer, size}, *result);
    position_ += result->size();
    return status;
  }
  rocksdb::IOStatus Skip(std::uint64_t bytes) override {
    position_ += bytes;
    return rocksdb::IOStatus::OK();
  }

 private:
  const HeldFile& file_;
  const std::string path_;
  std::uint64_t position_ = 0;
};

// Answers all that RocksDB asks about a database that it opens for reading. It must outlive the files that it gives.
class HeldFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  explicit HeldFileSystem(HeldByName files) : FileSystemWrapper(Default()), files_(std::move(files)) {}
  [[nodiscard]] const char* Name() const override { return "HeldFileSystem"; }

  rocksdb::IOStatus GetChildren(const std::string& /*directory*/, const rocksdb::IOOptions& /*options*/,
                                std::vector<std::string>* names, rocksdb::IODebugContext* /*debug*/) override {
    names->clear();
    for (const auto& [name, file] : files_) names->push_back(name);
    return rocksdb::IOStatus::OK();
  }

  rocksdb::IOStatus GetChildrenFileAttributes(const std::string& directory, const rocksdb::IOOptions& options,
                                              std::vector<rocksdb::FileAttributes>* all,
                                              rocksdb::IODebugContext* debug) override {
    all->clear();
    for (const auto& [name, file] : files_) {
      std::uint64_t bytes = 0;
      rocksdb::IOStatus status = GetFileSize(std::filesystem::path(directory) / name, options, &bytes, debug);
      if (!status.ok()) return status;
      all->push_back({name, bytes});
    }
    return rocksdb::IOStatus::OK();
  }

  rocksdb::IOStatus FileExists(const std::string& path, const rocksdb::IOOptions& /*options*/,
                               rocksdb::IODebugContext* /*debug*/) override {
    return find(path) != nullptr ? rocksdb::IOStatus::OK() : rocksdb::IOStatus::NotFound(path);
  }

  rocksdb::IOStatus GetFileSize(const std::string& path, const rocksdb::IOOptions& /*options*/, std::uint64_t* bytes,
                                rocksdb::IODebugContext* /*debug*/) override {
    const HeldFile* const file = find(path);
    if (file == nullptr) return missing(path);
    struct stat found{};
    if (::fstat(file->descriptor.get(), &found) != 0) return rocksdb::IOStatus::IOError(path, std::strerror(errno));
    *bytes = std::min(static_cast<std::uint64_t>(found.st_size), file->bytes_max);
    return rocksdb::IOStatus::OK();
  }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& /*options*/,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* opened,
                                        rocksdb::IODebugContext* /*debug*/) override {
    const HeldFile* const file = find(path);
    if (file == nullptr) return missing(path);
    *opened = std::make_unique<HeldTable>(*file, path);
    return rocksdb::IOStatus::OK();
  }

  rocksdb::IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions& /*options*/,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* opened,
                                      rocksdb::IODebugContext* /*debug*/) override {
    const HeldFile* const file = find(path);
    if (file == nullptr) return missing(path);
    if (!path.ends_with(".log")) {
      *opened = std::make_unique<HeldSequence>(*file, path);
      return rocksdb::IOStatus::OK();
    }
    io::FileDescriptor same(::fcntl(file->descriptor.get(), F_DUPFD_CLOEXEC, 0));
    if (!same.is_open()) return rocksdb::IOStatus::IOError("opening " + path, std::strerror(errno));
    *opened = log_content(*this, std::move(same), path);
    return rocksdb::IOStatus::OK();
  }

 private:
  [[nodiscard]] const HeldFile* find(const std::string& path) const {
    const auto found = files_.find(std::filesystem::path(path).filename());
    return found == files_.end() ? nullptr : &found->second;
  }
  static rocksdb::IOStatus missing(const std::string& path) {
    return rocksdb::IOStatus::PathNotFound("opening " + path, std::strerror(ENOENT));
  }

  const HeldByName files_;
};

// ---- finding a moment

// A manifest only grows, until another one replaces it.
struct ManifestEnd {
  std::string name;
  std::uint64_t bytes = 0;
  friend bool operator==(const ManifestEnd&, const ManifestEnd&) = default;
};

// If CURRENT names no manifest, the result means nothing, and opening the database reports the damage.
ManifestEnd manifest_end(const std::string& directory) {
  const std::string name = current_manifest(*rocksdb::Env::Default(), directory);
  std::error_code missing;
  return {name, std::filesystem::file_size(std::filesystem::path(directory) / name, missing)};
}

bool is_log_file(std::string_view name) { return name.ends_with(".log") || number_of_log(name) != 0; }

// These never get another content under their name, except by growing.
bool is_numbered_file(std::string_view name) {
  return name.ends_with(".sst") || is_log_file(name) || name.starts_with("MANIFEST-");
}

Result<std::vector<std::string>> database_files(const std::string& directory) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error)) {
    std::string name = entry->path().filename();
    if (is_numbered_file(name) || name.starts_with(known_logs_prefix)) names.push_back(std::move(name));
  }
  if (error) return fail(ErrorCode::precondition, "data directory '" + directory + "': " + error.message());
  // A listing may miss a file that is being replaced.
  names.insert(names.end(), {"CURRENT", "IDENTITY", synced_file});
  return names;
}

// Takes from `earlier` what is open already. A file that is missing is left out.
Result<HeldByName> open_database_files(const std::string& directory, HeldByName& earlier) {
  const Result<std::vector<std::string>> names = database_files(directory);
  if (!names) return fail(names.error());
  HeldByName files;
  for (const std::string& name : *names) {
    if (is_numbered_file(name) && files.insert(earlier.extract(name)).inserted) continue;
    const std::string path = std::filesystem::path(directory) / name;
    io::FileDescriptor opened(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (const int error = errno; !opened.is_open() && error != ENOENT) {
      return fail(ErrorCode::precondition, "opening " + path + ": " + std::strerror(error));
    }
    if (opened.is_open()) files.emplace(name, HeldFile{std::move(opened)});
  }
  return files;
}

// A new log does not change the manifest. Without this check, the files could lack a log between two others, or the
// log to which SYNCED refers.
Result<bool> has_every_log(const std::string& directory, const HeldByName& files) {
  const Result<std::vector<std::string>> names = database_files(directory);
  if (!names) return fail(names.error());
  return std::ranges::all_of(*names,
                             [&](const std::string& name) { return !is_log_file(name) || files.contains(name); });
}

}  // namespace

Result<std::shared_ptr<rocksdb::FileSystem>> hold_files(const std::string& directory) {
  HeldByName files;
  std::string manifest_name;
  for (int tried = 0; tried < hold_tries_max; ++tried) {
    const ManifestEnd before = manifest_end(directory);
    // Each start of a server writes a new manifest, and may use the names of unfinished files again.
    if (std::exchange(manifest_name, before.name) != before.name) files.clear();
    Result<HeldByName> opened = open_database_files(directory, files);
    if (!opened) return fail(std::move(opened.error()));
    const Result<bool> complete = has_every_log(directory, *opened);
    if (!complete) return fail(complete.error());
    const bool unchanged = manifest_end(directory) == before;
    files = std::move(*opened);
    if (!*complete || !unchanged) continue;
    if (const auto manifest = files.find(before.name); manifest != files.end()) {
      manifest->second.bytes_max = before.bytes;
    }
    return std::shared_ptr<rocksdb::FileSystem>(std::make_shared<HeldFileSystem>(std::move(files)));
  }
  return fail(ErrorCode::unavailable, "data directory '" + directory + "' changed during each of " +
                                          std::to_string(hold_tries_max) + " listings. Run the backup again");
}

}  // namespace armazem::rocks
