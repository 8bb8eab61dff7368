#include "cli/spool.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

namespace armazem::cli {
namespace {

constexpr std::size_t spool_memory_bytes_max = std::size_t{16} << 20;

std::string spool_directory() {
  const char* const named = std::getenv("TMPDIR");
  return named != nullptr && *named != '\0' ? named : "/tmp";
}

std::unexpected<Error> spool_failure() {
  const std::string why = std::strerror(errno);
  return fail(ErrorCode::invalid_argument, "cannot keep a large collection in a temporary file in " +
                                               spool_directory() + ": " + why + ". Set TMPDIR to another directory");
}

}  // namespace

Result<void> Spool::add(std::string_view record) {
  bytes_ += record.size();
  if (bytes_ <= spool_memory_bytes_max) {
    in_memory_.emplace_back(record);
    return {};
  }
  if (!file_) {
    if (Result<void> opened = open_file(); !opened) return opened;
  }
  const std::size_t size = record.size();
  if (std::fwrite(&size, sizeof size, 1, file_.get()) != 1) return spool_failure();
  if (std::fwrite(record.data(), 1, size, file_.get()) != size) return spool_failure();
  ++records_in_file_;
  return {};
}

Result<void> Spool::open_file() {
  std::string name = spool_directory() + "/armazem-XXXXXX";
  const int descriptor = ::mkstemp(name.data());
  if (descriptor < 0) return spool_failure();
  ::unlink(name.c_str());
  file_.reset(::fdopen(descriptor, "w+b"));
  if (file_) return {};
  ::close(descriptor);
  return spool_failure();
}

Result<void> Spool::for_each(const UseText& use) {
  // Seeking writes the buffer out, so a full disk shows before any record is used.
  if (file_ && std::fseek(file_.get(), 0, SEEK_SET) != 0) return spool_failure();
  for (const std::string& record : in_memory_) {
    if (Result<void> used = use(record); !used) return used;
  }
  std::string record;
  for (std::size_t i = 0; i < records_in_file_; ++i) {
    std::size_t size = 0;
    if (std::fread(&size, sizeof size, 1, file_.get()) != 1) return spool_failure();
    record.resize(size);
    if (std::fread(record.data(), 1, size, file_.get()) != size) return spool_failure();
    if (Result<void> used = use(record); !used) return used;
  }
  return {};
}

}  // namespace armazem::cli
