// One connection's side of the gate: all its waiting for memory, its place among closed clients, and the times that bound both.
//
// While anybody waits, a connection that holds memory must keep moving bytes. Clients often stall together, as when their
// machine is paused, and those in the line would then take turns to stall. So if a stalled connection is closed while a read
// waits, that wait counts as the reader's silence. Such a reader is closed as soon as it leaves its answer unread, which
// loses no data.
//
// Thread rule: the connection's loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "admission/gate.h"
#include "admission/permit.h"
#include "async/task.h"

namespace armazem::admission {

// What a connection asks the gate for. The permit names the client.
struct Request {
  std::size_t bytes = 0;
  Source source = Source::pool_or_overdraft;
  bool only_reads = false;  // The command changes nothing, so its client can repeat it.
  bool starts_over = false;  // The permit first gives back what it holds, without losing its turn.
  std::optional<Deadline> deadline = std::nullopt;  // The default is MemoryOptions::wait_max from now.
};

class Requester {
 public:
  static constexpr std::chrono::seconds silence_max{5};
  static constexpr std::chrono::milliseconds suspect_silence_max{100};
  // A client that has only closed its sending side looks like one that has gone, so a short wait may still succeed.
  static constexpr std::chrono::seconds closed_client_grace{2};

  // A wait ends at the next sweep when `stops` is true. The references must outlive the requester.
  Requester(Gate& gate, const bool& stops) : place(gate.closed_clients), gate_(gate), stops_(stops) {}
  Requester(const Requester&) = delete;
  Requester& operator=(const Requester&) = delete;
  ~Requester() = default;

  // ---- before a request runs

  // Waits until the permit holds that much. Returns false if waiting cannot help, or has been ended. The permit must have
  // been made with this requester.
  Task<bool> admit(Permit& permit, Request request);
  // Call it when a write has been read. Then await `place.wait` if `place.must_wait()`.
  void note_write() {
    suspicion_.reset();
    place.note_arrival();
  }
  ClosedClients::Place place;

  // The connection's next request begins at the end of the line.
  void end_request() noexcept {
    if (account_->has_rank.load(std::memory_order_relaxed)) give_up_rank();
  }
  // Ends the current wait for memory, if there is one.
  void cancel() noexcept;
  [[nodiscard]] bool is_waiting() const noexcept { return is_waiting_; }
  [[nodiscard]] bool has_overdraft() const noexcept { return gate_.overdrawer_ == account_.get(); }

  // ---- sweeps

  struct Peer {
    bool has_closed = false;
    bool is_awaited = false;  // The connection can do nothing until its client sends or reads.
    bool leaves_answer_unread = false;  // The client's system has all that was sent, and takes no more.
    std::uint64_t moved_bytes = 0;  // Any change counts as a sign of life.
  };
  enum class Verdict : std::uint8_t {
    goes_on,
    client_is_gone,  // The wait has been ended.
    stalls,  // The connection must end, because others need its memory.
  };
  // Call it a few times per second.
  [[nodiscard]] Verdict sweep(MonotonicTime now, const Peer& peer);

 private:
  friend class Permit;
  struct Suspicion {
    MonotonicTime waited_since;
    MonotonicTime served_at;
  };

  // Returns `must_wait` if the permit is in the line now.
  [[nodiscard]] Outcome::Verdict ask(Permit& permit, const Request& request, bool may_wait);
  // Returns `must_wait` if the permit is still in the line.
  [[nodiscard]] Outcome::Verdict look(Permit& permit, bool may_wait);
  void give_up_rank() noexcept;
  [[nodiscard]] bool holds_memory() const;
  [[nodiscard]] bool stalls(MonotonicTime now, const Peer& peer);

  Gate& gate_;
  const bool& stops_;
  const std::shared_ptr<SharedAccount> account_ = std::make_shared<SharedAccount>();
  bool is_waiting_ = false;
  Deadline deadline_ = Deadline::none();
  std::optional<MonotonicTime> first_wait_;  // The current request has begun to wait then.
  std::optional<Suspicion> suspicion_;
  std::uint64_t moved_bytes_ = 0;
  MonotonicTime silent_since_ = MonotonicClock::now();
  MonotonicTime delays_others_since_ = silent_since_;
  MonotonicTime waits_in_vain_since_ = silent_since_;
};

}  // namespace armazem::admission
