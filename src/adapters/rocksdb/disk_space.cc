#include "adapters/rocksdb/disk_space.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

namespace armazem::rocks {
namespace {

constexpr std::uint64_t slack_bytes = std::uint64_t{4} << 20;  // It is for a new log, a manifest and table indexes.
constexpr std::chrono::milliseconds look_interval{100};
constexpr std::uint64_t plenty_bytes = std::uint64_t{1} << 30;  // The fastest disk takes less in that time.

std::uint64_t bytes_of_tables(std::span<const TableOutline> tables) {
  std::uint64_t bytes = 0;
  for (const TableOutline& table : tables) bytes += table.bytes;
  return bytes;
}

// Returns the size of the largest compaction if it has outgrown the default reserve, and otherwise 0.
std::uint64_t backlog_bytes(const Engine& engine) {
  rocksdb::ColumnFamilyMetaData family;
  engine.db->GetColumnFamilyMetaData(engine.records(), &family);
  std::vector<TableLevel> levels;
  for (const rocksdb::LevelMetaData& level : family.levels) {
    TableLevel& tables = levels.emplace_back();
    for (const auto& table : level.files) tables.push_back({table.smallestkey, table.largestkey, table.size});
  }
  const std::uint64_t base = engine.property(records_at, rocksdb::DB::Properties::kBaseLevel);
  if (base == 0 || base >= levels.size()) return 0;
  levels.erase(levels.begin() + 1, levels.begin() + static_cast<std::ptrdiff_t>(base));  // Level 0 skips these.
  const std::uint64_t bytes = largest_compaction_bytes(levels) + slack_bytes + deletes_bytes;
  return bytes > RocksdbOptions().reserve_bytes ? bytes : 0;
}

}  // namespace

// All of level 0 is merged with the next level. Any other table is merged with those that it overlaps there.
std::uint64_t largest_compaction_bytes(const std::vector<TableLevel>& levels) {
  std::uint64_t largest = levels[0].empty() ? 0 : bytes_of_tables(levels[0]) + bytes_of_tables(levels[1]);
  for (std::size_t level = 1; level + 1 < levels.size(); ++level) {
    const TableLevel& below = levels[level + 1];
    for (const TableOutline& table : levels[level]) {
      const auto first = std::ranges::lower_bound(below, table.first_key, {}, &TableOutline::last_key);
      const auto end = std::ranges::upper_bound(first, below.end(), table.last_key, {}, &TableOutline::first_key);
      largest = std::max(largest, table.bytes + bytes_of_tables({first, end}));
    }
  }
  return largest;
}

void DiskSpace::measure(const Engine& engine) {
  flush_bytes_ = engine.memtable_bytes();
  const bool has_plenty = has_spare(plenty_bytes);
  if (!has_plenty) {
    const std::uint64_t version = engine.property(records_at, rocksdb::DB::Properties::kCurrentSuperVersionNumber);
    if (std::exchange(measured_version_, version) != version) {
      compaction_bytes_ = backlog_bytes(engine);
      table_bytes_ = engine.property(records_at, rocksdb::DB::Properties::kLiveSstFilesSize);
    }
  }
  const std::uint64_t size = table_bytes_ + flush_bytes_;
  // Room that the operator has made meanwhile pays for earlier growth.
  const std::uint64_t used = has_plenty ? 0 : std::min(used_reserve_bytes(), size);
  base_size_ = used > 0 ? std::optional(std::clamp(base_size_.value_or(size), size - used, size)) : std::nullopt;
  grown_bytes_ = size - base_size_.value_or(size);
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

std::uint64_t DiskSpace::used_reserve_bytes() const {
  const std::uint64_t kept = kept_bytes();
  return kept - std::min(kept, free_bytes());
}

bool DiskSpace::has_room_for(std::uint64_t bytes) const { return free_bytes() >= flush_bytes_ + slack_bytes + bytes; }

std::uint64_t DiskSpace::writable_bytes() const {
  const std::uint64_t free = free_bytes();
  return free - std::min(free, flush_bytes_ + slack_bytes + deletes_bytes);
}

Error DiskSpace::full_error() const {
  return {ErrorCode::storage_full, "no room on the data disk: " + std::to_string(free_bytes() >> 20) + " MiB free, " +
                                       std::to_string(kept_bytes() >> 20) +
                                       " MiB are kept in reserve for removing data (--store-reserve)"};
}

}  // namespace armazem::rocks
