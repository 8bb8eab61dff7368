#include "adapters/rocksdb/disk_space.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <limits>
#include <utility>

namespace armazem::rocks {
namespace {

constexpr std::uint64_t slack_bytes = std::uint64_t{8} << 20;  // It is for a new log, a manifest and table indexes.
constexpr std::chrono::milliseconds look_interval{100};
constexpr std::uint64_t plenty_bytes = std::uint64_t{1} << 30;  // The fastest disk takes less in that time.

// All tables of level 0 are merged with the base level in one compaction. No option bounds it. Returns its size if it
// has outgrown the default reserve, and otherwise 0.
std::uint64_t backlog_bytes(const Engine& engine) {
  rocksdb::ColumnFamilyMetaData family;
  engine.db->GetColumnFamilyMetaData(engine.records(), &family);
  const std::uint64_t base = engine.property(records_at, rocksdb::DB::Properties::kBaseLevel);
  if (family.levels.front().files.empty() || base >= family.levels.size()) return 0;
  const std::uint64_t bytes = family.levels.front().size + family.levels[base].size + slack_bytes;
  return bytes > RocksdbOptions().reserve_bytes ? bytes : 0;
}

}  // namespace

void DiskSpace::measure(const Engine& engine) {
  flush_bytes_ = engine.memtable_bytes();
  if (has_spare(plenty_bytes)) return;
  const std::uint64_t version = engine.property(records_at, rocksdb::DB::Properties::kCurrentSuperVersionNumber);
  if (std::exchange(measured_version_, version) != version) compaction_bytes_ = backlog_bytes(engine);
}

std::uint64_t DiskSpace::free_bytes() const {
  const MonotonicTime now = time_.now();
  if (now >= next_look_.load() || free_bytes_ <= options_.reserve_bytes + plenty_bytes) {
    struct statvfs found{};
    // A file system that cannot answer must not stop writes: a full one still fails them safely.
    const bool known = ::statvfs(options_.path.c_str(), &found) == 0;
    free_bytes_ = known ? std::uint64_t{found.f_bavail} * found.f_frsize : std::numeric_limits<std::uint64_t>::max();
    if (known) next_look_ = now + look_interval;  // At the first look, the directory may not exist yet.
  }
  return free_bytes_;
}

std::uint64_t DiskSpace::kept_bytes() const noexcept {
  return std::max(options_.reserve_bytes, compaction_bytes_.load()) + flush_bytes_;
}

bool DiskSpace::has_spare(std::uint64_t bytes) const { return free_bytes() >= kept_bytes() + bytes; }

bool DiskSpace::has_room_for(std::uint64_t bytes) const { return free_bytes() >= flush_bytes_ + slack_bytes + bytes; }

Error DiskSpace::full_error() const {
  return {ErrorCode::storage_full, "no room on the data disk: " + std::to_string(free_bytes() >> 20) + " MiB free, " +
                                       std::to_string(kept_bytes() >> 20) +
                                       " MiB are kept in reserve for removing data (--store-reserve)"};
}

}  // namespace armazem::rocks
