#include "drop_in/data_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <fstream>
#include <utility>

#include "core/text.h"
#include "io/file.h"
#include "io/saved_text.h"
#include "io/sha256.h"
#include "redis_files/dump_format.h"

namespace armazem::drop_in {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t manifest_bytes_max = std::size_t{1} << 20;
constexpr std::size_t digest_step_bytes = std::size_t{256} << 10;  // It is part of the stored digests.

std::uint64_t in_nanoseconds(const timespec& time) noexcept {
  return static_cast<std::uint64_t>(time.tv_sec) * 1'000'000'000 + static_cast<std::uint64_t>(time.tv_nsec);
}

// A line has pairs, as in "file appendonly.aof.1.base.rdb seq 1 type b".
std::string manifest_value(const Directive& line, std::string_view name) {
  for (std::size_t i = 0; i < line.values.size(); i += 2) {
    if ((i == 0 ? line.name : line.values[i - 1]) == name) return line.values[i];
  }
  return {};
}

Result<std::vector<fs::path>> files_of_manifest(const fs::path& path) {
  const auto unusable = [](const std::string& why) {
    return fail(ErrorCode::data_damaged,
                why + ". Restore the folder from a backup, or examine it with your old server's redis-check-aof");
  };
  const Result<std::string> text = io::read_plain_text(path, manifest_bytes_max);
  const Result<Directives> lines = text ? parse_config(*text, path) : fail(text.error());
  if (!lines) return unusable("cannot read " + path.string() + ": " + lines.error().message);
  std::vector<fs::path> files;
  for (const Directive& line : *lines) {
    const std::string type = manifest_value(line, "type");
    const fs::path name = manifest_value(line, "file");
    if (type == "h") continue;  // A rewrite has replaced it.
    const fs::path file = path.parent_path() / name;
    if ((type != "b" && type != "i") || name.has_parent_path() || std::ranges::count(files, file) > 0) {
      return unusable(line.place + " is malformed");
    }
    if (!fs::is_regular_file(file)) return unusable(line.place + " names " + file.string() + ", which is missing");
    files.insert(type == "b" ? files.begin() : files.end(), file);
  }
  if (files.empty()) return unusable(path.string() + " names no file");
  return files;
}

// A part is called LOG.3.base.rdb or LOG.3.incr.aof. The file of Redis 6 keeps its name when Redis 7 moves it here.
bool is_part_of_log(std::string_view name, std::string_view log) {
  if (!name.starts_with(log)) return false;
  name.remove_prefix(log.size());
  const std::string_view end = name.substr(std::min(name.size(), name.find_first_not_of("0123456789", 1)));
  return name.empty() || (name.starts_with('.') && (end == ".base.rdb" || end == ".base.aof" || end == ".incr.aof"));
}

Result<DataFiles> names_of_logs(const FileOptions& options) {
  const fs::path folder = options.folder / options.log_folder;
  const auto has_folder = stamp_of(folder);
  if (!has_folder) return fail(has_folder.error());
  DataFiles names;
  if (*has_folder) {
    const std::string prefix = options.log_folder + "/";
    std::error_code error;
    for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
      const std::string name = at->path().filename();
      if (is_part_of_log(name, options.log)) names.push_back({prefix + name, FileKind::log_folder});
    }
    if (error) return fail(io::file_result(error, "list", folder).error());
    std::ranges::sort(names, {}, &DataFile::name);
    names.insert(names.begin(), DataFile{manifest_name(options), FileKind::log_folder});
  }
  names.push_back({options.log, FileKind::single_log});
  return names;
}

bool looks_like_data(const fs::path& path) {
  const std::string name = path.filename();
  if (name.starts_with("temp-")) return false;  // Redis has not finished it.
  if (name.ends_with(".aof") || name.ends_with(".rdb") || name == "CURRENT") return true;
  std::array<char, redis_files::signature_bytes> head{};
  std::ifstream(path).read(head.data(), head.size());
  return redis_files::has_dump_signature({head.data(), head.size()});
}

}  // namespace

Result<std::optional<FileStamp>> stamp_of(const fs::path& path) {
  struct stat found{};
  if (::stat(path.c_str(), &found) != 0) {
    const std::error_code error(errno, std::generic_category());
    // A link that leads nowhere may stand for a volume that is not mounted.
    if (errno == ENOENT && ::lstat(path.c_str(), &found) != 0) return std::nullopt;
    return fail(io::file_result(error, "look at", path).error());
  }
  return FileStamp{static_cast<std::uint64_t>(found.st_size), found.st_ino, in_nanoseconds(found.st_mtim),
                   in_nanoseconds(found.st_ctim)};
}

Result<DataFiles> find_data_files(const FileOptions& options) {
  Result<DataFiles> candidates = options.is_append_only ? names_of_logs(options) : DataFiles();
  if (!candidates) return candidates;
  candidates->push_back({options.dump, FileKind::dump});
  DataFiles files;
  for (const DataFile& one : *candidates) {
    const auto stamp = stamp_of(options.folder / one.name);
    if (!stamp) return fail(stamp.error());
    if (const std::optional<FileStamp>& found = *stamp) files.push_back({one.name, one.kind, *found});
  }
  return files;
}

DataFiles find_unused_logs(FileOptions options) {
  if (std::exchange(options.is_append_only, true)) return {};
  DataFiles logs = find_data_files(options).value_or(DataFiles());
  std::erase_if(logs, [](const DataFile& file) { return file.kind == FileKind::dump; });
  return logs;
}

// Each piece is hashed together with the digest of all before it.
Result<std::string> digest_of_file(const fs::path& path) {
  const Result<io::File> file = io::File::open(path, O_RDONLY);
  if (!file) return fail(file.error());
  auto digest = io::sha256("");
  std::string piece;
  for (std::uint64_t offset = 0;; offset += digest_step_bytes) {
    if (auto read = file->read(offset, digest_step_bytes, piece); !read) return fail(read.error());
    if (piece.empty()) break;
    digest = io::sha256(piece.append(digest.data(), digest.size()));
  }
  std::string text;
  append_hex(text, {digest.data(), digest.size()});
  return text;
}

Result<std::vector<fs::path>> files_to_load(const FileOptions& options, FileKind kind) {
  if (kind == FileKind::log_folder) return files_of_manifest(options.folder / manifest_name(options));
  return std::vector{options.folder / (kind == FileKind::dump ? options.dump : options.log)};
}

fs::path find_any_data(const fs::path& folder, int depth) {
  std::error_code error;
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    std::error_code unknown;
    if (at->is_regular_file(unknown) && at->file_size(unknown) > 0 && looks_like_data(*at)) return *at;
    const bool is_searched = at->is_directory(unknown) && (depth > 0 || at->path().filename() == "appendonlydir");
    if (fs::path below = is_searched ? find_any_data(*at, depth - 1) : fs::path(); !below.empty()) return below;
  }
  return error == std::errc::permission_denied && folder.filename() != "lost+found" ? folder : fs::path();
}

}  // namespace armazem::drop_in
