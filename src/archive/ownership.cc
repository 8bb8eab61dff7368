#include "archive/ownership.h"

#include <algorithm>
#include <utility>

namespace armazem::archive {
namespace {

// A slow look may hide an outage, so it counts no more than half a second for each of its three calls.
constexpr std::chrono::milliseconds look_counts_max{1500};

// Returns whether the archive only lacks its newest objects, as after a late mount. The other explanation for an early
// `end` is that the directory has sent them to another archive, or that a successor has taken over meanwhile.
bool has_lost_its_end(const ObjectHead& end, const ObjectHead& own) {
  const bool is_inherited = end.time_ms <= own.inherited_ms;
  if (end.address != own.address) return end.address == 0 && is_inherited;
  return end.writer == own.writer || (end.address != 0 && is_inherited);
}

}  // namespace

Standing standing_of(const ObjectHead& end, const ObjectHead& own, bool holds_end, const Identity& identity) {
  if (end.chain != own.chain) return Standing::other_store;
  if (end.number >= own.number && !holds_end) return Standing::replaced;
  if (end.site == identity.site) return Standing::owner;
  if (end.number < own.number && !has_lost_its_end(end, own)) {
    return identity.is_confirmed ? Standing::must_claim : Standing::branched;
  }
  // An object without a site is of 0.4.0, which answers no claim.
  return end.occasion == Occasion::stop || end.site == 0 ? Standing::owner : Standing::must_claim;
}

void Ownership::observe(const Observation& seen, MonotonicTime now) {
  if (state_ == State::won || state_ == State::refused) return;
  if (std::exchange(last_, seen).value_or(seen) != seen) {
    state_ = seen.is_of_rival && now >= waits_until_ && !seen.has_stopped ? State::refused : State::claiming;
  }
  if (state_ != State::listening) return;
  silence_ += std::min<MonotonicClock::duration>(now - std::exchange(counted_until_, now), look_counts_max);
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
