// Uploads the outbox in order, and notices when the archive has lost objects or has another writer.
//
// It sends nothing until it owns the archive (ownership.h). After that, the loser of a number knows that it was replaced.
// But pruning frees old numbers again. So the sender also checks that the objects on which it builds still exist: at the
// start, after a failure, each minute, and before it builds on others. In a directory, it looks at each step.
//
// Thread rule: one thread at a time; the const methods on any.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "archive/claim.h"
#include "archive/outbox.h"
#include "archive/publish.h"
#include "core/metrics.h"
#include "core/time.h"
#include "ports/bucket.h"

namespace armazem::archive {

inline constexpr const char* of_other_store = "the archive belongs to another store";

class Sender {
 public:
  // All must outlive it.
  Sender(Bucket& bucket, Outbox& outbox, const TimeSource& time, const Identity& identity)
      : bucket_(bucket), outbox_(outbox), time_(time), identity_(identity) {}

  // Makes the check if it is due, and sends at most one object. Returns whether it has sent one.
  [[nodiscard]] Result<bool> step();
  // From now on, the archive of another store only stops the uploads.
  void note_serving() noexcept { is_serving_ = true; }
  [[nodiscard]] bool is_owner() const noexcept { return is_owner_; }
  [[nodiscard]] ClaimAnswerer::Role role() const noexcept;
  // These say whether the archive has ever answered a call, and whether it has ever taken a claim.
  [[nodiscard]] bool has_reached() const noexcept { return has_reached_; }
  [[nodiscard]] bool has_claimed() const noexcept { return has_claimed_; }

 private:
  [[nodiscard]] Result<bool> check_and_send();
  [[nodiscard]] Result<void> check();
  [[nodiscard]] bool may_be_elsewhere();
  [[nodiscard]] Result<void> pursue_claim();
  // Returns the newest of the objects on which it builds that is lost, or 0.
  [[nodiscard]] Result<std::uint64_t> find_lost(const ObjectHead& sent);
  [[nodiscard]] Result<void> check_end(const Outbox::State& state, std::uint64_t from);

  Bucket& bucket_;
  Outbox& outbox_;
  const TimeSource& time_;
  Identity identity_;
  MonotonicTime next_check_ = MonotonicTime::min();
  std::optional<Claim> claim_;
  ObjectHead claimed_end_;  // Until the next upload, this object needs no second claim.
  bool has_found_it_emptied_ = false;
  std::atomic<bool> is_serving_{false};
  std::atomic<bool> is_owner_{false};
  std::atomic<bool> is_stranger_{false};  // Another archive is in the place of its own.
  std::atomic<bool> has_reached_{false};
  std::atomic<bool> has_claimed_{false};
  std::optional<MonotonicTime> unreadable_since_;
  bool has_probed_ = false;

  Counter objects_{"armazem_archive_sent_objects_total", "Objects sent to the archive."};
  Counter bytes_{"armazem_archive_sent_bytes_total", "Bytes sent to the archive."};
};

}  // namespace armazem::archive
