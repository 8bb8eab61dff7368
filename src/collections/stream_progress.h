// How many entries a consumer group has read, and how many it has left. As in Redis, these follow from the counters of
// the stream, so a number is unknown if a deleted entry lies in between. Entries that were removed before the group got
// them count as read. Redis 7.2 misses some of those, and then shows a lag that never ends.
#pragma once

#include <cstdint>
#include <optional>

#include "collections/stream.h"

namespace armazem {

class StreamProgress {
 public:
  explicit StreamProgress(Stream& stream);

  // It is 0-0 if there is no entry.
  [[nodiscard]] StreamId first_id() const noexcept { return first_id_; }
  // Notes that the group has got its next entry.
  void advance(StreamGroup& group, StreamId id) const noexcept;
  // It is negative if a client has set the group's count too high.
  [[nodiscard]] std::optional<std::int64_t> lag_of(const StreamGroup& group) const noexcept;

 private:
  [[nodiscard]] bool has_all_entries_after(StreamId id) const noexcept;
  // Returns how many entries had been added when this one came.
  [[nodiscard]] std::optional<std::uint64_t> added_up_to(StreamId id) const noexcept;

  StreamState state_;
  std::uint64_t length_;
  StreamId first_id_;
};

}  // namespace armazem
