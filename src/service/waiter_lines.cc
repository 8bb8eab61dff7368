#include "service/waiter_lines.h"

#include <algorithm>

namespace armazem {
namespace {

// More would not fit into one batch, and each of them wakes further ones.
constexpr std::uint64_t woken_together_max = 256;

}  // namespace

WaiterLines::WaiterLines(Feed& feed) : feed_(feed) { feed_.add_listener(*this); }

WaiterLines::~WaiterLines() { feed_.remove_listener(*this); }

std::map<std::string, std::uint64_t> WaiterLines::counts(std::string_view prefix, std::size_t keys_max) {
  std::map<std::string, std::uint64_t> found;
  const MutexLock lock(mutex_);
  for (auto line = lines_.lower_bound(prefix); line != lines_.end() && line->first.starts_with(prefix); ++line) {
    if (found.size() == keys_max && !found.contains(line->first)) break;
    found[line->first] += line->second.waiters.size();
  }
  return found;
}

void WaiterLines::on_events(std::span<const FeedEvent> events) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  if (lines_.empty()) return;
  for (const FeedEvent& event : events) {
    if (event.kind == FeedEvent::Kind::message) continue;
    for (auto line = lines_.lower_bound(event.name); line != lines_.end() && line->first == event.name; ++line) {
      wake(line->second, 1, woken);
    }
  }
}

void WaiterLines::on_gap(FeedGap /*gap*/) {
  Wakeups woken;
  const MutexLock lock(mutex_);
  for (const auto& [key, line] : lines_) wake(line, 1, woken);
}

void WaiterLines::wake(const KeyLine& line, std::uint64_t count, Wakeups& woken) {
  for (Waiter* const waiter : line.waiters) {
    waiter->wake(woken);
    if (!line.interest.wakes_all && --count == 0) return;
  }
}

// ---- one push

WaiterLines::Announcement::~Announcement() {
  const MutexLock lock(lines_.mutex_);
  for (Waiter* const waiter : waiters_) waiter->announcement_ = nullptr;
}

void WaiterLines::Announcement::add(std::string_view key, std::uint64_t elements) {
  Wakeups woken;
  const MutexLock lock(lines_.mutex_);
  for (auto line = lines_.lines_.lower_bound(key); line != lines_.lines_.end() && line->first == key; ++line) {
    std::uint64_t left = line->second.interest.wakes_all ? 0 : elements;
    std::uint64_t passed = 0;
    for (Waiter* const waiter : line->second.waiters) {
      if (left == 0 || ++passed > woken_together_max) break;
      if (waiter->announcement_ != nullptr) continue;
      waiter->announcement_ = this;
      waiters_.push_back(waiter);
      waiter->wake(woken);
      --left;
    }
  }
}

Task<void> WaiterLines::Announcement::served(Deadline deadline) {
  note_commit();
  while (has_waiters() && !deadline.expired(MonotonicClock::now())) co_await event_.wait();
}

// A try may have come too early for the push.
void WaiterLines::Announcement::note_commit() {
  Wakeups woken;
  const MutexLock lock(lines_.mutex_);
  is_committed_ = true;
  for (Waiter* const waiter : waiters_) waiter->wake(woken);
}

bool WaiterLines::Announcement::has_waiters() {
  const MutexLock lock(lines_.mutex_);
  return !waiters_.empty();
}

// ---- one waiter

WaiterLines::Waiter::Waiter(WaiterLines& lines, std::span<const Key* const> keys, const Interest& interest,
                            Event& event)
    : lines_(lines), demand_(lines.feed_), event_(event) {
  places_.reserve(keys.size());
  const MutexLock lock(lines_.mutex_);
  for (const Key* const key : keys) {
    const auto [first, end] = lines_.lines_.equal_range(key->text());
    auto line = std::find_if(first, end, [&interest](const auto& one) {
      return one.second.interest.group == interest.group && one.second.interest.wakes_all == interest.wakes_all;
    });
    if (line == end) line = lines_.lines_.emplace_hint(end, key->text(), KeyLine{interest});
    std::list<Waiter*>& waiters = line->second.waiters;
    places_.push_back({line, waiters.insert(waiters.end(), this)});
  }
  ++lines_.size_;
}

WaiterLines::Waiter::~Waiter() {
  Wakeups woken;
  const MutexLock lock(lines_.mutex_);
  leave_announcement(woken);
  const bool passes_on = owes_wake_up_ || is_woken_.exchange(true);
  for (const Place& place : places_) {
    KeyLine& line = place.line->second;
    line.waiters.erase(place.position);
    if (line.waiters.empty()) {
      lines_.lines_.erase(place.line);
    } else if (passes_on && !line.interest.wakes_all) {
      WaiterLines::wake(line, std::clamp<std::uint64_t>(place.left, 1, woken_together_max), woken);
    }
  }
  --lines_.size_;
}

bool WaiterLines::Waiter::begin_try() noexcept {
  const MutexLock lock(lines_.mutex_);
  is_woken_.store(false);
  owes_wake_up_ = true;
  sees_announced_push_ = announcement_ != nullptr && announcement_->is_committed_;
  return announcement_ != nullptr && !sees_announced_push_;
}

void WaiterLines::Waiter::found_nothing() {
  owes_wake_up_ = false;
  if (!sees_announced_push_) return;
  Wakeups woken;
  const MutexLock lock(lines_.mutex_);
  leave_announcement(woken);
}

void WaiterLines::Waiter::wake(Wakeups& woken) {
  if (!is_woken_.exchange(true)) event_.signal(woken);
}

void WaiterLines::Waiter::leave_announcement(Wakeups& woken) {
  Announcement* const left = std::exchange(announcement_, nullptr);
  if (left == nullptr) return;
  std::erase(left->waiters_, this);
  if (left->waiters_.empty()) left->event_.signal(woken);
}

}  // namespace armazem
