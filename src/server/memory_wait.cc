#include "server/memory_wait.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/assert.h"

namespace armazem {
namespace {

// Requests seldom wait. So they poll, which costs those that release memory nothing.
constexpr std::chrono::milliseconds poll_near_front{1};
constexpr std::chrono::milliseconds poll_further_back{16};
// Stalled clients get the reserve one after the other. Once the line has waited for one, the others get less time.
constexpr int impatience = 6;

}  // namespace

Task<bool> MemoryWait::wait(MemoryShare& share, std::size_t bytes, bool (MemoryShare::*take)(std::size_t) noexcept) {
  ARMAZEM_ASSERT(!is_waiting_ && share.connection_ == this);
  if ((share.*take)(bytes)) co_return true;
  const MonotonicTime begun = MonotonicClock::now();
  if (!share.may_wait_for(bytes)) co_return false;
  const bool is_in_line = budget_.join_line(this, begun);
  is_waiting_ = true;
  end_ = begun + budget_.wait_max_;
  waits_in_vain_since_ = begun;
  const auto goes_on = [&] { return !stops_ && MonotonicClock::now() < end_; };
  bool has_memory = false;
  while (!has_memory && share.may_wait_for(bytes) && goes_on()) {
    const std::chrono::milliseconds pause = budget_.is_near_front(this) ? poll_near_front : poll_further_back;
    co_await sleep_until(MonotonicClock::now() + pause);
    has_memory = goes_on() && (share.*take)(bytes);
  }
  if (is_in_line) budget_.leave_line(this);
  is_waiting_ = false;
  co_return has_memory;
}

MemoryWait::Verdict MemoryWait::sweep(MonotonicTime now, const Peer& peer) noexcept {
  if (!is_waiting_ || !peer.has_closed) waits_in_vain_since_ = now;
  if (now >= waits_in_vain_since_ + closed_client_grace) {
    cancel();
    return Verdict::client_is_gone;
  }
  const bool has_moved = std::exchange(moved_bytes_, peer.moved_bytes) != peer.moved_bytes;
  if (has_moved || is_waiting_ || !peer.is_awaited) silent_since_ = now;
  const std::optional<MonotonicTime> line_since = has_reserve() ? budget_.line_since() : std::nullopt;
  if (!line_since) delays_others_since_ = now;
  if (!line_since || !peer.is_awaited) return Verdict::goes_on;
  const bool is_impatient = now >= *line_since + peer.silence_max;
  const bool is_silent = now >= silent_since_ + peer.silence_max / (is_impatient ? impatience : 1);
  // A client that still moves bytes gets longer, but those who wait for it must not run out of time.
  return is_silent || now >= delays_others_since_ + budget_.wait_max_ / 2 ? Verdict::hoards : Verdict::goes_on;
}

}  // namespace armazem
