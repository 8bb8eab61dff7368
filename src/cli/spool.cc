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
  return fail(ErrorCode::invalid_argument, "cannot write a temporary file in " + spool_directory() + ": " + why +
                                               ". Set TMPDIR to another directory");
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

Result<void> Spool::rewind() {
  records_read_ = 0;
  // Seeking writes the buffer out, so a full disk shows before any record is used.
  if (file_ && std::fseek(file_.get(), 0, SEEK_SET) != 0) return spool_failure();
  return {};
}

Result<std::optional<std::string_view>> Spool::next() {
  if (records_read_ == in_memory_.size() + records_in_file_) return std::nullopt;
  if (++records_read_ <= in_memory_.size()) return in_memory_[records_read_ - 1];
  std::size_t size = 0;
  if (std::fread(&size, sizeof size, 1, file_.get()) != 1) return spool_failure();
  record_.resize(size);
  if (std::fread(record_.data(), 1, size, file_.get()) != size) return spool_failure();
  return record_;
}

Result<void> Spool::for_each(const UseText& use) {
  if (Result<void> rewound = rewind(); !rewound) return rewound;
  while (true) {
    const Result<std::optional<std::string_view>> record = next();
    if (!record) return fail(record.error());
    if (!*record) return {};
    if (Result<void> used = use(**record); !used) return used;
  }
}

}  // namespace armazem::cli
