// Keeps a data directory to one time.
//
// RocksDB replays every log that it finds. If a backup is unpacked over the directory, later logs survive beside the
// backup's tables, and the result is a state that never existed. So the file KNOWN-LOGS names the database, its manifest
// and its logs. It is durable before a new log exists, so no crash leaves a log that it lacks.
//
// The logs that a start replays must be those of that manifest, and each batch must begin where the last one ended.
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

inline constexpr const char* known_logs_file = "KNOWN-LOGS";

// Writes that file before each new log, and after each new manifest.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> with_known_logs(const std::shared_ptr<rocksdb::FileSystem>& base);

// Watches the replay of a database that is being opened for reading. It withholds the logs of another time, on which
// RocksDB could abort.
class ReplayedLogs final : public rocksdb::WalFilter {
 public:
  // `env` must outlive it.
  ReplayedLogs(std::string path, rocksdb::Env& env);

  [[nodiscard]] const char* Name() const override { return "ReplayedLogs"; }
  WalProcessingOption LogRecordFound(unsigned long long number, const std::string& name,
                                     const rocksdb::WriteBatch& batch, rocksdb::WriteBatch* other,
                                     bool* is_changed) override;

  // Fails with data_damaged if it has withheld a log.
  [[nodiscard]] Result<void> check() const;

 private:
  const std::string path_;
  rocksdb::Env& env_;
  std::optional<std::set<std::string>> noted_;  // Without it, nothing is checked.
  bool is_their_base_ = false;  // The noted logs were written on these tables.
  std::uint64_t first_later_log_ = UINT64_MAX;
  std::set<std::string> withheld_;
  std::optional<std::uint64_t> next_sequence_;
};

}  // namespace armazem::rocks
