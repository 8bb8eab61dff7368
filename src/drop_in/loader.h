// Makes a new store of a dump, or of the files of an append-only log. It only reads them.
#pragma once

#include <filesystem>
#include <vector>

#include "drop_in/command_replay.h"
#include "ports/store_maker.h"

namespace armazem::drop_in {

struct LoadRequest {
  std::vector<std::filesystem::path> files;  // They are in their order. Without any, the store is empty.
  bool is_log = false;
  std::filesystem::path into;  // It is an empty folder.
  ReplayOptions options;
  bool accepts_losses = false;
};

// It blocks, and logs its progress. An error names the file, the place and the remedy.
Result<void> load_store(const LoadRequest& request, const StoreMaker& maker);

}  // namespace armazem::drop_in
