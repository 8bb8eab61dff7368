// Ranges of keys, in the order of their bytes.
#pragma once

#include <string>
#include <string_view>

#include "core/version.h"

namespace armazem {

// It has the keys in [first, end). Clients' keys are UTF-8, so they are less than the byte 0xFF.
struct KeyRange {
  std::string first;
  std::string end;

  [[nodiscard]] bool contains(std::string_view key) const noexcept { return first <= key && key < end; }
  friend bool operator==(const KeyRange&, const KeyRange&) = default;
};

// A range whose keys a transaction has deleted in one step (docs/design/collections.md).
struct RemovedRange {
  KeyRange keys;
  Tick tick;  // No tombstone of these keys gets a lower version.
};

}  // namespace armazem
