#include "resp/introspection/ledger_calls.h"

#include <atomic>
#include <memory>
#include <utility>

#include "async/event.h"

namespace armazem::resp {
namespace {

// A timer cannot be cancelled, and the server's stop waits for it.
constexpr std::chrono::milliseconds ledger_timer_step{10};

struct LedgerCall {
  void end(Result<KeyCounts> counts) {
    if (!has_ended.exchange(true)) answer.deliver(std::move(counts));
  }

  std::atomic<bool> has_ended{false};
  OneShot<Result<KeyCounts>> answer;
};

Task<void> call_ledger(KeyLedger& ledger, Deadline deadline, std::shared_ptr<LedgerCall> call) {
  call->end(co_await ledger.count_keys(deadline));
}

Task<void> end_at_deadline(Deadline deadline, std::shared_ptr<LedgerCall> call) {
  while (!call->has_ended && !deadline.expired(MonotonicClock::now())) {
    co_await sleep_until(MonotonicClock::now() + ledger_timer_step);
  }
  call->end(fail(ErrorCode::deadline_exceeded, "the writer is busy"));
}

}  // namespace

Task<Result<KeyCounts>> LedgerCalls::count_keys(KeyLedger& ledger, std::chrono::milliseconds patience) {
  Executor& executor = co_await this_executor();
  const Deadline deadline = Deadline::after(MonotonicClock::now(), patience);
  const auto call = std::make_shared<LedgerCall>();
  calls_.start(executor, call_ledger(ledger, deadline, call));
  calls_.start(executor, end_at_deadline(deadline, call));
  co_return co_await call->answer.value();
}

}  // namespace armazem::resp
