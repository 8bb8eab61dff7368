// The flushes that are deleting their keys page by page (docs/adr/0051). This is the value of one internal record.
//
// The rule: a flush dooms each value of its ranges that is not newer than the flush. A store that is shared deletes such a
// value before any write sees it. So no later write builds on a value, or finds its work done by one, that the flush will delete.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/key_range.h"
#include "core/record.h"

namespace armazem {

class RunningFlushes {
 public:
  // A flush that has not renewed its entry for this long has lost its process.
  static constexpr std::uint64_t lease_ms = 120'000;

  [[nodiscard]] static Key key() { return Key::internal("running flushes"); }

  RunningFlushes() = default;
  // It leaves out the entries that have expired or cannot be read, which only spares values.
  RunningFlushes(std::string_view bytes, std::uint64_t now_ms);
  [[nodiscard]] std::string encode() const;

  [[nodiscard]] bool empty() const noexcept { return entries_.empty(); }
  // Returns the tick of the newest flush that dooms the record.
  [[nodiscard]] std::optional<Tick> doom_of(std::string_view key, const Record& record) const noexcept;

  void add_or_renew(std::span<const KeyRange> ranges, Tick tick, std::uint64_t now_ms);
  // Earlier flushes of these ranges end with it, because it has done their work.
  void finish(std::span<const KeyRange> ranges, Tick tick);

 private:
  struct Entry : RemovedRange {
    std::uint64_t until_ms = 0;
  };
  std::vector<Entry> entries_;
};

// Returns what a flush at this tick leaves of a value.
[[nodiscard]] Record tombstone_of_flushed(const Record& value, Tick flushed_at);

}  // namespace armazem
