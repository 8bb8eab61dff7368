#include "archive/marks.h"

#include <algorithm>
#include <utility>

#include "core/byte_codec.h"

namespace armazem::archive {
namespace {

constexpr unsigned burst_max = 64;
constexpr unsigned unsent_marks_max = 16;
constexpr std::chrono::seconds delay_by_marks_max{2};  // The unsent ones may delay later writes by about this much.
constexpr int request_times_per_mark = 4;
constexpr std::size_t saved_mark_bytes = 2 * sizeof(std::uint64_t);

}  // namespace

void Marks::recover(const ObjectHead& newest, std::uint64_t position) {
  const MutexLock lock(mutex_);
  std::uint64_t reached = newest.position;
  for (std::string_view rest = file_.found; rest.size() >= saved_mark_bytes; rest.remove_prefix(saved_mark_bytes)) {
    const Mark mark{get_u64(rest), get_u64(rest.substr(sizeof(std::uint64_t))), newest.age_ms};
    if (mark.position <= reached || mark.position > position) continue;
    waiting_.push_back(mark);
    reached = mark.position;
  }
  save();
}

void Marks::save() const {
  std::string bytes;
  for (const Mark& mark : waiting_) {
    put_u64(bytes, mark.position);
    put_u64(bytes, mark.time_ms);
  }
  bytes.resize(unsent_marks_max * saved_mark_bytes);
  file_.save(bytes);
}

std::optional<std::uint64_t> Marks::add(std::uint64_t age_ms, const Outbox::State& outbox) {
  const MonotonicTime now = time_.now();
  const auto request_time = std::min<MonotonicClock::duration>(outbox.request_time, delay_by_marks_max);
  const MutexLock lock(mutex_);
  std::erase_if(unsent_objects_, [&](std::uint64_t number) { return number <= outbox.sent.number; });
  const auto unsent = static_cast<unsigned>(waiting_.size() + unsent_objects_.size());
  if (unsent >= unsent_marks_max || (unsent + 1) * request_time > delay_by_marks_max) return std::nullopt;
  const std::optional<std::uint64_t> position = source_.position();
  if (!position || spent_until_ >= now + burst_max * interval_) return std::nullopt;
  const auto cost = std::max<MonotonicClock::duration>(interval_, request_times_per_mark * request_time);
  spent_until_ = std::max(spent_until_, now) + cost;
  const std::uint64_t time_ms = time_.wall_ms();
  const bool is_taken = time_ms <= last_time_ms_ && last_time_ms_ < time_ms + burst_max;
  last_time_ms_ = is_taken ? last_time_ms_ + 1 : time_ms;
  waiting_.push_back({*position, last_time_ms_, age_ms});
  save();
  return last_time_ms_;
}

std::optional<Marks::Mark> Marks::first() const {
  const MutexLock lock(mutex_);
  return waiting_.empty() ? std::nullopt : std::optional(waiting_.front());
}

void Marks::note_packed(std::uint64_t number) {
  const MutexLock lock(mutex_);
  waiting_.pop_front();
  unsent_objects_.push_back(number);
}

void Marks::clear() {
  const MutexLock lock(mutex_);
  waiting_.clear();
  unsent_objects_.clear();
}

}  // namespace armazem::archive
