// Lets an empty data directory continue an archive. It restores first and claims afterwards, so a restore that fails
// leaves the archive alone.
#pragma once

#include <cstdint>
#include <functional>
#include <future>

#include "archive/options.h"
#include "archive/ownership.h"
#include "archive/restore.h"

namespace armazem::archive {

class Takeover {
 public:
  struct Steps {
    // It gets each object in order, and the head of the state that is being read.
    std::function<Result<void>(const OpenedObject& object, const ObjectHead& last)> apply;
    std::function<Result<void>()> pause;  // It waits for Claim::step_interval.
    std::launch launch = std::launch::async;
  };

  // All must outlive it.
  Takeover(Bucket& bucket, const Options& options, const TimeSource& time)
      : bucket_(bucket), options_(options), time_(time) {}

  // Applies the newest state, wins a claim, and applies what the owner has written meanwhile.
  [[nodiscard]] Result<void> restore(const Steps& steps, std::uint64_t random);
  // Continues the chain with an empty object, for a data directory that has this state at `position`. It first wins the
  // number in the archive, and then stores the object in the directory's `outbox`.
  [[nodiscard]] Result<void> finish(Bucket& outbox, std::uint64_t position, const Identity& identity);

  // Returns whether one of these has failed because what was applied cannot be continued. A new takeover may succeed.
  [[nodiscard]] bool is_outdated() const noexcept { return is_outdated_; }
  [[nodiscard]] const ObjectHead& last() const noexcept { return last_; }

 private:
  [[nodiscard]] Result<void> catch_up(const Steps& steps, std::uint64_t newest);
  [[nodiscard]] Result<std::uint64_t> retention_ms() const;

  Bucket& bucket_;
  const Options& options_;
  const TimeSource& time_;
  ObjectHead last_;
  bool is_outdated_ = false;
};

}  // namespace armazem::archive
