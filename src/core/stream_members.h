// A stream is an ordered map of members (docs/design/collections.md). The first byte of a name gives the member's kind,
// so a member follows all that it depends on.
//
//   kind         the rest of the name           the value
//   1 state      nothing                        last id, highest deleted id, entries added
//   2 entry      its id                         fields and values in turn, at least one of each
//   3 group      its name                       last delivered id, entries read
//   4 consumer   the group, then its own name   when it was seen, when it was active
//   5 pending    the group, then the id         the consumer, when it was delivered, and how often
//
// An id is two numbers: in a name, 8 bytes each, big-endian; in a value, varints. Other numbers are varints up to 2^63 - 1.
// One that may be unknown is stored plus 1, and 0 means unknown. A text has a varint length, unless it ends a name. Times
// are Unix milliseconds.
#pragma once

#include <compare>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "core/collection.h"

namespace armazem {

inline constexpr std::uint64_t stream_number_max = std::numeric_limits<std::int64_t>::max();

struct StreamId {
  static constexpr std::uint64_t part_max = std::numeric_limits<std::uint64_t>::max();

  std::uint64_t ms = 0;
  std::uint64_t sequence = 0;

  friend std::strong_ordering operator<=>(const StreamId&, const StreamId&) = default;
  // These return nullopt at the end of all ids.
  [[nodiscard]] std::optional<StreamId> next() const noexcept;
  [[nodiscard]] std::optional<StreamId> previous() const noexcept;

  // The text has the form "1700000000000-0".
  [[nodiscard]] std::string text() const;
  [[nodiscard]] static std::optional<StreamId> of_text(std::string_view text) noexcept;
  // Appends the 16 bytes that it has in a name.
  void append_to(std::string& name) const;
  [[nodiscard]] static std::optional<StreamId> of_bytes(std::string_view bytes) noexcept;
};
inline constexpr StreamId highest_stream_id{StreamId::part_max, StreamId::part_max};

struct StreamState {
  StreamId last_id;
  StreamId max_deleted_id;
  std::uint64_t entries_added = 0;
};

struct StreamEntry {
  StreamId id;
  std::string_view fields;  // See `encode_fields`.
};

struct StreamGroup {
  std::string name;
  StreamId last_id;
  std::optional<std::uint64_t> entries_read;
};

struct StreamConsumer {
  std::string group;
  std::string name;
  std::uint64_t seen_ms = 0;
  std::optional<std::uint64_t> active_ms;
};

// An entry that was delivered to a consumer, and is not yet acknowledged.
struct PendingEntry {
  std::string group;
  StreamId id;
  std::string consumer;
  std::uint64_t delivered_ms = 0;
  std::uint64_t deliveries = 0;
};

enum class StreamKind : std::uint8_t { state = 1, entry, group, consumer, pending };
// The alternatives are in the order of the kinds.
using StreamMember = std::variant<StreamState, StreamEntry, StreamGroup, StreamConsumer, PendingEntry>;

struct EncodedMember {
  std::string name;
  std::string value;
};
[[nodiscard]] EncodedMember encode_stream_member(const StreamMember& member);
// Returns nullopt if it breaks a rule above. The fields of an entry point into the member.
[[nodiscard]] std::optional<StreamMember> decode_stream_member(CollectionMember member);

[[nodiscard]] constexpr bool has_kind(const CollectionMember& member, StreamKind kind) noexcept {
  return member.name.starts_with(static_cast<char>(kind));
}
// Returns the beginning that the names of this kind share. For consumers and pending entries, it has their group.
[[nodiscard]] std::string stream_prefix(StreamKind kind, std::string_view group = {});

[[nodiscard]] std::string encode_fields(std::span<const std::string_view> texts);
[[nodiscard]] std::vector<std::string_view> decode_fields(std::string_view fields);

// Returns whether each consumer has its group, and each pending entry its consumer. `members` come from a flat form, which
// need not be whole if it is one part of a large stream.
[[nodiscard]] bool is_whole_stream(const Collection& members);

}  // namespace armazem
