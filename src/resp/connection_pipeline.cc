// What a connection does when its unsent answers find no more memory in the pool.
//
// Usually its client reads them. But many libraries send a whole pipeline first, and then each side would wait for the
// other. So if the client reads nothing and has more to send, the connection waits for the overdraft. It runs commands while
// their answers find memory, and then only receives the remaining requests.
//
// Those requests are not charged, because their commands may need the whole overdraft, and only running them frees the buffer.
// The connection keeps the overdraft meanwhile, so a process has one such buffer, of the size of the largest request.
#include <utility>

#include "resp/connection.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// KEYS and WATCH cannot wait for the client to read, so an eighth of the overdraft stays free.
bool claim_with_headroom(admission::Permit& answers, std::size_t unsent) noexcept {
  const std::size_t headroom = answers.guaranteed() / 8;
  if (unsent + 2 * headroom < answers.guaranteed())
    return answers.grow({.bytes = unsent, .source = admission::Source::overdraft});
  const bool has_memory = answers.grow({.bytes = unsent + headroom, .source = admission::Source::overdraft});
  answers.shrink_to(unsent);
  return has_memory;
}

}  // namespace

Task<void> Connection::wait_for_client(bool command_lacks_memory) {
  Shares& shares = session_.shares;
  admission::Permit& answers = shares.command_memory()->answers;
  const bool may_grow = session_.identity.is_authenticated();
  const bool overdraft_can_help = !command_lacks_memory || !session_.requester.has_overdraft();
  out_.send_now();
  const Phase before = std::exchange(phase_, Phase::waiting_for_client);
  bool runs_on = false;
  bool is_too_large = false;
  while (out_.is_waiting() && !runs_on) {
    const bool is_stuck = may_grow && out_.written() == written_before_sweep_ && stays_open();
    const bool sends_more = in_.unread().size() >= in_.capacity() / 2 && socket_.unreceived_bytes() > 0;
    if (is_stuck && sends_more) {
      const bool has_overdraft =
          co_await session_.requester.admit(overdraft_token_, {.bytes = 1, .source = admission::Source::overdraft});
      runs_on = has_overdraft && overdraft_can_help && claim_with_headroom(answers, out_.unsent());
    }
    bool has_read = false;
    if (is_stuck && !runs_on && out_.is_waiting() && stays_open()) has_read = co_await read_ahead();
    if (runs_on || has_read || !out_.is_waiting()) continue;
    if (!is_lost()) is_too_large = is_stuck && in_.is_full();
    co_await output_event_.wait();
  }
  phase_ = before;
  last_progress_ = MonotonicClock::now();
  if (is_too_large && is_lost())
    note_refusal("a client sent more than --memory-budget allows before it read its answers");
  if (!runs_on) shares.hold_unsent(out_.unsent());
}

Task<bool> Connection::read_ahead() {
  std::size_t capacity = in_.capacity();
  if (in_.is_full()) {
    capacity = in_.wanted_capacity(request_limits().bytes_max);
    if (capacity == in_.capacity() || !overdraft_token_.is_overdrawn()) co_return false;
    if (!session_.services.gate.container.has_free(capacity)) co_return false;
    has_uncharged_input_ = true;
  }
  io::ReadSome read(socket_, in_.prepare(capacity));
  const io::IoResult received = co_await read;
  if (received.bytes > 0) ahead_ = Ahead::received;
  co_return goes_on_after(received);
}

// The connection keeps the memory overdraft while unsent answers fill half of it, because it could not get it back.
void Connection::settle_overdraft_token() noexcept {
  if (overdraft_token_.held() == 0 || has_uncharged_input_) return;
  if (out_.unsent() < overdraft_token_.guaranteed() / 2) overdraft_token_.release();
}

}  // namespace armazem::resp
