// The end of the chain, on the server's own disk. An object is durable here before it is sent, so the bytes of a retry
// never change, even after a crash.
//
// The files have consecutive numbers. The oldest was sent, and stays as the position; the others wait. The exception is
// a chain's first object: while it is alone, it counts as waiting.
//
// Thread rule: one thread adds and sheds, and one sends. `state` is for any thread, and never waits for the disk.
#pragma once

#include <cstdint>

#include "archive/object.h"
#include "core/mutex.h"
#include "core/time.h"
#include "ports/bucket.h"

namespace armazem::archive {

class Outbox {
 public:
  // The time for a smaller object says nothing about the speed.
  static constexpr std::uint64_t large_object_bytes = std::uint64_t{256} << 10;

  struct State {
    ObjectHead sent;
    ObjectHead newest;  // Its number is 0 if the outbox is empty.
    std::uint64_t lost = 0;  // It is the newest object that was sent, and then found missing.
    std::uint64_t bytes_per_second = 4 * large_object_bytes;  // The last large upload has sent entries at this speed.
    MonotonicClock::duration request_time{};  // One more small object would take about this long.

    [[nodiscard]] std::uint64_t waiting() const noexcept { return newest.number - sent.number; }
    [[nodiscard]] std::uint64_t waiting_bytes() const noexcept { return newest.queued_bytes - sent.queued_bytes; }
    [[nodiscard]] bool can_restore() const noexcept { return sent.restore_from != 0 && !sent.needs(lost); }
    // All writes before this age can be restored from the archive.
    [[nodiscard]] std::uint64_t covered_age_ms() const noexcept { return sent.needs(lost) ? 0 : sent.covered_age_ms; }
  };

  // `files` must outlive it.
  explicit Outbox(Bucket& files) noexcept : files_(files) {}
  [[nodiscard]] Result<void> open();
  [[nodiscard]] State state() const;

  // The object must follow the newest.
  [[nodiscard]] Result<void> add(const SealedObject& object);
  // Ends the copy and the pass in progress with an empty object, unless the chain is in a gap already.
  [[nodiscard]] Result<void> add_gap(std::uint64_t time_ms, std::uint64_t age_ms);
  // Drops the waiting objects except the first, which may be on its way. A gap must follow.
  [[nodiscard]] Result<void> shed();
  // The store had no write between the newest object and this age.
  void note_unchanged(std::uint64_t age_ms);

  // Returns the first waiting object. There must be one.
  [[nodiscard]] Result<SealedObject> next() const;
  [[nodiscard]] Result<void> note_sent(const ObjectHead& head);
  void note_speed(std::uint64_t entry_bytes, MonotonicClock::duration taken);
  void note_lost(std::uint64_t number);
  [[nodiscard]] Result<bool> holds(const ObjectHead& head) const;

 private:
  Bucket& files_;
  Mutex removal_mutex_;  // It keeps the sender from advancing to an object that is being shed.
  mutable Mutex mutex_;
  State state_ GUARDED_BY(mutex_);
};

}  // namespace armazem::archive
