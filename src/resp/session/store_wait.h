// Lets a command wait while the store fails for a reason that passes, such as a failover (docs/adr/0041). Libraries for
// Redis expect a slow answer or a broken connection, and many end at an error.
//
// Only calls that have certainly had no effect are repeated. The store itself settles an unknown outcome.
//
// Thread rule: the connection's loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <type_traits>

#include "resp/session/session.h"

namespace armazem::resp {

// What has begun to change data goes on without its client.
enum class Patience : std::uint8_t { while_client_waits, until_deadline };

// The tries of one call, which share one deadline.
class StoreWait {
 public:
  // `session` must outlive it.
  explicit StoreWait(const Session& session, Patience patience = Patience::while_client_waits) noexcept
      : session_(&session), patience_(patience), deadline_(session.deadline()) {}

  [[nodiscard]] Deadline deadline() const noexcept { return deadline_; }
  // Returns true when the call is to be tried again. By default it is not once the client has closed: that client may
  // have sent newer commands on another connection.
  Task<bool> pause_after(ErrorCode failure);

 private:
  const Session* session_;
  Patience patience_;
  Deadline deadline_;
  std::chrono::milliseconds pause_{5};
};

// Repeats `call(deadline)` until it succeeds or the wait is over.
template <class StoreCall>
std::invoke_result_t<StoreCall, Deadline> call_store(const Session& session, StoreCall call,
                                                     Patience patience = Patience::while_client_waits) {
  for (StoreWait wait(session, patience);;) {
    auto result = co_await call(wait.deadline());
    if (result) co_return result;
    const bool repeats = co_await wait.pause_after(result.error().code);
    if (!repeats) co_return result;
  }
}

// Returns the answer of a command that waits no longer. TRYAGAIN and LOADING mean that it has had no effect.
[[nodiscard]] std::string store_error(const Session& session, const Error& error);
// Returns true if no later command of the connection may run.
[[nodiscard]] bool closes_at(const Session& session, ErrorCode failure) noexcept;

}  // namespace armazem::resp
