// The writer's copies of the large strings that it has used last. A batch needs its own copy, because readers must not see
// its edits before the sync. With these, the next batch need not make that copy again.
//
// Thread rule: the store's strand.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "core/workspace.h"

namespace armazem::rocks {

class SpareValues {
 public:
  explicit SpareValues(std::size_t bytes_max) noexcept : bytes_max_(bytes_max) {}

  // Gives the slot's record these bytes, which it has in the store.
  void fill(Slot& slot, std::string_view stored);
  // Call it for each slot that is staged.
  void forget(const Slot& slot);
  // Takes the values of a batch that is committed.
  void keep(Workspace& workspace);

 private:
  struct Spare {
    std::string key;
    Version version;
    std::string bytes;
  };

  void keep(Slot& slot);

  const std::size_t bytes_max_;
  std::vector<Spare> spares_;  // The oldest is first.
};

}  // namespace armazem::rocks
