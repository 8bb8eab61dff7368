// Both sides of a claim (ownership.h). A newcomer writes a new text into one note, and the owner repeats it in another.
// A candidate repeats it in a third, which only empty newcomers read. So two candidates cannot refuse each other.
//
// So a claim adds nothing to the history, and an owner can answer while it uploads a large object or has a full disk.
//
// Thread rule: one thread for a Claim; any, and several at once, for a ClaimAnswerer.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "archive/note.h"
#include "archive/ownership.h"
#include "core/mutex.h"
#include "ports/bucket.h"

namespace armazem::archive {

struct ClaimNotes {
  Bucket& bucket;
  Note claim{bucket, "claim", Note::Listed::on_request};
  Note answer{bucket, "answer"};
  Note of_candidate{bucket, "candidate"};
};

// A directory that gets this error must not claim again, or it would win as soon as the owner is down for a moment.
[[nodiscard]] inline Error refusal() { return {ErrorCode::precondition, "another server still writes to the archive"}; }
[[nodiscard]] inline bool is_refusal(const Error& error) { return error.message == refusal().message; }

class Claim {
 public:
  static constexpr std::chrono::milliseconds step_interval{500};
  // An empty newcomer gives the owner this long to stop. One that is stopping sends its rest for up to 10 s.
  static constexpr std::chrono::seconds wait_for_stop{15};

  enum class By : std::uint8_t { candidate, empty_newcomer };

  // `bucket` and `time` must outlive it. `end` is the newest object that the caller knows.
  Claim(Bucket& bucket, const TimeSource& time, const ObjectHead& end, std::uint64_t random, By by)
      : notes_{bucket},
        time_(time),
        by_(by),
        name_(std::to_string(random) + "-" + std::to_string(time.now().time_since_epoch().count()) + "-"),
        seen_{end.number, end.occasion == Occasion::stop, ""},
        ownership_(time.now() + (by == By::empty_newcomer ? wait_for_stop : std::chrono::seconds(0))) {}

  // Call it until the claim is won, or it gives the `refusal`. It may be called again after any other failure.
  [[nodiscard]] Result<Ownership::State> step();
  [[nodiscard]] std::uint64_t newest() const noexcept { return seen_.newest; }

 private:
  [[nodiscard]] Result<void> observe();

  ClaimNotes notes_;
  const TimeSource& time_;
  const By by_;
  const std::string name_;  // Each of its texts begins with it. A server may make several claims.
  std::uint64_t texts_ = 0;  // An owner answers each text once.
  Ownership::Observation seen_;
  Ownership ownership_;
};

class ClaimAnswerer {
 public:
  enum class Role : std::uint8_t { owner, candidate, stranger };

  // `bucket` must outlive it.
  explicit ClaimAnswerer(Bucket& bucket) noexcept : notes_{bucket} {}

  // A running server calls it every `answer_interval`. The role is asked after the claim was read, which may be its own.
  [[nodiscard]] Result<void> step(const std::function<Role()>& current_role);

 private:
  ClaimNotes notes_;
  Mutex mutex_;
  std::string answered_ GUARDED_BY(mutex_);
  bool was_owner_ GUARDED_BY(mutex_) = false;
};

}  // namespace armazem::archive
