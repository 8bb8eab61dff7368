// Uploads the outbox in order, and notices when the archive has lost objects or has another writer.
//
// Only one server can create each number, so the loser of a number knows that it was replaced. But pruning frees old
// numbers again. So the sender also checks that the objects on which it builds still exist: at the start, after a
// failure, each minute, and before it builds on others.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstdint>

#include "archive/outbox.h"
#include "core/metrics.h"
#include "core/time.h"
#include "ports/bucket.h"

namespace armazem::archive {

// The error of a server that must stop, because the archive continues without it.
[[nodiscard]] inline bool means_replaced(const Error& error) noexcept { return error.code == ErrorCode::precondition; }

// Continues the chain after `last` with an empty object, for a data directory that holds the state of `last` at
// `position`. It first wins the number in `bucket`, and then stores the object in the directory's `outbox`.
[[nodiscard]] Result<void> take_over(Bucket& bucket, Bucket& outbox, const ObjectHead& last, std::uint64_t position,
                                     std::uint64_t random, std::uint64_t time_ms);

class Sender {
 public:
  // All must outlive it.
  Sender(Bucket& bucket, Outbox& outbox, const TimeSource& time) : bucket_(bucket), outbox_(outbox), time_(time) {}

  // Makes the check if it is due, and sends at most one object. Returns whether it has sent one.
  [[nodiscard]] Result<bool> step();

 private:
  [[nodiscard]] Result<bool> check_and_send();
  [[nodiscard]] Result<void> check();
  [[nodiscard]] Result<void> check_end(const Outbox::State& state, std::uint64_t above);

  Bucket& bucket_;
  Outbox& outbox_;
  const TimeSource& time_;
  MonotonicTime next_check_ = MonotonicTime::min();
  bool knows_end_ = false;
  bool has_probed_ = false;

  Counter objects_{"armazem_archive_sent_objects_total", "Objects sent to the archive."};
  Counter bytes_{"armazem_archive_sent_bytes_total", "Bytes sent to the archive."};
};

}  // namespace armazem::archive
