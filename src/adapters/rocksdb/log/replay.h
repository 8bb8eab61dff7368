// Finds the log of a database that was just opened, checks it, and replays it.
//
// The checkpoint in `meta` names the first file whose batches the tables may lack. Each further file continues the one
// before it, and is of the same opening. Any other later file is of another time, as after a backup was unpacked over the
// directory. A clean stop ends with an empty file. So if the newest of those has frames, it has writes that no table ever
// had, and the start refuses to drop them.
//
// The file SYNCED names the newest file, so that its loss shows.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "adapters/rocksdb/log/frames.h"
#include "core/result.h"

namespace armazem::rocks {

struct Engine;

inline constexpr const char* checkpoint_key = "checkpoint";
inline constexpr const char* synced_file = "SYNCED";

enum class Replay : std::uint8_t {
  check_only,
  in_memory,  // The database is open for reading, so the table keeps all.
  for_writing,
};

struct FoundLog {
  struct File {
    LogHead head;
    std::uint64_t bytes = 0;
  };

  // It is the number of the checkpoint's file. Older formats and backups have none, and begin at RocksDB's sequence number.
  std::optional<std::uint64_t> checkpoint;
  Progress end;
  std::vector<File> files;  // These have frames. The oldest is first.
  std::vector<std::uint64_t> others;  // These files are empty, of another time, or cut off from the rest.
  std::uint64_t highest_number = 0;
};

// Changes no file. Fails as data_damaged if acknowledged writes are missing, or if the directory is of two times.
[[nodiscard]] Result<FoundLog> replay_log(const std::string& path, const Engine& engine, Replay replay);

// Call it when this file is durable, and before it gets frames.
[[nodiscard]] rocksdb::Status mark_synced(const std::string& path, const Engine& engine, std::uint64_t number);

}  // namespace armazem::rocks
