// What a store knows about the files of Redis. It is the text file REDIS-FILES in the store's folder.
//
// A backup or a restored archive has no note. All files are new to it, and it counts as written, so the start asks.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "drop_in/data_files.h"
#include "redis_files/packed_items.h"

namespace armazem::drop_in {

// It is a place in one change log.
struct StoreMark {
  std::string log_id;
  std::uint64_t position = 0;

  friend bool operator==(const StoreMark&, const StoreMark&) = default;
};

struct StoreNote {
  StoreMark equal_at;  // Here the store had the data of the files. The id is empty if it never had.
  DataFiles files;  // The store has their data or newer data. During a SAVE, a name comes twice.
  FileStamp volume = {};  // It is of a file that nothing writes, and shows that the whole volume was copied.
  // SAVE writes the form of the server that the data came from.
  redis_files::ItemSizes item_sizes = redis_files::ItemSizes::padded;
  // 0.5.0 did not note the rest.
  std::string names = {};  // These are the settings of the store's server, as flags.
  bool log_lacks_save = false;  // Only the dump may have the store's data, so `equal_at` does not hold for the log.
  std::uint64_t room_bytes = 0;  // It is the most that the load or a later start has found free on the store's disk.

  // A missing or damaged note is an empty one.
  [[nodiscard]] static StoreNote read(const std::filesystem::path& store);
  // It sets `volume`, and is durable.
  Result<void> write(const std::filesystem::path& store);
  [[nodiscard]] std::string text() const;

  // Makes the files that SAVE wrote a little older, and notes that. Call it when the server stops. A backup that is put
  // back afterwards then shows, even if it has the same bytes and keeps its time.
  Result<void> backdate_saved_files(const std::filesystem::path& folder, const std::filesystem::path& store);

  // Sets digest and origin of each file in `present`. Returns those that are new, changed, or put back from a backup.
  [[nodiscard]] Result<DataFiles> find_changed(DataFiles& present, const FileOptions& options,
                                               const std::filesystem::path& store) const;
};

}  // namespace armazem::drop_in
