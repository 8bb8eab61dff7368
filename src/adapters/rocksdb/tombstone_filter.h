// Removes old tombstones while RocksDB compacts their family, so they need no index entry (docs/design/versions.md).
//
// The table may keep a tombstone that was removed here. That is harmless, because the retention is only a minimum.
//
// Thread rule: any thread.
#pragma once

#include <rocksdb/compaction_filter.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <string>

#include "adapters/rocksdb/record_codec.h"

namespace armazem::rocks {

class TombstoneFilter final : public rocksdb::CompactionFilter {
 public:
  // The time must follow the trusted time (core/clock_guard.h). Until the first call, nothing is removed.
  void remove_before(std::uint64_t ms) noexcept { before_ms_ = ms; }
  // Also removes those before this time, until it is set to 0 again.
  void evict_before(std::uint64_t ms) noexcept { evicts_before_ms_ = ms; }

  [[nodiscard]] const char* Name() const override { return "TombstoneFilter"; }
  bool Filter(int /*level*/, const rocksdb::Slice& /*key*/, const rocksdb::Slice& stored, std::string* /*new_value*/,
              bool* /*value_changed*/) const override {
    const Result<StoredRecord> found = decode_head(stored.ToStringView());
    return found && found->record.tombstone &&
           found->record.version.ms() < std::max(before_ms_.load(), evicts_before_ms_.load());
  }

 private:
  std::atomic<std::uint64_t> before_ms_{0};
  std::atomic<std::uint64_t> evicts_before_ms_{0};
};

}  // namespace armazem::rocks
