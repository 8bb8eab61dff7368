// Finds the files in which Redis keeps its data. All calls block.
#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "drop_in/redis_options.h"

namespace armazem::drop_in {

// Redis 7 and later write the first kind of log, and earlier versions the second.
enum class FileKind : std::uint8_t { log_folder, single_log, dump };

// This is what the file system says of a file. All are 0 if that is not known.
struct FileStamp {
  std::uint64_t size = 0;
  std::uint64_t inode = 0;
  std::uint64_t written_ns = 0;
  std::uint64_t touched_ns = 0;  // Any change sets it, also one of the attributes, and no program can set it back.

  friend bool operator==(const FileStamp&, const FileStamp&) = default;
};

struct DataFile {
  enum class Origin : char { redis = 'r', saved = 's' };

  std::string name;  // It is relative to the folder.
  FileKind kind = FileKind::dump;
  FileStamp stamp = {};
  std::string digest = {};
  Origin origin = Origin::redis;
};
using DataFiles = std::vector<DataFile>;

[[nodiscard]] inline bool has_file(const DataFiles& files, const std::string& name) {
  return std::ranges::find(files, name, &DataFile::name) != files.end();
}
[[nodiscard]] inline std::string manifest_name(const FileOptions& options) {
  return options.log_folder + "/" + options.log + ".manifest";
}

// Returns the files that Redis would write with these settings. Any other may belong to another server. They come in the
// order of the kinds, with a manifest before its parts, and without their digests.
[[nodiscard]] Result<DataFiles> find_data_files(const FileOptions& options);
// Returns the logs that would count with appendonly yes, if that is not set and they can be listed.
[[nodiscard]] DataFiles find_unused_logs(FileOptions options);
// Returns nullopt if the file does not exist.
[[nodiscard]] Result<std::optional<FileStamp>> stamp_of(const std::filesystem::path& path);
[[nodiscard]] Result<std::string> digest_of_file(const std::filesystem::path& path);

// Returns the files of that kind that Redis would read, in their order.
[[nodiscard]] Result<std::vector<std::filesystem::path>> files_to_load(const FileOptions& options, FileKind kind);

// Returns any file of Redis or of a store, in the folder or at most `depth` folders below it, or else an empty path.
// A folder that cannot be read counts as such a file.
[[nodiscard]] std::filesystem::path find_any_data(const std::filesystem::path& folder, int depth);

}  // namespace armazem::drop_in
