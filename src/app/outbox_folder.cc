#include "app/outbox_folder.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <ctime>
#include <filesystem>
#include <fstream>
#include <memory>
#include <random>
#include <set>
#include <system_error>
#include <utility>

#include "core/byte_codec.h"
#include "core/text.h"
#include "io/file.h"
#include "io/log.h"
#include "io/socket.h"

namespace armazem {
namespace {

std::filesystem::path outbox_path(const std::string& data) { return std::filesystem::path(data) / "outbox"; }

std::chrono::nanoseconds reading_of_clock(clockid_t clock) {
  timespec now{};
  ::clock_gettime(clock, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

constexpr std::string_view start_prefix = "START-";

std::set<std::uint64_t> noted_starts(const std::string& data) {
  std::set<std::uint64_t> names;
  std::error_code error;
  for (std::filesystem::directory_iterator at(outbox_path(data), error), end; !error && at != end;
       at.increment(error)) {
    const std::string file = at->path().filename();
    if (!file.starts_with(start_prefix)) continue;
    if (const auto name = parse_digits<std::uint64_t>(file.substr(start_prefix.size()))) names.insert(*name);
  }
  return names;
}

// The package's service cannot see /proc/sys, so there the time of the boot serves. A step of the clock changes that,
// which only costs a claim.
std::string name_of_boot() {
  std::string name;
  if (std::ifstream("/proc/sys/kernel/random/boot_id") >> name) return name;
  const auto booted_at = reading_of_clock(CLOCK_REALTIME) - reading_of_clock(CLOCK_BOOTTIME);
  return std::to_string(booted_at / std::chrono::milliseconds(10));
}

}  // namespace

void set_outbox_flag(const std::string& data, std::string_view flag, bool is_set) {
  const std::filesystem::path path = outbox_path(data) / flag;
  std::error_code error;
  if (!is_set) std::filesystem::remove(path, error);
  if (is_set ? !std::ofstream(path) : static_cast<bool>(error)) {
    log::warn("cannot change a file of the data directory", {{"file", path.string()}});
  }
}

bool has_outbox_flag(const std::string& data, std::string_view flag) {
  std::error_code unknown;
  return std::filesystem::exists(outbox_path(data) / flag, unknown);
}

std::uint64_t random_archive_id() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>()(device);
}

// A copy of the files has another inode or time of birth. A snapshot of the disk has another device or boot.
archive::Identity identity_of_outbox(const std::string& data, const std::string& archive_place) {
  std::string site = name_of_boot();
  struct statx folder{};
  if (::statx(AT_FDCWD, outbox_path(data).c_str(), 0, STATX_INO | STATX_BTIME, &folder) != 0) {
    put_u64(site, random_archive_id());
  }
  put_u64(site, folder.stx_dev_major);
  put_u64(site, folder.stx_dev_minor);
  put_u64(site, folder.stx_ino);
  put_u64(site, static_cast<std::uint64_t>(folder.stx_btime.tv_sec));
  put_u64(site, folder.stx_btime.tv_nsec);
  return {random_archive_id(), archive::fingerprint_of(site), archive::fingerprint_of(archive_place),
          has_outbox_flag(data, continue_flag)};
}

archive::MarkFile open_mark_file(const std::string& data) {
  constexpr std::size_t file_bytes_max = 512;
  const std::string path = outbox_path(data) / "MARKS";
  const auto file = std::make_shared<io::FileDescriptor>(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  std::string found(file_bytes_max, '\0');
  const ssize_t count = ::pread(file->get(), found.data(), found.size(), 0);
  found.resize(count > 0 ? static_cast<std::size_t>(count) : 0);
  const auto save = [file, path](std::string_view bytes) {
    if (std::cmp_equal(::pwrite(file->get(), bytes.data(), bytes.size(), 0), bytes.size())) return;
    log::warn("cannot change a file of the data directory", {{"file", path}});
  };
  return {std::move(found), save};
}

archive::StartNotes open_start_notes(const std::string& data) {
  archive::StartNotes notes;
  if (std::set<std::uint64_t> found = noted_starts(data); !found.empty()) notes.names = std::move(found);
  notes.save = [data](std::uint64_t name) {
    const auto flag_of = [](std::uint64_t one) { return std::string(start_prefix) + std::to_string(one); };
    const std::set<std::uint64_t> earlier = noted_starts(data);
    set_outbox_flag(data, flag_of(name), true);
    for (const std::uint64_t one : earlier) {
      if (one != name) set_outbox_flag(data, flag_of(one), false);
    }
    if (const Result<void> synced = io::sync_path(outbox_path(data)); !synced) {
      log::warn("cannot change a file of the data directory", {{"reason", synced.error().message}});
    }
  };
  return notes;
}

}  // namespace armazem
