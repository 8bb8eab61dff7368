// Keeps a data directory to one time.
//
// RocksDB replays every log that it finds. If a backup is unpacked over the directory, later logs survive beside the
// backup's tables, and the result is a state that never existed. So the file KNOWN-LOGS names the database, its manifest
// and its logs. It is durable before a new log exists, so no crash leaves a log that it lacks.
//
// Each batch that a start replays must begin where the last one ended. Its log must be one of that manifest. But a copy
// can take the note at another time than the tables, and releases before 0.6.0 leave it as it is. Then the first batch
// must continue the tables instead. The noted logs of another database are never replayed.
#pragma once

#include <rocksdb/file_system.h>
#include <rocksdb/wal_filter.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "core/result.h"

namespace armazem::rocks {

struct Engine;

inline constexpr const char* known_logs_file = "KNOWN-LOGS";

// Writes that file before each new log, and after each new manifest.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> with_known_logs(const std::shared_ptr<rocksdb::FileSystem>& base);

// Watches the replay of a database that is being opened for reading. It withholds the logs of another time, on which
// RocksDB could abort.
class ReplayedLogs final : public rocksdb::WalFilter {
 public:
  // `unopened` must outlive it.
  ReplayedLogs(std::string path, const Engine& unopened);

  [[nodiscard]] const char* Name() const override { return "ReplayedLogs"; }
  WalProcessingOption LogRecordFound(unsigned long long number, const std::string& name,
                                     const rocksdb::WriteBatch& batch, rocksdb::WriteBatch* other,
                                     bool* is_changed) override;

  // Fails with data_damaged if it has withheld a log.
  [[nodiscard]] Result<void> check() const;

 private:
  enum class NoteIs : std::uint8_t { missing, of_these_tables, of_other_time, of_other_database };

  const std::string path_;
  rocksdb::Env& env_;
  NoteIs note_is_ = NoteIs::missing;
  std::set<std::string> noted_;
  std::uint64_t first_sequence_max_ = UINT64_MAX;
  std::set<std::string> withheld_;
  std::optional<std::uint64_t> next_sequence_;
};

}  // namespace armazem::rocks
