// Guesses which rows a batch will open, from those that earlier batches opened. Each right guess can save a pass, during
// which the batch holds its locks. A wrong one costs a lookup, and a lock if the row exists.
//
// - Keys: a script that is given `jobs:17` opens `jobs:17:lock`. So one that is given `jobs:18` gets `jobs:18:lock`.
//   One that has opened `jobs:17` and `jobs:18` gets `jobs:19` (counted_keys.h).
// - Pages: a queue is used at its ends. So a batch needs the pages that the last ones used, those that follow the
//   removed ones, or the newest.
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

#include "adapters/postgres/counted_keys.h"
#include "core/mutex.h"
#include "core/workspace.h"

namespace armazem {

class RowHints {
 public:
  struct Rows {
    std::vector<Key> keys;
    std::vector<PageName> pages;
  };
  // `declared` is sorted by key. It need not be loaded.
  [[nodiscard]] Rows guess(std::span<const Slot> declared);
  // Takes loaded slots. Returns the newest page of each known collection, if another process has added that.
  [[nodiscard]] std::vector<PageName> newest_pages(std::span<const Slot> declared);
  // Takes the workspace of a complete pass.
  void learn(std::span<const Slot> declared, Workspace& workspace);

 private:
  struct UsedPages {
    CollectionId collection{};
    std::uint64_t next_page = 0;
    std::map<std::uint64_t, int> ages;  // It has the number of each page, and how many batches have not used it.
  };

  void guess_keys(const std::string& key, std::vector<std::string>& names) REQUIRES(mutex_);
  void learn_pages(const Key& key, const Head& head, std::span<const PageSlot* const> pages) REQUIRES(mutex_);
  void learn_key(std::span<const Slot> declared, std::string_view opened) REQUIRES(mutex_);

  Mutex mutex_;
  std::map<std::string, std::set<std::string>, std::less<>> suffixes_ GUARDED_BY(mutex_);  // by the folder of an id
  CountedKeys counted_ GUARDED_BY(mutex_);
  std::map<std::string, UsedPages> pages_ GUARDED_BY(mutex_);  // by the key of the head
  std::size_t batches_ GUARDED_BY(mutex_) = 0;
};

}  // namespace armazem
