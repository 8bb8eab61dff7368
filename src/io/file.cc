#include "io/file.h"

#include <fcntl.h>

#include <cerrno>

namespace armazem::io {
namespace {

std::unexpected<Error> failed_call(std::string_view verb, const std::filesystem::path& path) {
  return fail(file_result({errno, std::generic_category()}, verb, path).error());
}

}  // namespace

Result<File> File::open(const std::filesystem::path& path, int flags) {
  const int descriptor = ::open(path.c_str(), flags | O_CLOEXEC, 0600);
  if (descriptor < 0) return failed_call("open", path);
  return File(path, descriptor);
}

Result<void> File::read(std::uint64_t offset, std::size_t count, std::string& into) const {
  into.resize(count);
  for (std::size_t done = 0; done < into.size();) {
    const ssize_t more = ::pread(descriptor(), &into[done], count - done, static_cast<off_t>(offset + done));
    if (more < 0 && errno != EINTR) return failed_call("read", path_);
    if (more == 0) into.resize(done);
    if (more > 0) done += static_cast<std::size_t>(more);
  }
  return {};
}

Result<void> File::write(std::string_view bytes) const {
  while (!bytes.empty()) {
    const ssize_t done = ::write(descriptor(), bytes.data(), bytes.size());
    if (done < 0 && errno != EINTR) return failed_call("write", path_);
    if (done > 0) bytes.remove_prefix(static_cast<std::size_t>(done));
  }
  return {};
}

Result<void> File::sync() const { return ::fsync(descriptor()) == 0 ? Result<void>() : failed_call("sync", path_); }

Result<void> file_result(std::error_code error, std::string_view verb, const std::filesystem::path& path) {
  if (!error) return {};
  const std::string text = "cannot " + std::string(verb) + " " + path.string() + ": " + error.message();
  if (error.value() == ENOSPC || error.value() == EDQUOT) return fail(ErrorCode::storage_full, text);
  if (error.value() != EACCES) return fail(ErrorCode::unavailable, text);
  return fail(ErrorCode::unavailable, text + ". Give it and its folder to user id " + std::to_string(::geteuid()));
}

Result<void> sync_path(const std::filesystem::path& path) {
  const Result<File> file = File::open(path, O_RDONLY);
  return file ? file->sync() : fail(file.error());
}

Result<void> rename_durably(const std::filesystem::path& from, const std::filesystem::path& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) return failed_call("rename " + from.string() + " to", to);
  Result<void> synced = sync_path(to.parent_path());
  return synced && from.parent_path() != to.parent_path() ? sync_path(from.parent_path()) : synced;
}

Result<void> replace_file(const std::filesystem::path& path, std::string_view content) {
  const std::string unfinished = path.string() + ".new";
  const Result<File> file = File::open(unfinished, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW);
  Result<void> done = file ? file->write(content) : fail(file.error());
  if (done) done = file->sync();
  return done ? rename_durably(unfinished, path) : done;
}

}  // namespace armazem::io
