#include "resp/session/store_wait.h"

#include <algorithm>

#include "ports/key_ledger.h"
#include "resp/limits.h"

namespace armazem::resp {
namespace {

// A full disk does not count. It may last for hours, and the reads of a connection would wait with its write.
bool is_outage(ErrorCode code) noexcept {
  return code == ErrorCode::unavailable || code == ErrorCode::overloaded || code == ErrorCode::deadline_exceeded;
}

// A client that wants no answers does not send anything again, so its commands run although it has closed.
bool is_still_wanted(const Session& session) noexcept {
  return session.replies == Replies::off ? !session.ending : session.outlet->stays_open();
}

}  // namespace

Deadline StoreWait::deadline() noexcept {
  if (!deadline_) deadline_ = session_->deadline();
  return *deadline_;
}

Deadline StoreWait::deadline_behind_large_transaction() noexcept {
  return Deadline::after(deadline().time(), session_->services.transactor.large_extra_time());
}

Task<Result<void>> StoreWait::await_turn(ClosedClients::Place& place) {
  const std::optional<Deadline> moved = co_await place.wait(deadline());
  if (!moved) co_return fail(ErrorCode::deadline_exceeded, "the write waited too long for its turn");
  deadline_ = moved;
  co_return Result<void>();
}

Task<bool> StoreWait::pause_after(ErrorCode failure) {
  const MonotonicTime next = MonotonicClock::now() + pause_;
  // A write that meets its deadline in the store has an unknown outcome, so the last try needs some time.
  if (!is_outage(failure) || deadline().expired(next + pause_)) co_return false;
  pause_ = std::min(2 * pause_, failed_try_pause);
  co_await sleep_until(next);
  co_return until_ == RetryUntil::deadline || is_still_wanted(*session_);
}

std::string store_error(const Error& error) {
  if (error.code == ErrorCode::outcome_unknown) return "ERR the command may or may not take effect: " + error.message;
  if (error.message == over_limit_error().message) return "OOM " + error.message;
  if (error.code == ErrorCode::data_damaged || error.code == ErrorCode::internal) return "ERR " + error.message;
  return (is_outage(error.code) ? "LOADING " : "TRYAGAIN ") + error.message;
}

bool closes_at(const Session& session, ErrorCode failure) noexcept {
  // One server has no failover to outlast, and its pipelines must not depend on the success of a sync.
  if (failure == ErrorCode::outcome_unknown) return !session.services.is_alone;
  return is_outage(failure) && !is_still_wanted(session);
}

}  // namespace armazem::resp
