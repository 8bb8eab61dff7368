// The one owner of the question whether a client has gone, and of what follows from that. It does no I/O and reads no clock.
//
// A client that has only closed its sending side looks like one that has timed out. `nc` does so at once after its last
// command, and then waits for the answers. So a client counts as *gone* if it closes later, during a wait for the server
// that reaches a second, or if an answer cannot be sent.
//
// While newer writes wait for its connection (admission/closed_clients.h), the commands of a client that has gone still run.
// Only its pops do not, because nobody would get their jobs. Otherwise no further write begins.
//
// Thread rule: the connection's loop. The store reads `shared_dropped` on any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string_view>

#include "core/time.h"

namespace armazem::resp {

// Each includes those before it.
enum class Dropped : std::uint8_t { nothing, pops, writes };
inline constexpr std::string_view client_has_closed = "the client has closed";

class Presence {
 public:
  static constexpr std::chrono::milliseconds half_close_delay_max{50};
  static constexpr std::chrono::seconds client_timeout_min{1};  // This is the default of redis-rb.
  // On a shared store, newer writes cannot wait. So there the write of `nc` has a limit, too.
  static constexpr std::chrono::seconds half_closed_wait_max{10};

  // The connection has closed, and waits for the server.
  struct Wait {
    MonotonicTime since;
    MonotonicTime closed_at;

    [[nodiscard]] bool is_interrupted() const noexcept { return closed_at > since + half_close_delay_max; }
    [[nodiscard]] bool shows_timeout(MonotonicTime now) const noexcept {
      return is_interrupted() && now >= since + client_timeout_min;
    }
  };

  // ---- The stage only advances.

  // No further command begins: the server stops, the client was killed, or it has gone.
  void end() noexcept { ends_ = true; }
  // Nothing more is sent, either.
  void lose() noexcept { ends_ = is_lost_ = true; }
  [[nodiscard]] const bool& ends() const noexcept { return ends_; }
  [[nodiscard]] const bool& is_lost() const noexcept { return is_lost_; }

  // ---- a client that has gone

  // Call it again before the connection gives up its place.
  void note_gone(bool newer_writes_wait) noexcept {
    if (has_gone() && newer_writes_wait) return;
    *dropped_ = newer_writes_wait ? Dropped::pops : Dropped::writes;
    if (!newer_writes_wait) end();
  }
  // Drops a write that has waited for `half_closed_wait_max`. If it had begun and gets its answer, the next ones run.
  void drop_waiting_write() noexcept { *dropped_ = Dropped::writes; }
  void note_answer() noexcept {
    if (!ends_ && dropped() == Dropped::writes) *dropped_ = Dropped::nothing;
  }
  [[nodiscard]] bool has_gone() const noexcept { return dropped() != Dropped::nothing; }
  [[nodiscard]] Dropped dropped() const noexcept { return *dropped_; }
  [[nodiscard]] const std::shared_ptr<std::atomic<Dropped>>& shared_dropped() const noexcept { return dropped_; }

 private:
  bool ends_ = false;
  bool is_lost_ = false;
  std::shared_ptr<std::atomic<Dropped>> dropped_ = std::make_shared<std::atomic<Dropped>>(Dropped::nothing);
};

}  // namespace armazem::resp
