// Bounds how far SCAN and its relatives look within a run. A page may look as far as COUNT says. If its command, script or
// EXEC is then refused, it runs again with pages of `usual_members`. If those lack memory, each further run gets a tenth.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace armazem::resp {

class ScanBound {
 public:
  static constexpr std::size_t usual_members = 10'000;
  // On SQL, each miss of pages repeats the scan from its beginning, so its cost grows with the square of its length.
  static constexpr std::size_t members_on_sql_max = 100'000;

  void limit_to(std::size_t members) noexcept { members_max_ = std::min(members_max_, members); }
  void begin_pass() noexcept { longest_ = 0; }
  // Returns how many members the page may cover.
  [[nodiscard]] std::size_t grant(std::size_t wanted) noexcept {
    const std::size_t members = std::min(wanted, members_max_);
    longest_ = std::max(longest_, members);
    return members;
  }

  // Returns false if no page would get shorter.
  [[nodiscard]] bool shrink(bool lacks_memory) noexcept {
    const std::size_t next = longest_ > usual_members ? usual_members : lacks_memory ? longest_ / 10 : 0;
    if (next > 0) members_max_ = next;
    return next > 0;
  }

 private:
  std::size_t members_max_ = SIZE_MAX;
  std::size_t longest_ = 0;
};

}  // namespace armazem::resp
