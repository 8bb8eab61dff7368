// Writes a new data directory that appears whole or not at all, for a backup or a restore.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "adapters/rocksdb/engine.h"

namespace armazem::rocks {

inline constexpr const char* partial_suffix = ".partial";

// Returns "'`path`' `why`" as precondition.
[[nodiscard]] std::unexpected<Error> unfit_directory(const std::string& path, const std::string& why);

// Lets `write` fill and sync an empty directory below `to`.partial, and then gives that the name `to`, which must be new
// or empty. It replaces what an earlier try has left, unless the directory `in_use` lies there.
[[nodiscard]] Result<void> write_new_directory(const std::string& to, const std::string& in_use,
                                               const std::function<Result<void>(const std::filesystem::path&)>& write);

// No start accepts this database until UnloggedWriter::finish.
[[nodiscard]] Result<std::unique_ptr<Engine>> create_database(RocksdbOptions options,
                                                              const std::filesystem::path& path);

// Fills such a database in batches. It needs no log, because all is flushed and synced at the end.
class UnloggedWriter {
 public:
  explicit UnloggedWriter(const Engine& target) : target_(target) { stop_counting(); }

  // Without a value, it deletes the key.
  [[nodiscard]] rocksdb::Status write(FamilyIndex family, std::string_view key, std::optional<std::string_view> value);
  [[nodiscard]] rocksdb::Status finish();

 private:
  [[nodiscard]] rocksdb::Status write_batch();

  const Engine& target_;
  rocksdb::WriteBatch batch_;
};

}  // namespace armazem::rocks
