#include "archive/ownership.h"

#include <algorithm>
#include <utility>

namespace armazem::archive {

Standing standing_of(const ObjectHead& end, const ObjectHead& own, bool holds_end, std::uint64_t site) {
  if (end.chain != own.chain) return Standing::other_store;
  if (end.number >= own.number && !holds_end) return Standing::replaced;
  if (end.site == site) return Standing::owner;
  if (end.number < own.number && end.writer != own.writer) return Standing::branched;
  // An object without a site is of 0.4.0, which answers no claim.
  return end.occasion == Occasion::stop || end.site == 0 ? Standing::owner : Standing::must_claim;
}

void Ownership::observe(const Observation& seen, MonotonicTime now) {
  if (state_ == State::won || state_ == State::refused) return;
  if (std::exchange(last_, seen).value_or(seen) != seen) {
    state_ = now >= waits_until_ && !seen.has_stopped ? State::refused : State::claiming;
  }
  if (state_ != State::listening) return;
  // A slow call may hide an outage, so it counts no more than a quick one.
  silence_ += std::min<MonotonicClock::duration>(now - std::exchange(counted_until_, now), std::chrono::seconds(1));
  if (silence_ >= (seen.has_stopped ? silence_to_win_after_stop : silence_to_win)) state_ = State::won;
}

void Ownership::note_claim(MonotonicTime now) noexcept {
  if (state_ != State::claiming) return;
  state_ = State::listening;
  counted_until_ = now;
  silence_ = {};
}

void Ownership::note_failure() noexcept {
  if (state_ == State::listening) state_ = State::claiming;
}

}  // namespace armazem::archive
