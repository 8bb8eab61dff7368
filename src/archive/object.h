// One object of an archive's chain: a head, and compressed entries (docs/internals/formats.md, docs/design/backups.md).
//
// The entries are the changes since the previous object, and perhaps a slice of the whole store. The slices from the
// first key to the last make a pass. Applying all objects from the beginning of a complete pass gives one past state.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/result.h"

namespace armazem::archive {

inline constexpr std::size_t head_bytes_max = 4096;  // It has room for ArchiveSource::place_bytes_max.
inline constexpr std::uint64_t sealed_bytes_min = 100;  // Even an object without entries has more.
inline constexpr std::uint64_t entry_bytes_max = std::uint64_t{2} << 30;  // One request to S3 may have 5 GB.
inline constexpr std::uint64_t silence_ms_max = 150'000;  // Even an idle store writes once a minute.

// Why an object was made. The numbers are part of the format.
enum class Occasion : std::uint8_t {
  routine = 0,
  mark = 1,  // It ends just before a flush, whose log line has its `time_ms`.
  stop = 2,  // Its server has stopped.
};

// Where a field names an object, 0 means none.
struct ObjectHead {
  std::uint64_t record_format = 0;  // See ArchiveSource::format.
  std::uint64_t chain = 0;  // It is drawn at random for the first object.
  std::uint64_t writer = 0;  // It is drawn for the first object, and for each takeover.
  std::uint64_t number = 0;
  std::uint64_t position = 0;  // It is the writer's, of ArchiveSource.

  std::uint64_t time_ms = 0;  // It is the wall clock's, so it may jump.
  std::uint64_t clock_from = 0;  // From this object on, `time_ms` has not jumped.
  std::uint64_t age_ms = 0;  // Servers have run on the chain for this long. No wall clock affects it.
  std::uint64_t covered_age_ms = 0;  // All writes before this age can be restored.

  std::uint64_t restore_from = 0;  // The newest complete pass begins here, unless a gap has followed it.
  std::uint64_t last_restorable = 0;  // It is the newest object with a `restore_from`.
  std::uint64_t pass_from = 0;  // The pass in progress begins here.
  std::uint64_t pass_age_ms = 0;  // The newest pass began at this age.
  std::uint64_t pass_bytes = 0;  // It counts the slices of the newest pass.
  std::uint64_t change_bytes = 0;  // It counts the changes since that pass began.
  std::uint64_t queued_bytes = 0;  // It sums up what the chain's objects have counted against the outbox's limit.
  std::string next_slice;
  std::string previous_hash;

  // Format 1 lacks these, so there they are 0.
  std::uint64_t site = 0;  // See Identity.
  std::uint64_t address = 0;
  std::uint64_t keep_ms = 0;  // It is the retention.
  Occasion occasion = Occasion::routine;
  // It is the time of the last object that the writer has inherited, by a takeover or by the upgrade from format 1.
  std::uint64_t inherited_ms = 0;

  // `seal` sets these.
  std::uint64_t entry_bytes = 0;
  std::string body_hash;
  std::string hash;  // It covers all fields above, and so the whole chain up to here.

  // Its state has all writes before this time. That is earlier than `time_ms` if the packer was behind.
  [[nodiscard]] std::uint64_t state_ms() const noexcept { return time_ms - std::min(time_ms, age_ms - covered_age_ms); }
  // In a gap, changes are useless until a pass begins.
  [[nodiscard]] bool follows_changes() const noexcept { return restore_from != 0 || pass_from != 0; }
  // Returns whether its copy or its pass includes this object, which is not a later one.
  [[nodiscard]] bool needs(std::uint64_t earlier) const noexcept {
    return follows_changes() && (restore_from != 0 ? restore_from : pass_from) <= earlier;
  }
};

// Returns the head of an object that follows `previous` and changes nothing.
[[nodiscard]] ObjectHead successor_of(const ObjectHead& previous, std::uint64_t time_ms, std::uint64_t age_ms);

// Its head and all its bytes.
struct SealedObject {
  ObjectHead head;
  std::string bytes;
};
// With `is_counted`, the object's size is added to `queued_bytes`.
[[nodiscard]] SealedObject seal(ObjectHead head, std::string_view entries, bool is_counted = true);

// The following fail as data_damaged with the object's name, or as precondition for a newer format.

// It needs only the first `head_bytes_max` bytes.
[[nodiscard]] Result<ObjectHead> parse_head(std::uint64_t number, std::string_view bytes);
// It also checks the body's hash.
[[nodiscard]] Result<ObjectHead> verify_object(std::uint64_t number, std::string_view bytes);

struct OpenedObject {
  ObjectHead head;
  std::string entries;  // They are well-formed.
};
[[nodiscard]] Result<OpenedObject> open_object(std::uint64_t number, std::string_view bytes);

// Returns a number for the text that is the same in every release.
[[nodiscard]] std::uint64_t fingerprint_of(std::string_view text);

// Returns "object NAME `what`" as data_damaged.
[[nodiscard]] std::unexpected<Error> bad_object(std::uint64_t number, std::string_view what);

}  // namespace armazem::archive
