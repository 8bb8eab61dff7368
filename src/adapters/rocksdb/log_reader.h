// Reads the batches of RocksDB's logs in the order of their sequence numbers, while the database writes on.
//
// It finds them in the data directory and in its folder of unread logs (log_files.h). A log may end with a batch whose
// sync has failed. If the recovery has dropped that, a later log begins with the same number, so later logs win.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "core/result.h"
#include "io/socket.h"

namespace armazem::rocks {

class LogReader {
 public:
  explicit LogReader(std::filesystem::path directory) : directory_(std::move(directory)) {}

  // Returns the batches after the sequence number `after` up to `last`, which must be durable. It stops early when
  // they have `bytes_max`. Returns nullopt if one is missing or damaged.
  [[nodiscard]] Result<std::optional<std::vector<std::string>>> read(std::uint64_t after, std::uint64_t last,
                                                                     std::size_t bytes_max);
  // Returns the numbers of the logs that only this reader still needs.
  [[nodiscard]] std::vector<std::uint64_t> unread_logs() const;
  // Removes those of `logs` that end at this sequence number or before, or with nullopt all of them.
  void remove(const std::vector<std::uint64_t>& logs, std::optional<std::uint64_t> until) const;

 private:
  struct Log {
    std::uint64_t number = 0;
    std::uint64_t first_sequence = 0;
  };
  [[nodiscard]] Result<io::FileDescriptor> open_log(std::uint64_t number) const;
  // Returns the logs that have content, the newest first.
  [[nodiscard]] Result<std::vector<Log>> list() const;

  const std::filesystem::path directory_;
  // The last read has ended here, which saves the next one a search.
  std::uint64_t log_ = 0;
  std::uint64_t offset_ = 0;
  std::uint64_t sequence_ = 0;
};

}  // namespace armazem::rocks
