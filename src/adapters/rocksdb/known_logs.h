// Keeps RocksDB's files to one time. log/replay.h does that for our own log.
//
// RocksDB replays every log that it finds. If a backup is unpacked over a directory of a format before 7, later logs survive
// beside the backup's tables, and the result is a state that never existed.
//
// Each opening of format 6 has noted the range of its manifests and logs in a file of its own, which no earlier backup can
// overwrite. A log is not replayed if a range has it but not the current manifest, or the reverse. Each batch must also begin
// where the last one ended, and the first may leave no gap behind the tables.
#pragma once

#include <rocksdb/env.h>
#include <rocksdb/wal_filter.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/result.h"

namespace armazem::rocks {

struct Engine;

inline constexpr const char* known_logs_prefix = "KNOWN-LOGS";

// Lets the numbers of the next opening's files count from the time in milliseconds, so that two copies of a directory do
// not give one name to different files.
[[nodiscard]] rocksdb::Status number_files_by_the_clock(const std::string& path, rocksdb::Env& env);
// Call it when RocksDB has turned its logs into tables.
void remove_notes_of_logs(const std::string& path, rocksdb::Env& env);

// The current manifest does not lead to these log files. The message says how to move them away.
[[nodiscard]] Error two_times_error(const std::string& path, rocksdb::Env& env, const std::vector<std::string>& logs);

struct FileNumbers {
  std::uint64_t first = UINT64_MAX;
  std::uint64_t last = 0;

  [[nodiscard]] bool contains(std::uint64_t number) const noexcept { return first <= number && number <= last; }
};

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
  const std::string path_;
  const Engine& unopened_;
  rocksdb::Env& env_;
  const std::uint64_t manifest_;
  std::vector<FileNumbers> notes_;
  std::optional<std::uint64_t> first_sequence_max_;  // Only a log with content needs it.
  std::set<std::string> withheld_;
  std::optional<std::uint64_t> next_sequence_;
};

}  // namespace armazem::rocks
