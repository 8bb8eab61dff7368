// Finds what each transaction of a step has done, although they share its slots and pages.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "adapters/rocksdb/write/footprint.h"
#include "core/workspace.h"

namespace armazem::rocks {

class FootprintMeter {
 public:
  // Call these with all that the step loads.
  void note_stored(const Slot& slot, const Record& record, std::string_view bytes);
  void note_stored(const PageSlot& page) { pages_[page.name].bytes = page.bytes.size(); }

  // Returns what has changed since the last call, or nullopt if no key has.
  [[nodiscard]] std::optional<Footprint> measure(Workspace& workspace);

 private:
  struct KeyState {
    Version version;
    std::optional<ValueOutline> outline = {};
    std::size_t bytes = 0;
  };
  struct PageState {
    std::size_t bytes = 0;
    bool has_changed = false;
  };
  [[nodiscard]] static KeyState state_of(const Slot& slot, const Record& record, std::string_view bytes);
  [[nodiscard]] KeyState& known_state(const Slot& slot);

  std::vector<KeyState> keys_;  // They are in the order of Slot::index.
  std::unordered_map<PageName, PageState, PageName::Hash> pages_;
};

}  // namespace armazem::rocks
