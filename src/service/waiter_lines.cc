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
    if (!waiter->is_woken_.exchange(true)) waiter->event_.signal(woken);
    if (!line.interest.wakes_all && --count == 0) return;
  }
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
  const bool passes_on = owes_wake_up_ || is_woken_.exchange(true);
  for (const Place& place : places_) {
    KeyLine& line = place.line->second;
    line.waiters.erase(place.position);
    if (line.waiters.empty()) {
      lines_.lines_.erase(place.line);
    } else if (passes_on && !line.interest.wakes_all) {
      wake(line, std::clamp<std::uint64_t>(place.left, 1, woken_together_max), woken);
    }
  }
  --lines_.size_;
}

void WaiterLines::Waiter::begin_try() noexcept {
  is_woken_.store(false);
  owes_wake_up_ = true;
}

}  // namespace armazem
