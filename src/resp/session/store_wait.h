// Lets a command wait while the store fails for a reason that passes, such as a failover (docs/design/workers.md).
// Libraries for Redis expect a slow answer or a broken connection, and many end at an error.
//
// Only calls that have certainly had no effect are repeated. The store itself settles an unknown outcome.
//
// Thread rule: the connection's loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>

#include "resp/session/session.h"

namespace armazem::resp {

// What has begun to change data goes on without its client.
enum class RetryUntil : std::uint8_t { client_closes, deadline };

// The tries of one call. It owns their deadline.
class StoreWait {
 public:
  // `session` must outlive it.
  explicit StoreWait(const Session& session, RetryUntil until = RetryUntil::client_closes) noexcept
      : session_(&session), until_(until) {}

  // The time begins with the first question.
  [[nodiscard]] Deadline deadline() noexcept;
  // A read has no place in the writers' line, whose deadlines move during a large transaction. This includes that time.
  [[nodiscard]] Deadline deadline_behind_large_transaction() noexcept;
  // The store has answered, or the call has waited for something else. So the next try gets the whole time again.
  void restart() noexcept { deadline_.reset(); }
  // Waits for the connections that have closed before this write arrived. Call it if `place` must wait.
  Task<Result<void>> await_turn(ClosedClients::Place& place);
  // Returns true when the call is to be tried again. By default it is not once the client has closed: that client may
  // have sent newer commands on another connection.
  Task<bool> pause_after(ErrorCode failure);

 private:
  const Session* session_;
  RetryUntil until_;
  std::optional<Deadline> deadline_;
  std::chrono::milliseconds pause_{5};
};

// Repeats `call(deadline)` until it succeeds or the wait is over.
template <class StoreCall>
std::invoke_result_t<StoreCall, Deadline> call_store(const Session& session, StoreCall call,
                                                     RetryUntil until = RetryUntil::client_closes) {
  for (StoreWait wait(session, until);;) {
    auto result = co_await call(wait.deadline());
    if (result) co_return result;
    const bool repeats = co_await wait.pause_after(result.error().code);
    if (!repeats) co_return result;
  }
}

// Returns the answer of a command that waits no longer. TRYAGAIN and LOADING mean that it has had no effect.
[[nodiscard]] std::string store_error(const Error& error);
// Returns true if no later command of the connection may run.
[[nodiscard]] bool closes_at(const Session& session, ErrorCode failure) noexcept;

}  // namespace armazem::resp
