// Makes a data directory of the entries of an archive (ports/archive_source.h). Like a backup, it has no change log.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "adapters/rocksdb/rocksdb_store.h"

namespace armazem {

struct RestoreSteps {
  using Apply = std::function<Result<void>(std::string_view entries, std::uint64_t format)>;
  // It gives all entries to `apply`, in order.
  std::function<Result<void>(const Apply& apply)> fill;
  // It may be empty. It runs when the database in `path` is complete, and before that gets its name.
  std::function<Result<void>(const std::string& path, std::uint64_t position)> finish = nullptr;
};

// The rules of `back_up` apply to `to`: it must be new or empty, and appears only when all is well. Blocks.
[[nodiscard]] Result<void> restore_to(const RocksdbOptions& options, const std::string& to, const RestoreSteps& steps);

// This empty file in a data directory says that a running owner has refused it the archive.
inline constexpr const char* refused_file = "REFUSED";

// Returns whether the directory is missing, or holds only what a new volume, or an interrupted or refused restore has.
[[nodiscard]] Result<bool> is_unused_directory(const std::string& path);

// Restores into the unused directory of `options`, which may be a mount point. It builds the database in a folder
// there, and then moves the files up. No server accepts the directory before the last one has moved.
[[nodiscard]] Result<void> restore_in_place(const RocksdbOptions& options, const RestoreSteps& steps);
// Completes that move, if it was interrupted.
[[nodiscard]] Result<void> finish_restore_in_place(const std::string& path);

}  // namespace armazem
