#include "admission/requester.h"

#include <utility>

#include "core/assert.h"
#include "server/limit_refusals.h"

namespace armazem::admission {
namespace {

// The socket buffers of a paused client are full after this time. A client that takes bytes later is reading.
constexpr std::chrono::milliseconds buffers_fill_within{500};

}  // namespace

// ---- waiting

Task<bool> Requester::admit(Permit& permit, Request request) {
  ARMAZEM_ASSERT(!is_waiting_ && permit.account_ == account_);
  const MonotonicTime begun = MonotonicClock::now();
  deadline_ = request.deadline.value_or(Deadline::after(begun, gate_.wait_max_));
  const auto may_wait = [this] { return !stops_ && !deadline_.expired(MonotonicClock::now()); };
  Outcome::Verdict verdict = ask(permit, request, may_wait());
  if (verdict != Outcome::Verdict::must_wait) co_return verdict == Outcome::Verdict::granted;

  is_waiting_ = true;
  waits_in_vain_since_ = begun;
  const MonotonicTime waited_since = first_wait_.value_or(begun);
  first_wait_ = waited_since;
  while (verdict == Outcome::Verdict::must_wait) {
    co_await account_->wait_has_ended.wait();
    verdict = look(permit, may_wait());
  }
  is_waiting_ = false;
  silent_since_ = MonotonicClock::now();
  if (request.only_reads && gate_.last_stall_.load() >= waited_since)
    suspicion_ = Suspicion{.waited_since = waited_since, .served_at = silent_since_};
  co_return verdict == Outcome::Verdict::granted;
}

Outcome::Verdict Requester::ask(Permit& permit, const Request& request, bool may_wait) {
  const Demand demand = permit.completed({.bytes = request.bytes, .source = request.source});
  Wakeups woken;
  MutexLock lock(gate_.mutex_);
  if (request.starts_over) {
    gate_.pool_.shrink(permit.charge_, {});
    permit.held_ = 0;
  }
  const Outcome outcome = gate_.pool_.grow(permit.charge_, demand);
  const std::size_t grown = permit.note(outcome, demand.bytes);
  const bool must_wait = outcome.verdict == Outcome::Verdict::must_wait;
  if (must_wait && may_wait) {
    gate_.pool_.join_line(permit.charge_, demand);
    account_->outcome = outcome;
  }
  gate_.serve(woken);
  lock.unlock();
  gate_.container.note_growth(grown);
  return must_wait && !may_wait ? Outcome::Verdict::refused : outcome.verdict;
}

Outcome::Verdict Requester::look(Permit& permit, bool may_wait) {
  Wakeups woken;
  MutexLock lock(gate_.mutex_);
  if (account_->waiting != nullptr && may_wait) return Outcome::Verdict::must_wait;
  gate_.pool_.leave_line(*account_);
  const bool is_granted = account_->outcome.is_granted();
  const std::size_t grown = permit.note(account_->outcome, account_->demand.bytes);
  gate_.serve(woken);
  lock.unlock();
  gate_.container.note_growth(grown);
  return is_granted ? Outcome::Verdict::granted : Outcome::Verdict::refused;
}

void Requester::cancel() noexcept {
  if (!is_waiting_) return;
  deadline_ = Deadline::at(MonotonicTime::min());
  account_->wait_has_ended.signal();
}

void Requester::give_up_rank() noexcept {
  ARMAZEM_ASSERT(!is_waiting_);
  first_wait_.reset();
  const MutexLock lock(gate_.mutex_);
  account_->has_rank.store(false, std::memory_order_relaxed);
  MemoryPool::end_request(*account_);
}

// ---- sweeps

Requester::Verdict Requester::sweep(MonotonicTime now, const Peer& peer) {
  place.nudge();
  if (!is_waiting_ || !peer.has_closed) waits_in_vain_since_ = now;
  if (now >= waits_in_vain_since_ + closed_client_grace) {
    cancel();
    return Verdict::client_is_gone;
  }
  if (stops_ || deadline_.expired(now)) cancel();
  if (!stalls(now, peer)) return Verdict::goes_on;
  note_refusal("a stalled client was closed, because others waited for its part of --memory-budget");
  return Verdict::stalls;
}

bool Requester::holds_memory() const {
  const MutexLock lock(gate_.mutex_);
  return account_->transient_bytes > 0;
}

bool Requester::stalls(MonotonicTime now, const Peer& peer) {
  const bool has_moved = std::exchange(moved_bytes_, peer.moved_bytes) != peer.moved_bytes;
  const bool is_awaited = peer.is_awaited && !is_waiting_;
  if (has_moved || !is_awaited) silent_since_ = now;
  if (has_moved && suspicion_ && now > suspicion_->served_at + buffers_fill_within) suspicion_.reset();
  const bool others_wait = gate_.has_waiters() || now < gate_.retries_until_.load();
  if (!others_wait || !has_overdraft()) delays_others_since_ = now;
  if (!others_wait || !is_awaited) return false;

  const bool is_silent = now >= silent_since_ + silence_max;
  const bool is_silent_suspect = suspicion_ && peer.leaves_answer_unread &&
                                 now >= suspicion_->waited_since + silence_max &&
                                 now >= silent_since_ + suspect_silence_max;
  // A client that still moves bytes gets longer, but those who wait for the overdraft must not run out of time.
  const bool is_too_slow = has_overdraft() && now >= delays_others_since_ + (gate_.wait_max_ / 2);
  if (!(is_silent || is_silent_suspect || is_too_slow) || !holds_memory()) return false;
  if (is_silent) gate_.last_stall_ = now;
  return true;
}

}  // namespace armazem::admission
