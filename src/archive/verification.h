// Reads an archive as a restore would, to find out which of its states can be restored. It changes nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <future>
#include <string>
#include <vector>

#include "archive/inventory.h"
#include "ports/bucket.h"

namespace armazem::archive {

struct Verification {
  std::vector<RestorableSpan> spans;  // They are in order, with a gap between each two.
  std::vector<std::string> damage;
  std::uint64_t bytes = 0;
  std::uint64_t newest = 0;  // It is 0 for an empty archive.
  bool is_complete = true;  // Otherwise some older objects were only listed.

  [[nodiscard]] bool has_newest_state() const noexcept { return !spans.empty() && spans.back().last.number == newest; }
};

// It lists all objects, and reads all that the newest state needs. Then it reads the older objects while `goes_on` returns true.
[[nodiscard]] Result<Verification> verify(Bucket& bucket, const std::function<bool()>& goes_on,
                                          std::launch launch = std::launch::async);

}  // namespace armazem::archive
