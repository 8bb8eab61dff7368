// Decides at each start whether the store or the files of Redis have the data (docs/adr/0057).
//
//   files of Redis         store                             what happens
//   any                    none                              they are loaded
//   unchanged or deleted   any                               the store is served
//   changed                not written since load or SAVE    they are loaded, and the store becomes STORE.previous
//   changed                written, or from a backup         the start stops until ARMAZEM_KEEP names one of them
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
  ReplayOptions replay;
  bool accepts_losses = false;
  std::string keep;  // It is the operator's answer to a conflict.
  std::vector<std::filesystem::path> usual_folders;  // If one of these has data, the server does not start empty.
};

// Leaves the right store in its place, and blocks until then. No other server can do so while the result is open.
[[nodiscard]] Result<io::File> prepare_store(const FolderOptions& options);

}  // namespace armazem::drop_in
