// What a transaction and a store with a full disk tell each other (adapters/rocksdb/write/reserve_rules.h). It says nothing
// about names or values. A store without a reserve ignores it.
#pragma once

#include <cstddef>
#include <cstdint>

namespace armazem {

struct ReserveClaim {
  enum class Sender : std::uint8_t {
    other,
    connection,  // It is a client of the Redis port, so it may be returning a job.
    new_connection,  // The same, but it has hardly written yet.
    hand_over,  // It only moves or erases what a blocking pop has left in the store.
  };
  enum class Pop : std::uint8_t { none, single, blocking, in_pipeline };

  Sender sender = Sender::other;
  std::size_t jobs_out_bytes = 0;  // This is the sum of the last pops of all open connections.
  // Each pass sets these three.
  Pop pop = Pop::none;
  std::size_t popped_bytes = 0;  // This is the size of the answers of its pops.
  std::size_t largest_job_bytes = 0;  // This is the longest string in them.
  bool has_overdrawn = false;  // The store sets it. The sender should then slow down.
};

}  // namespace armazem
