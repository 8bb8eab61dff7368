#include "adapters/bucket/directory_bucket.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "io/socket.h"

namespace armazem {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view unfinished_mark = ".unfinished-";

std::unexpected<Error> file_error(std::string_view doing, const fs::path& path, int code = errno) {
  return fail(ErrorCode::unavailable,
              "cannot " + std::string(doing) + " '" + path.string() + "': " + std::system_category().message(code));
}

// Some network file systems cannot sync a directory, because their server does it with each change.
Result<void> sync_folder(const fs::path& path) {
  const io::FileDescriptor folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (folder.is_open() && (::fsync(folder.get()) == 0 || errno == EINVAL)) return {};
  return file_error("sync", path);
}

bool write_and_sync(int file, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t count = ::write(file, bytes.data(), bytes.size());
    if (count < 0 && errno != EINTR) return false;
    if (count > 0) bytes.remove_prefix(static_cast<std::size_t>(count));
  }
  return ::fsync(file) == 0;
}

// NFS lacks the flag, and some other file systems lack links.
bool name_without_replacing(const std::string& from, const fs::path& to) {
  if (::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE) == 0) return true;
  return (errno == EINVAL || errno == ENOSYS) && ::link(from.c_str(), to.c_str()) == 0;
}

std::vector<std::string> sorted_names(const fs::path& folder, std::error_code& error) {
  std::vector<std::string> names;
  for (fs::directory_iterator entry(folder, error), end; !error && entry != end; entry.increment(error)) {
    names.push_back(entry->path().filename());
  }
  std::ranges::sort(names);
  return names;
}

// Removes what killed processes have left of this object and earlier ones.
void remove_unfinished(const fs::path& object) {
  std::error_code ignored;
  const std::string own = object.filename();
  for (const std::string& name : sorted_names(object.parent_path(), ignored)) {
    if (name.find(unfinished_mark) == own.size() && name.substr(0, own.size()) <= own) {
      fs::remove(object.parent_path() / name, ignored);
    }
  }
}

Result<void> overwrite_file(const fs::path& path, std::string_view bytes, mode_t mode) {
  std::string unfinished = path.string().append(unfinished_mark).append("XXXXXX");
  const io::FileDescriptor file(::mkostemp(unfinished.data(), O_CLOEXEC));
  if (!file.is_open()) return file_error("create", path);
  ::fchmod(file.get(), mode);  // Some file systems have no modes.
  if (write_and_sync(file.get(), bytes) && ::rename(unfinished.c_str(), path.c_str()) == 0) {
    return sync_folder(path.parent_path());
  }
  const int code = errno;
  ::unlink(unfinished.c_str());
  return file_error("write", path, code);
}

// Returns false if the name is taken.
Result<bool> create_file(const fs::path& path, std::string_view bytes, mode_t mode) {
  std::string unfinished = path.string().append(unfinished_mark).append("XXXXXX");
  const io::FileDescriptor file(::mkostemp(unfinished.data(), O_CLOEXEC));
  if (!file.is_open()) return file_error("create", path);
  ::fchmod(file.get(), mode);
  const bool is_created = write_and_sync(file.get(), bytes) && name_without_replacing(unfinished, path);
  const int code = errno;
  ::unlink(unfinished.c_str());
  if (!is_created && ::access(path.c_str(), F_OK) != 0) return file_error("write", path, code);
  if (Result<void> synced = sync_folder(path.parent_path()); !synced) return fail(std::move(synced.error()));
  return is_created;
}

class DirectoryBucket final : public Bucket {
 public:
  explicit DirectoryBucket(std::string path) : root_(std::move(path)) {}

  [[nodiscard]] bool can_be_swapped() const noexcept override { return true; }

  Result<bool> create(std::uint64_t number, std::string_view bytes) override {
    const fs::path path = root_ / object_name(number);
    if (Result<void> made = make_folder(path.parent_path()); !made) return fail(std::move(made.error()));
    Result<bool> is_created = create_file(path, bytes, 0600);
    if (is_created && !has_cleaned_.exchange(true)) remove_unfinished(path);
    return is_created;
  }

  Result<void> replace(std::uint64_t number, std::string_view bytes) override {
    return overwrite_file(root_ / object_name(number), bytes, 0600);
  }

  Result<std::optional<std::string>> read(std::uint64_t number, std::size_t bytes_max) override {
    return read_file(root_ / object_name(number), bytes_max);
  }

