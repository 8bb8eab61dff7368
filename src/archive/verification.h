// Reads an archive as a restore would, to find out which of its states can be restored. It changes nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "archive/object.h"
#include "ports/bucket.h"

namespace armazem::archive {

struct Verification {
  // Each object from `first` to `last` ends a state that can be restored.
  struct Span {
    ObjectHead first;
    ObjectHead last;
  };
  std::vector<Span> spans;  // They are in order.
  std::vector<std::string> damage;
  std::uint64_t newest = 0;  // It is 0 for an empty archive.
  bool is_complete = true;  // Otherwise some older objects were not read.

  [[nodiscard]] bool has_newest_state() const noexcept { return !spans.empty() && spans.back().last.number == newest; }
};

// It always reads all that the newest state needs. Then it reads the older objects while `goes_on` returns true.
[[nodiscard]] Result<Verification> verify(Bucket& bucket, const std::function<bool()>& goes_on);

}  // namespace armazem::archive
