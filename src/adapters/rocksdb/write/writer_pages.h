// The pages that recent batches have used, as they are stored and already checked. A batch takes a page from here and
// gives it back, so it neither copies nor checks it again.
//
// Only the writer changes pages, and the sweep removes only those that nothing points to. So a page is right for as long
// as it is given back only after its batch has committed. A deferred batch may still fail, and then all pages must go.
//
// Thread rule: the store's strand.
#pragma once

#include <cstddef>
#include <string>
#include <unordered_map>

#include "core/slot.h"

namespace armazem::rocks {

class WriterPages {
 public:
  explicit WriterPages(std::size_t bytes_max) noexcept : bytes_max_(bytes_max) {}

  // Returns false if it does not have the page.
  [[nodiscard]] bool take(PageSlot& page);
  // Call it for each page of a batch that has committed.
  void give_back(PageSlot& page);
  void clear() noexcept {
    pages_.clear();
    bytes_ = 0;
  }

 private:
  void forget_some();

  const std::size_t bytes_max_;
  std::unordered_map<PageName, std::string, PageName::Hash> pages_;  // A page is empty while it is taken.
  std::size_t bytes_ = 0;
  std::size_t next_bucket_ = 0;
};

}  // namespace armazem::rocks
