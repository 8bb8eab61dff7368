// Bounds the pages of SCAN and its relatives inside a transaction. A page covers what COUNT says. If the transaction is then
// refused for any limit, it runs again with the pages of 0.5.0. If those lack memory, each further run gets a tenth.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace armazem::resp {

class ScanBound {
 public:
  // A page of keys is a tenth of one of members.
  static constexpr std::size_t members_per_key = 10;

  [[nodiscard]] std::size_t members_max() const noexcept { return members_max_; }

  void begin_pass() noexcept { longest_ = 0; }
  void note_page(std::size_t members) noexcept { longest_ = std::max(longest_, std::min(members, members_max_)); }

  // Returns false if no page would get shorter.
  [[nodiscard]] bool shrink(bool lacks_memory) noexcept {
    const std::size_t next = longest_ > usual_members ? usual_members : lacks_memory ? longest_ / 10 : 0;
    if (next > 0) members_max_ = next;
    return next > 0;
  }

 private:
  static constexpr std::size_t usual_members = 10'000;

  std::size_t members_max_ = SIZE_MAX;
  std::size_t longest_ = 0;
};

}  // namespace armazem::resp
