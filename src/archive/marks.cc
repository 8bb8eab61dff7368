#include "archive/marks.h"

#include <algorithm>
#include <utility>

namespace armazem::archive {

std::optional<std::uint64_t> Marks::add(std::uint64_t age_ms) {
  constexpr unsigned burst_max = 64;
  const MonotonicTime now = time_.now();
  const MutexLock lock(mutex_);
  const std::optional<std::uint64_t> position = source_.position();
  if (!position || waiting_.size() >= burst_max || spent_until_ >= now + burst_max * interval_) return std::nullopt;
  spent_until_ = std::max(spent_until_, now) + interval_;
  const std::uint64_t time_ms = time_.wall_ms();
  const bool is_taken = time_ms <= last_time_ms_ && last_time_ms_ < time_ms + burst_max;
  last_time_ms_ = is_taken ? last_time_ms_ + 1 : time_ms;
  waiting_.push_back({*position, last_time_ms_, age_ms});
  return last_time_ms_;
}

std::optional<Marks::Mark> Marks::first() const {
  const MutexLock lock(mutex_);
  return waiting_.empty() ? std::nullopt : std::optional(waiting_.front());
}

void Marks::remove_first() {
  const MutexLock lock(mutex_);
  waiting_.pop_front();
}

void Marks::clear() {
  const MutexLock lock(mutex_);
  waiting_.clear();
}

}  // namespace armazem::archive