  Result<std::vector<Listed>> list(std::uint64_t after, std::size_t count_max) override {
    std::vector<Listed> page;
    std::error_code error;
    const std::vector<std::string> folders = sorted_names(root_, error);
    if (error) return file_error("list", root_, error.value());
    for (const std::string& folder : folders) {
      if (object_number(folder + "/9999").value_or(0) <= after) continue;
      const std::vector<std::string> files = sorted_names(root_ / folder, error);
      errno = error.value();
      if (error && !is_absent()) return file_error("list", root_ / folder);
      const std::string prefix = folder + "/";
      for (const std::string& file : files) {
        const std::uint64_t number = object_number(prefix + file).value_or(0);
        if (number <= after) continue;
        const std::uintmax_t bytes = fs::file_size(root_ / folder / file, error);
        page.push_back({number, error ? 0 : bytes});
        if (page.size() == count_max) return page;
      }
    }
    return page;
  }

  Result<void> remove(std::uint64_t number) override {
    const fs::path path = root_ / object_name(number);
    if (::unlink(path.c_str()) != 0 && !is_absent()) return file_error("remove", path);
    const bool is_folder_gone = ::rmdir(path.parent_path().c_str()) == 0 || errno == ENOENT;
    return sync_folder(is_folder_gone ? root_ : path.parent_path());
  }

  Result<std::string> read_note(std::string_view name) override {
    // Opening the directory makes NFS check the names that it has cached.
    const io::FileDescriptor folder(::open(root_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const auto text = read_file(root_ / name, note_bytes_max);
    if (!text) return fail(text.error());
    return text_of_note(*text);
  }

  // The server must be able to read what a drill by root has written.
  Result<bool> write_note(std::string_view name, std::string_view text) override {
    if (Result<void> written = overwrite_file(root_ / name, text, 0644); !written) return fail(written.error());
    return true;
  }

  Result<bool> create_note(std::string_view name, std::string_view text) override {
    return create_file(root_ / name, text, 0644);
  }

  Result<std::string> first_note(std::string_view prefix) override {
    std::error_code error;
    for (const std::string& name : sorted_names(root_, error)) {
      if (name.starts_with(prefix) && !name.contains(unfinished_mark)) return name.substr(prefix.size());
    }
    if (error) return file_error("list", root_, error.value());
    return std::string();
  }

 private:
  Result<std::optional<std::string>> read_file(const fs::path& path, std::size_t bytes_max) const {
    const io::FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    if (!file.is_open() && is_absent()) return std::nullopt;
    struct stat status{};
    if (!file.is_open() || ::fstat(file.get(), &status) != 0) return file_error("read", path);
    std::string bytes(std::min(bytes_max, static_cast<std::size_t>(status.st_size)), '\0');
    for (std::size_t done = 0; done < bytes.size();) {
      const ssize_t count = ::read(file.get(), &bytes[done], bytes.size() - done);
      if (count < 0 && errno != EINTR) return file_error("read", path);
      if (count == 0) bytes.resize(done);
      if (count > 0) done += static_cast<std::size_t>(count);
    }
    return bytes;
  }

  // Returns whether the last system call has failed only because an object or its folder does not exist.
  [[nodiscard]] bool is_absent() const { return errno == ENOENT && ::access(root_.c_str(), F_OK) == 0; }

  Result<void> make_folder(const fs::path& folder) {
    if (::mkdir(folder.c_str(), 0700) == 0) {
      is_root_synced_ = false;
    } else if (errno != EEXIST) {
      return file_error("create", folder);
    }
    Result<void> synced = is_root_synced_ ? Result<void>() : sync_folder(root_);
    is_root_synced_ = synced.has_value();
    return synced;
  }

  const fs::path root_;
  std::atomic<bool> is_root_synced_{false};
  std::atomic<bool> has_cleaned_{false};
};

}  // namespace

std::unique_ptr<Bucket> make_directory_bucket(std::string path) {
  return std::make_unique<DirectoryBucket>(std::move(path));
}

Result<std::unique_ptr<Bucket>> create_directory_bucket(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return file_error("create", path);
  if (Result<void> synced = sync_folder(path + "/.."); !synced) return fail(std::move(synced.error()));
  return make_directory_bucket(path);
}

}  // namespace armazem
