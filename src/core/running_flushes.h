// The flushes that are deleting their keys page by page (docs/design/collections.md). One internal record holds them.
//
// The rule: a flush dooms each value of its ranges that is not newer than the flush. The store deletes such a value before any
// write sees it. An edit that does not know of the flush must not be newer. So the flush first holds all edits of its ranges,
// and gets its tick after that.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/key_range.h"
#include "core/record.h"

namespace armazem {

class RunningFlushes {
 public:
  static constexpr std::uint64_t hold_ms = 8'000;  // A hold expires, because its process can be killed.
  static constexpr std::uint64_t silence_ms = 10'000;  // After this time without a renewal, any process takes over.
  // After this time, a flush is forgotten. Programs that do not know of it may have used the store meanwhile.
  static constexpr std::uint64_t lease_ms = 3'600'000;

  struct Flush {
    std::vector<KeyRange> ranges;
    Tick tick;
  };

  [[nodiscard]] static Key key() { return Key::internal("running flushes"); }

  // A clock that is set back makes an entry old, too.
  [[nodiscard]] static std::uint64_t age_ms(std::uint64_t written_ms, std::uint64_t now_ms) noexcept {
    return now_ms > written_ms ? now_ms - written_ms : written_ms - now_ms;
  }

  RunningFlushes() = default;
  // It leaves out the entries that have expired or cannot be read, which only spares values.
  RunningFlushes(std::string_view bytes, std::uint64_t now_ms);
  [[nodiscard]] std::string encode() const;

  [[nodiscard]] bool empty() const noexcept { return entries_.empty(); }
  // Returns the tick of the newest flush that dooms the record.
  [[nodiscard]] std::optional<Tick> doom_of(std::string_view key, const Record& record) const noexcept;
  [[nodiscard]] bool holds(std::string_view key) const noexcept;
  // Returns the tick of the newest flush or hold.
  [[nodiscard]] Tick newest() const noexcept;
  // Returns the flush that has been silent for longest, if it is time to take it over.
  [[nodiscard]] std::optional<Flush> orphan() const;

  // The tick only names the hold.
  void hold(const Flush& flush);
  // Both return false, and do nothing, if the hold has ended. The second replaces it by a flush at `tick`.
  bool release(const Flush& held);
  bool begin(const Flush& held, Tick tick);
  // These two also apply to earlier flushes of the same ranges, whose work this one does.
  void renew(const Flush& flush);
  void finish(const Flush& flush);

 private:
  struct Entry : RemovedRange {
    std::uint64_t written_ms = 0;
    bool is_hold = false;

    [[nodiscard]] bool is_done_by(const Flush& flush) const noexcept;
  };
  std::vector<Entry> entries_;
  std::uint64_t now_ms_ = 0;
};

// Returns what a flush at this tick leaves of a value.
[[nodiscard]] Record tombstone_of_flushed(const Record& value, Tick flushed_at);

}  // namespace armazem
