// Acts when a client closes, even if only for sending. It keeps the connection's place among the closed clients
// (admission/closed_clients.h), and decides when the client counts as gone (session/presence.h).
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <optional>

#include "resp/execution/answer_queue.h"
#include "resp/execution/runner.h"
#include "resp/link/link.h"

namespace armazem::resp {

class CloseWatch {
 public:
  // All three must outlive it.
  CloseWatch(Link& link, const AnswerQueue& answers, const Runner& runner) noexcept
      : link_(link), answers_(answers), runner_(runner) {}

  // Call it when requests have been planned.
  void note_arrival(bool may_write);
  // Call it when a run has its answers.
  void note_progress(const Run& done, MonotonicTime now);
  void on_hang_up();
  void on_write_error();
  // Call it at each sweep after the close.
  void look(MonotonicTime now, bool has_just_read = false);

  // Returns true if the held answers must be sent before more is read.
  [[nodiscard]] bool may_hide_close() const noexcept;
  // Returns true if the client has closed, and newer writes wait for it no longer. Then call `probe` before each run.
  [[nodiscard]] bool is_past_bound() const noexcept { return is_past_bound_; }
  // Sends the answers so far, which shows whether the client has gone. None may be held.
  void probe();
  // No further write of this connection begins, and newer ones go ahead.
  void drop_writes() noexcept { give_up_place(true); }

 private:
  [[nodiscard]] std::size_t unrun_bytes() const noexcept;
  [[nodiscard]] std::optional<Presence::Wait> wait_for_server() const noexcept;
  void give_up_place(bool drops_writes) noexcept;

  Link& link_;
  const AnswerQueue& answers_;
  const Runner& runner_;
  std::size_t unrun_bytes_at_close_ = 0;
  bool is_past_bound_ = false;
};

}  // namespace armazem::resp
