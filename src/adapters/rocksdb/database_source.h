// The open database as the source of an archive. It needs RocksdbOptions::keeps_logs.
//
// A position is that of the log. The entries are what a backup copies, so the changes for watches are left out.
#pragma once

#include <array>

#include "adapters/rocksdb/database.h"
#include "ports/archive_source.h"

namespace armazem::rocks {

// An entry's family is an index into this, so the order is part of the archive's format.
inline constexpr std::array archived_families{records_at, purge_at, tombstones_at, meta_at};

[[nodiscard]] inline bool is_archived(const ArchiveEntry& entry) noexcept {
  return entry.family < archived_families.size() &&
         (archived_families[entry.family] != meta_at || entry.key == clock_key);
}

class DatabaseSource final : public ArchiveSource {
 public:
  // `database` and `time` must outlive it.
  DatabaseSource(Database& database, const TimeSource& time) noexcept : database_(database), time_(time) {}

  [[nodiscard]] Result<std::vector<Start>> starts() override;
  Result<std::optional<Portion>> read(const Request& request) override;
  [[nodiscard]] std::optional<std::uint64_t> position() override;
  [[nodiscard]] bool holds_space() const override;
  void release(std::optional<std::uint64_t> position) override;
  [[nodiscard]] bool has_room(std::uint64_t bytes) const override { return database_.disk().has_spare(bytes); }
  [[nodiscard]] std::uint64_t format() const noexcept override { return database_format; }

 private:
  Database& database_;
  const TimeSource& time_;
};

}  // namespace armazem::rocks
