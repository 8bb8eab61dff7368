// Decides who may write an archive (docs/design/backups.md). It does no I/O and reads no clock; claim.h does both.
//
// A running owner always wins. A server that cannot prove that the last owner has ended makes a claim, and listens:
//
//   claiming --claim written--> listening --silence--> won
//       ^                           |
//       +-- something has changed, -+-- a rival is alive, and the time to wait for its stop is over --> refused
//           or a call has failed
//
// An empty newcomer also yields to a candidate: a running server that has the data, but is not the owner yet.
// Several servers can win at once. Only one of them can then create the next object.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "archive/object.h"
#include "core/time.h"

namespace armazem::archive {

inline constexpr std::chrono::seconds answer_interval{2};  // An owner looks for claims this often.
inline constexpr std::chrono::seconds silence_to_win{10};
inline constexpr std::chrono::seconds silence_to_win_after_stop{3};  // An owner that only restarts is back by then.
static_assert(answer_interval < silence_to_win_after_stop);
// Each look begins on time, even while earlier ones hang. All but one of these may hang without the loss of the archive.
inline constexpr int answers_at_once = 4;
static_assert(answers_at_once * answer_interval < silence_to_win);

struct Identity {
  std::uint64_t random = 0;  // It is drawn at each start.
  // It names this very data directory, until the machine boots again. A copy has another. The directory's lock allows
  // only one server on a site.
  std::uint64_t site = 0;
  std::uint64_t address = 0;  // It names the archive's place.
  bool is_confirmed = false;  // The operator has said that this directory is the one to continue the archive.
};

// What the newest object of an archive means for a data directory.
enum class Standing : std::uint8_t {
  owner,
  must_claim,  // The history is its own, but it may be a copy of a directory whose server still runs.
  replaced,  // The archive has gone on without it.
  branched,  // It has gone on elsewhere. Only the operator knows whether it is production or a copy.
  other_store,
};
// `own` is the last object that the directory has sent, or its first. `holds_end` says that its outbox has `end`.
[[nodiscard]] Standing standing_of(const ObjectHead& end, const ObjectHead& own, bool holds_end,
                                   const Identity& identity);

class Ownership {
 public:
  enum class State : std::uint8_t { claiming, listening, won, refused };
  // Every change ends the silence.
  struct Observation {
    std::uint64_t newest = 0;
    bool has_stopped = false;  // The newest object says so.
    std::string answer;
    bool is_of_rival = true;  // The claimant's own directory cannot have written it.

    bool operator==(const Observation&) const = default;
  };

  // Until `waits_until`, it gives a running owner the chance to stop, as that of a rolling deployment does.
  explicit Ownership(MonotonicTime waits_until) noexcept : waits_until_(waits_until) {}

  [[nodiscard]] State state() const noexcept { return state_; }
  // Call it before each claim, and regularly after it.
  void observe(const Observation& seen, MonotonicTime now);
  void note_claim(MonotonicTime now) noexcept;
  // The owner may have had the same outage, so its silence proves nothing.
  void note_failure() noexcept;

 private:
  const MonotonicTime waits_until_;
  State state_ = State::claiming;
  std::optional<Observation> last_;
  MonotonicTime counted_until_;
  MonotonicClock::duration silence_{};
};

}  // namespace armazem::archive
