// Both sides of a claim (ownership.h). A newcomer writes a new text into one note, and the owner repeats it in another.
//
// So a claim adds nothing to the history, and an owner can answer while it uploads a large object or has a full disk.
//
// Thread rule: one thread for each object.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "archive/ownership.h"
#include "ports/bucket.h"

namespace armazem::archive {

class Claim {
 public:
  static constexpr std::chrono::milliseconds step_interval{500};

  // `bucket` and `time` must outlive it. `end` is the newest object that the caller knows.
  Claim(Bucket& bucket, const TimeSource& time, const ObjectHead& end, std::uint64_t random,
        std::chrono::seconds wait_for_stop)
      : bucket_(bucket),
        time_(time),
        next_text_(random),
        seen_{end.number, end.occasion == Occasion::stop, ""},
        ownership_(time.now() + wait_for_stop) {}

  // Call it until the claim is won or refused. It may be called again after a failure.
  [[nodiscard]] Result<Ownership::State> step();
  [[nodiscard]] std::uint64_t newest() const noexcept { return seen_.newest; }

 private:
  [[nodiscard]] Result<void> observe();

  Bucket& bucket_;
  const TimeSource& time_;
  std::uint64_t next_text_;
  Ownership::Observation seen_;
  Ownership ownership_;
};

class ClaimAnswerer {
 public:
  // `bucket` must outlive it.
  explicit ClaimAnswerer(Bucket& bucket) noexcept : bucket_(bucket) {}

  // The owner calls it every `answer_interval`.
  [[nodiscard]] Result<void> step();

 private:
  Bucket& bucket_;
  std::string answered_;
  bool has_begun_ = false;
};

}  // namespace armazem::archive
