// ChangeLog: the changes that a store applied, in the order in which watches receive them. Each of our stores keeps
// one.
//
// Each write whose effect is created, replaced or deleted adds one change, in the step that applies it, so a crash
// cannot separate the two. Replays, failed conditions, superseded and refused mutations, and deletes of absent keys
// add none. The expiry of a value adds one, with that value's version, unless a put replaces the value before the
// sweep finds it. Order: by `position`, the same for all readers. Positions
// strictly increase and may have gaps. The changes of one key are in the order of their versions. Once a page has
// returned everything up to a position, no change is inserted before it. Bounded: the store drops the oldest changes.
// A reader that needs dropped changes, or whose position comes from a history that the log no longer holds, learns it
// (`lost`).
//
// Thread rule: every method may be called from any executor; the returned task resumes its awaiter on the awaiter's own
// executor.
// Errors: as reads of Store.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "async/task.h"
#include "core/key.h"
#include "core/limits.h"
#include "core/mutation.h"
#include "core/result.h"
#include "core/time.h"
#include "core/version.h"

namespace armazem {

// A place in a log: right after the change at `position`. A database that was restored, or that failed over to a
// server without the last transactions, gives the same positions to other changes. `check` tells them apart.
struct LogPoint {
  std::uint64_t position = 0;  // 0: before the first change that there ever was; at most 2^63 - 1
  std::uint32_t check = 0;  // `LogPoint::check_of` the change's version; 0: not known, so not compared

  constexpr LogPoint() noexcept = default;
  // A position alone is taken as it is.
  constexpr LogPoint(std::uint64_t at, std::uint32_t its_check = 0) noexcept : position(at), check(its_check) {}

  // Never 0. All bytes count: a retried request keeps its op id, and a write of the same moment its time.
  [[nodiscard]] static constexpr std::uint32_t check_of(const Version& version) noexcept {
    std::array<std::uint32_t, 4> words{};
    for (std::size_t i = 0; i < 16; ++i) words[i / 4] = words[i / 4] << 8 | version.bytes()[i];
    const std::uint32_t folded = words[0] ^ words[1] ^ words[2] ^ words[3];
    return folded == 0 ? 1 : folded;
  }
  // Whether a reader at this point may continue in a log that has `there` at the same position.
  [[nodiscard]] constexpr bool matches(const LogPoint& there) const noexcept {
    return position == there.position && (check == 0 || check == there.check);
  }
  friend bool operator==(const LogPoint&, const LogPoint&) = default;
};

struct ChangedValue {
  std::string content_type;
  ValueForm form = ValueForm::bytes;
  std::size_t size = 0;  // of the value, in bytes
  std::optional<std::string> bytes;  // nullopt: larger than limits::change_value_bytes_max
  std::optional<std::uint64_t> expires_at_ms;  // Unix milliseconds

  friend bool operator==(const ChangedValue&, const ChangedValue&) = default;
};

struct Change {
  std::uint64_t position = 0;  // at least 1
  Key key;
  Version version;
  std::optional<ChangedValue> value;  // nullopt: the key was deleted, or has expired
  std::optional<std::uint64_t> expired_at_ms = {};  // it has expired, at this time

  [[nodiscard]] bool removed() const noexcept { return !value; }
  [[nodiscard]] LogPoint point() const noexcept { return {position, LogPoint::check_of(version)}; }
  // What it counts against the bytes of a page.
  [[nodiscard]] std::size_t size_bytes() const noexcept {
    const bool has_bytes = value && value->bytes;
    return sizeof(Change) + key.text().size() + (has_bytes ? value->bytes->size() : 0);
  }
  friend bool operator==(const Change&, const Change&) = default;
};

struct ChangesRequest {
  LogPoint after;  // where the reader is: a `point`, `next` or `newest` of this log, or its begin
  std::size_t limit = 100;  // 1 .. limits::change_page_max
  std::size_t bytes_max = limits::change_page_bytes_max;  // the page ends after the change that reaches it
};

struct ChangePage {
  std::vector<Change> changes;  // in order
  // Where to continue: the last change's point, or `after` when there is nothing new (yet). On SQL, messages
  // (ports/feed.h) take positions and are left out, so it can also lie after the last change.
  LogPoint next;
  // Changes after `after` are dropped already, or the log does not hold the change at `after`, because its database was
  // restored to an earlier state. Then there are no changes here, and `next` is the oldest position from which
  // nothing is lost.
  bool lost = false;
  std::size_t left_out = 0;  // This many positions of messages were passed. They count against the limit.
};

struct ChangeLogState {
  // Names this log: 16 random hexadecimal digits, so that the positions of two logs cannot be confused.
  std::string id;
  std::uint64_t oldest = 0;  // the least `after` without a loss
  LogPoint newest;  // everything up to here can be read now; a watch of new changes begins here
};

class ChangeLog {
 public:
  virtual ~ChangeLog() = default;

  // The changes after `after`, in order. Does not wait for new ones. Includes every apply that had ended before the
  // call, except while an earlier transaction may still get a position before it (PostgreSQL). If nothing else is new,
  // the call waits for that transaction for a moment, and the page may be empty.
  virtual Task<Result<ChangePage>> read_changes(ChangesRequest request, Deadline deadline) = 0;

  virtual Task<Result<ChangeLogState>> change_log_state(Deadline deadline) = 0;
};

}  // namespace armazem
