#include "collections/stream_progress.h"

#include <algorithm>

namespace armazem {

StreamProgress::StreamProgress(Stream& stream)
    : state_(stream.state()), length_(stream.length()), first_id_(stream.entry_at(0).value_or(StreamEntry()).id) {}

// Trimming has passed the group if the first entry is ahead of it.
bool StreamProgress::has_all_entries_after(StreamId id) const noexcept {
  return length_ > 0 && id >= first_id_ && (state_.max_deleted_id < first_id_ || state_.max_deleted_id < id);
}

std::optional<std::uint64_t> StreamProgress::added_up_to(StreamId id) const noexcept {
  if (state_.entries_added == 0) return 0;
  if (id == state_.last_id || (length_ == 0 && id < state_.last_id)) return state_.entries_added;
  if (id > first_id_ || state_.max_deleted_id >= first_id_) return std::nullopt;
  return state_.entries_added - std::min(length_, state_.entries_added) + (id == first_id_ ? 1 : 0);
}

void StreamProgress::advance(StreamGroup& group, StreamId id) const noexcept {
  if (group.entries_read && has_all_entries_after(group.last_id)) {
    group.entries_read = std::min(*group.entries_read + 1, stream_number_max);
  } else if (state_.entries_added > 0) {
    group.entries_read = added_up_to(id);
  }
  group.last_id = id;
}

std::optional<std::int64_t> StreamProgress::lag_of(const StreamGroup& group) const noexcept {
  if (length_ == 0) return 0;
  const bool is_exact = group.entries_read && has_all_entries_after(group.last_id);
  const std::optional<std::uint64_t> read = is_exact ? group.entries_read : added_up_to(group.last_id);
  if (!read) return std::nullopt;
  return static_cast<std::int64_t>(state_.entries_added) - static_cast<std::int64_t>(*read);
}

}  // namespace armazem
