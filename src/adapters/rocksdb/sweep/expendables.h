// Removes the server's expendable records from a full disk before they expire: receipts, cursors of SCAN, and the times
// of empty polls. Clients create them as a side effect and cannot delete them, so they could keep an empty store full.
//
// Each stays for at least a minute, which outlasts the retries of our libraries. A kind that takes little space stays whole.
//
// Thread rule: the store's strand.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "adapters/rocksdb/write/stager.h"
#include "core/key_range.h"

namespace armazem::rocks {

class Expendables {
 public:
  // All must outlive it.
  Expendables(Committer& committer, Stager& stager, const TimeSource& time) noexcept
      : committer_(committer), stager_(stager), time_(time) {}

  // Call it after a slice of the sweep has succeeded. Returns true if it should be called again at once.
  bool evict_some();

 private:
  void begin_round();
  // Returns the key at which to go on, or nullopt at the end of the range.
  [[nodiscard]] Result<std::optional<std::string>> evict_slice(const KeyRange& range);

  Committer& committer_;
  Stager& stager_;
  const TimeSource& time_;
  std::vector<KeyRange> ranges_;  // These are left of the round.
  MonotonicTime next_round_at_ = MonotonicTime::min();
  MonotonicTime warns_again_at_ = MonotonicTime::min();
};

}  // namespace armazem::rocks
