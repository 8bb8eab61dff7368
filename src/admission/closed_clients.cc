#include "admission/closed_clients.h"

#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <iterator>
#include <span>
#include <system_error>
#include <utility>

namespace armazem {
namespace {

// The system keeps the order of the closes as long as one call reports them all.
using CloseEvents = std::array<epoll_event, 256>;

bool lets_write(const Scope& scope) noexcept {
  return scope.rights.contains(Right::write) || scope.rights.contains(Right::remove);
}

bool may_write_same_key(const ApiKey* one, const ApiKey* other) noexcept {
  if (one == nullptr || other == nullptr) return true;
  return std::ranges::any_of(one->scopes, [other](const Scope& a) {
    return lets_write(a) && std::ranges::any_of(other->scopes, [&a](const Scope& b) {
             return lets_write(b) && (a.prefix.starts_with(b.prefix) || b.prefix.starts_with(a.prefix));
           });
  });
}

}  // namespace

void ClosedClients::turn_on(std::function<Duration()> paused_time) {
  epoll_ = io::FileDescriptor(::epoll_create1(EPOLL_CLOEXEC));
  if (!epoll_.is_open()) throw std::system_error(errno, std::generic_category(), "cannot watch for closed clients");
  paused_time_ = std::move(paused_time);
}

// A close is counted before it is removed from the epoll set. So in this order, one of the two shows it.
bool ClosedClients::has_any() const noexcept {
  thread_local CloseEvents events{};  // On the stack, it would be cleared for each write.
  return epoll_.is_open() && (::epoll_wait(epoll_.get(), events.data(), events.size(), 0) != 0 || closed_count_ > 0);
}

void ClosedClients::number_new_closes() {
  CloseEvents events{};
  for (std::size_t count = events.size(); count == events.size();) {
    count = static_cast<std::size_t>(std::max(0, ::epoll_wait(epoll_.get(), events.data(), events.size(), 0)));
    for (const epoll_event& event : std::span(events).first(count)) {
      auto* const place = static_cast<Place*>(event.data.ptr);
      place->close_ = closes_++;
      closed_.emplace(place->close_, place);
      ++closed_count_;
      ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, place->descriptor_, nullptr);
    }
  }
}

// Without a place, a closed connection drops its writes when they are late. That also holds if the system refuses one.
void ClosedClients::Place::change(int descriptor, const std::shared_ptr<const ApiKey>& api_key) {
  if (!all_.epoll_.is_open()) return;
  const MutexLock lock(all_.mutex_);
  api_key_ = api_key;
  if (state_ != State::outside) return;
  descriptor_ = descriptor;
  epoll_event event{.events = EPOLLRDHUP, .data = {.ptr = this}};
  state_ = ::epoll_ctl(all_.epoll_.get(), EPOLL_CTL_ADD, descriptor, &event) == 0 ? State::kept : State::left;
}

void ClosedClients::Place::leave() noexcept {
  if (std::exchange(state_, State::left) != State::kept) return;
  Wakeups woken;
  const MutexLock lock(all_.mutex_);
  if (close_ == open) {
    ::epoll_ctl(all_.epoll_.get(), EPOLL_CTL_DEL, descriptor_, nullptr);
    return;
  }
  all_.closed_.erase(close_);
  --all_.closed_count_;
  for (const std::shared_ptr<Event>& follower : std::exchange(followers_, {})) follower->signal(woken);
}

void ClosedClients::Place::note_arrival() {
  closes_before_ = 0;
  if (!all_.has_any()) return;
  const MutexLock lock(all_.mutex_);
  all_.number_new_closes();
  closes_before_ = std::min(all_.closes_, close_);
}

// It follows the latest one, which usually leaves last.
bool ClosedClients::Place::follow_an_earlier_one() {
  const MutexLock lock(all_.mutex_);
  const auto earlier = std::find_if(
      std::make_reverse_iterator(all_.closed_.lower_bound(closes_before_)), all_.closed_.rend(),
      [this](const auto& closed) { return may_write_same_key(api_key_.get(), closed.second->api_key_.get()); });
  if (earlier == all_.closed_.rend()) return false;
  if (!event_) event_ = std::make_shared<Event>();
  earlier->second->followers_.insert(event_);
  return true;
}

Task<std::optional<Deadline>> ClosedClients::Place::wait(Deadline deadline) {
  const Duration paused_before = all_.paused_time_();
  const auto moved = [&] { return Deadline::after(deadline.time(), all_.paused_time_() - paused_before); };
  event_.reset();
  while (follow_an_earlier_one()) {
    if (moved().expired(MonotonicClock::now())) co_return std::nullopt;
    co_await event_->wait();
  }
  closes_before_ = 0;
  co_return moved();
}

// Writes that share a sync end together, so they count once.
void ClosedClients::Place::note_write(MonotonicTime now) noexcept {
  if (!is_kept() || !looked_at_) return;
  own_work_ += std::min<Duration>(now - std::exchange(written_at_, now), write_cost_max);
  const Duration since_any = now - all_.last_write_.exchange(now);
  all_.work_ += std::clamp<Duration>(since_any, Duration(0), write_cost_max).count();
}

bool ClosedClients::Place::has_used_its_time(MonotonicTime now, bool waits_for_write) noexcept {
  const Duration work_of_all(all_.work_.load());
  if (!looked_at_) {
    work_of_all_at_close_ = work_of_all;
    written_at_ = now;
  }
  if (!waits_for_write) own_work_ += now - looked_at_.value_or(now);
  looked_at_ = now;
  return std::max(own_work_, work_of_all - work_of_all_at_close_) >= work_time_max;
}

}  // namespace armazem
