// How many clients wait at each key, in all processes. The numbers are for people, so they may be a little old.
//
// If the store is shared, each process copies its numbers into one leased entry (service/leased_entries.h), at most every
// two seconds and only if they have changed. Those of a process that has crashed still count until its lease ends.
//
// Thread rule: any thread, but `tick` and `release` on one executor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "service/leased_entries.h"
#include "service/waiter_lines.h"

namespace armazem {

class WaiterCounts {
 public:
  using Counts = std::map<std::string, std::uint64_t>;
  static constexpr std::size_t keys_max = 1'000;

  // `is_shared`: other processes use the same store. The references must outlive the counts.
  WaiterCounts(WaiterLines& lines, Transactor& transactor, const TimeSource& time, bool is_shared);

  // Returns the first `keys_max` keys with this prefix.
  Task<Result<Counts>> read(std::string prefix, Deadline deadline);

  // Call it a few times per second.
  void tick(TaskScope& scope, MonotonicTime now);
  // Removes this process's numbers from the store.
  Task<void> release(Deadline deadline);

 private:
  Task<void> share(std::string encoded);

  WaiterLines& lines_;
  Transactor& transactor_;
  const TimeSource& time_;
  std::optional<LeasedEntries> leased_;  // It is empty unless the store is shared.
  std::optional<std::string> stored_ = std::string();  // It is nullopt while it is unknown what the store has.
  bool has_written_ = false;
  MonotonicTime next_sharing_ = MonotonicTime::min();
};

}  // namespace armazem
