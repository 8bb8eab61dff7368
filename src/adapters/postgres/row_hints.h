// Guesses which rows a batch will open, from those that earlier batches opened. Each right guess can save a pass, during
// which the batch holds its locks. A wrong one costs a lookup, and a lock if the row exists.
//
// - Keys: a script that is given `jobs:17` opens `jobs:17:lock`. So one that is given `jobs:18` gets `jobs:18:lock`.
// - Pages: a queue is used at its ends, so a batch needs the pages that the last one used, or the newest.
//
// Thread rule: any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "core/mutex.h"
#include "core/workspace.h"

namespace armazem {

class RowHints {
 public:
  struct Rows {
    std::vector<Key> keys;
    std::vector<PageName> pages;
  };
  // `declared` is sorted by key, and loaded.
  [[nodiscard]] Rows guess(std::span<const Slot> declared);
  // Takes the workspace of a complete pass.
  void learn(std::span<const Slot> declared, Workspace& workspace);

 private:
  void guess_keys(std::span<const Slot> declared, const std::string& key, Rows& rows) REQUIRES(mutex_);
  void guess_pages(const Value& value, Rows& rows) REQUIRES(mutex_);
  void learn_key(std::span<const Slot> declared, std::string_view opened) REQUIRES(mutex_);

  Mutex mutex_;
  std::map<std::string, std::set<std::string>, std::less<>> suffixes_ GUARDED_BY(mutex_);  // by the folder of an id
  std::map<CollectionId, std::set<std::uint64_t>> pages_ GUARDED_BY(mutex_);
  std::size_t batches_ GUARDED_BY(mutex_) = 0;
};

}  // namespace armazem
