// Decides at each start whether the store or the files of Redis have the data (docs/design/replacing-redis.md).
//
// Only the files that Redis would write with these settings count. If none is new to the store, the store is served. They
// are loaded without a question only if every Redis would load them, the store has no write that they lack, and no archive
// is in use. In every other case, also if the store is damaged or was made for other names, the start stops until
// ARMAZEM_KEEP chooses. A store that a client has written is never deleted.
//
// Order of effects: a load fills STORE.loading, adds the note, and renames that to STORE.loaded. From then on it counts,
// and the next start completes the other renames. No load changes a file of Redis.
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "drop_in/command_replay.h"
#include "drop_in/redis_options.h"
#include "io/file.h"
#include "ports/store_maker.h"

namespace armazem::drop_in {

struct FolderOptions {
  FileOptions files;
  std::filesystem::path store;  // It is absolute.
  StoreMaker maker;
  // It is called if there is no store, and may make one of an archive.
  std::function<Result<void>()> restore;
  // A loaded store cannot continue the archive of the store that it replaces. It is true without an archive.
  std::function<bool()> is_archive_empty;
  // It is called if the store's folder has files, and changes nothing. A mixed or damaged store is data_damaged.
  std::function<Result<void>()> check;
  ReplayOptions replay;
  std::uint64_t room_bytes_min = 0;  // A load fails if it leaves less free.
  bool accepts_losses = false;
  std::string keep;  // It is the operator's answer to a conflict.
  std::vector<std::filesystem::path> usual_folders;  // If one of these has data, the server does not start empty.
};

// Leaves the right store in its place, and blocks until then. No other server can do so while the result is open.
[[nodiscard]] Result<io::File> prepare_store(const FolderOptions& options);

}  // namespace armazem::drop_in
