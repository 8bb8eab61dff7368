// What a connection does when its unsent answers find no more memory in the pool.
//
// Usually its client reads them. But many libraries send a whole pipeline first, and then each side would wait for the
// other. So if the client reads nothing and has more to send, the connection waits for the reserve. It runs commands until
// their answers fill half of that, and then only receives the remaining requests.
#include "resp/connection.h"
#include "server/limit_refusals.h"

namespace armazem::resp {

Task<void> Connection::wait_for_client(bool command_lacks_memory) {
  Shares& shares = session_.shares;
  MemoryShare& answers = shares.command_memory()->answers;
  const bool may_grow = session_.identity.is_authenticated() && !answers.has_own_pool();
  const bool reserve_can_help = !command_lacks_memory || !shares.memory.has_reserve();
  out_.send();
  waits_for_client_ = true;
  bool runs_on = false;
  bool is_too_large = false;
  while (out_.is_waiting() && !runs_on) {
    const bool is_stuck = may_grow && out_.written() == written_before_sweep_ && stays_open();
    const bool sends_more = in_.unread().size() >= in_.capacity() / 2;
    bool has_read = false;
    if (is_stuck && sends_more && reserve_can_help && out_.unsent() < answers.guaranteed() / 2) {
      runs_on = co_await shares.memory.claim_reserve(answers, out_.unsent());
    } else if (is_stuck) {
      has_read = co_await read_ahead();
    }
    if (runs_on || has_read || !out_.is_waiting()) continue;
    is_too_large = is_stuck && in_.is_full();
    co_await output_event_.wait();
  }
  waits_for_client_ = false;
  if (is_too_large && lost_) note_refusal("a client sent more than --memory-budget allows before it read its answers");
  if (!runs_on) shares.hold_unsent(out_.unsent());
}

Task<bool> Connection::read_ahead() {
  std::size_t capacity = in_.capacity();
  if (in_.is_full()) {
    capacity = in_.wanted_capacity(request_limits().bytes_max);
    if (capacity == in_.capacity()) co_return false;
    session_.shares.input.use_room(false);
    const bool has_memory = co_await session_.shares.wait_for(session_.shares.input, memory_of_input(capacity));
    if (!has_memory || !out_.is_waiting()) co_return false;
  }
  io::ReadSome read(socket_, in_.prepare(capacity));
  const io::IoResult received = co_await read;
  has_read_ahead_ = has_read_ahead_ || received.bytes > 0;
  co_return goes_on_after(received);
}

}  // namespace armazem::resp
