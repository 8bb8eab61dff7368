// All waiting of one connection for memory, and the deadlines that belong to it (server/memory_budget.h has the rule).
//
// The holder of the reserve never waits for other connections. It may wait for its client, which `sweep` bounds.
//
// Thread rule: the connection's loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "async/task.h"
#include "server/memory_budget.h"

namespace armazem {

class MemoryWait {
 public:
  // A client that has only closed its sending side looks like one that has gone, so a short wait may still succeed.
  static constexpr std::chrono::seconds closed_client_grace{2};

  // A wait ends when `stops` is true. The references must outlive this.
  MemoryWait(MemoryBudget& budget, const bool& stops) noexcept : budget_(budget), stops_(stops) {}
  MemoryWait(const MemoryWait&) = delete;
  MemoryWait& operator=(const MemoryWait&) = delete;

  // Waits until `share.claim` succeeds. Returns false if waiting cannot help, or has been ended. The share must have been
  // made with this object.
  Task<bool> claim(MemoryShare& share, std::size_t bytes) { return wait(share, bytes, &MemoryShare::claim); }
  // The same for `claim_reserve`.
  Task<bool> claim_reserve(MemoryShare& share, std::size_t bytes) {
    return wait(share, bytes, &MemoryShare::claim_reserve);
  }
  // Ends the current wait, if there is one.
  void cancel() noexcept { end_ = MonotonicTime::min(); }

  [[nodiscard]] bool is_waiting() const noexcept { return is_waiting_; }
  [[nodiscard]] bool has_reserve() const noexcept { return budget_.holder_ == this; }

  struct Peer {
    bool has_closed = false;
    bool is_awaited = false;  // The connection can do nothing until its client sends or reads.
    std::uint64_t moved_bytes = 0;  // Any change counts as a sign of life.
    std::chrono::milliseconds silence_max{0};
  };
  enum class Verdict : std::uint8_t {
    goes_on,
    client_is_gone,  // The wait has been ended.
    hoards,  // The connection must end, because others need the reserve.
  };
  // Call it a few times per second.
  [[nodiscard]] Verdict sweep(MonotonicTime now, const Peer& peer) noexcept;

 private:
  Task<bool> wait(MemoryShare& share, std::size_t bytes, bool (MemoryShare::*take)(std::size_t) noexcept);

  MemoryBudget& budget_;
  const bool& stops_;
  bool is_waiting_ = false;
  MonotonicTime end_;
  std::uint64_t moved_bytes_ = 0;
  MonotonicTime silent_since_ = MonotonicClock::now();
  MonotonicTime delays_others_since_ = silent_since_;
  MonotonicTime waits_in_vain_since_ = silent_since_;
};

}  // namespace armazem
