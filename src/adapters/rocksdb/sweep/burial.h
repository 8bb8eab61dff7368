// Turns the records that a removed range hides into tombstones (range_removals.h).
//
// A hidden record is *buried* when a write meets it, and otherwise here, in slices between batches. Burying does all that
// a delete does, and changes nothing that a read sees.
//
// Thread rule: the store's strand.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "adapters/rocksdb/write/stager.h"

namespace armazem::rocks {

class Burial {
 public:
  // All must outlive it.
  Burial(Committer& committer, Stager& stager, const TimeSource& time) noexcept
      : committer_(committer), stager_(stager), time_(time) {}

  // Returns true if it should be called again at once.
  bool bury_some();

 private:
  struct Burying {
    std::vector<KeyRange> ranges;
    std::size_t records = 0;
    std::size_t read_bytes = 0;
    std::uint64_t freed_bytes = 0;
    Result<std::optional<std::string>> walked;  // It is the outcome of the last walk.
  };

  [[nodiscard]] Result<void> bury_slice();
  // Returns the key at which to go on, or nullopt at the end of the range.
  [[nodiscard]] std::optional<std::string> bury_range(const KeyRange& range, Burying& burying);

  Committer& committer_;
  Stager& stager_;
  const TimeSource& time_;
  MonotonicTime buries_again_at_ = MonotonicTime::min();
};

}  // namespace armazem::rocks
