// Stops a connection whose unsent answers find no more memory in the pool.
//
// Usually its client reads them. But many libraries send a whole pipeline first, and then each side would wait for the
// other. So if the client reads nothing and has more to send, the connection waits for the overdraft. It runs commands while
// their answers find memory, and then only receives the remaining requests.
//
// Those requests are not charged, because their commands may need the whole overdraft, and only running them frees the buffer.
// The connection keeps the overdraft meanwhile, so a process has one such buffer, of the size of the largest request.
//
// Thread rule: the connection's loop.
#pragma once

#include "async/event.h"
#include "resp/link/link.h"
#include "resp/link/request_reader.h"

namespace armazem::resp {

class Backpressure {
 public:
  // Both must outlive it.
  Backpressure(Link& link, RequestReader& reader) noexcept : link_(link), reader_(reader) {}

  // Waits until the client has taken its answers, or until there is memory for further ones.
  Task<void> wait_for_client(bool command_lacks_memory);
  // Call it when the queue of a MULTI has outgrown its permit.
  Task<void> wait_for_queue_memory();
  // The holder of the overdraft cannot wait for others, but its own answers leave when its client reads.
  [[nodiscard]] bool can_client_free_memory() const noexcept {
    return link_.out.unsent() > 0 && link_.session.requester.has_overdraft();
  }
  // Gives up the overdraft if the pipeline needs it no longer.
  void settle_overdraft() noexcept;

  void on_drained();
  void sweep();

 private:
  [[nodiscard]] bool is_waiting() const noexcept { return link_.phase == Phase::waiting_for_client; }
  [[nodiscard]] bool overdraw_for_answers() noexcept;

  Link& link_;
  RequestReader& reader_;
  // Its one byte keeps the overdraft for a pipeline whose client does not read yet.
  admission::Permit overdraft_token_{link_.session.requester, admission::MemoryUse::commands};
  Event output_event_;  // It is signalled when the output has drained, and at each sweep.
};

}  // namespace armazem::resp
