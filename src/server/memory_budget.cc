#include "server/memory_budget.h"

#include <algorithm>
#include <string>
#include <utility>

#include "server/limit_refusals.h"

namespace armazem {
namespace {

// Requests seldom wait. So they poll, which costs those that release memory nothing.
constexpr std::chrono::milliseconds memory_poll_min{1};
constexpr std::chrono::milliseconds memory_poll_max{16};
// A refused client tries again within this time.
constexpr std::chrono::seconds shortage_remembered{5};

std::unique_ptr<Budget> own_pool(std::optional<std::size_t> bytes, std::size_t request_bytes_min) {
  // NOLINTNEXTLINE(modernize-make-unique): A budget cannot be moved.
  return bytes ? std::unique_ptr<Budget>(new Budget(Budget::of_requests(*bytes, request_bytes_min))) : nullptr;
}

}  // namespace

MemoryBudget::MemoryBudget(const MemoryOptions& options)
    : pool_(Budget::of_requests(options.bytes / 2, options.request_bytes_min)),
      request_pool_(own_pool(options.inflight_bytes, options.request_bytes_min)),
      answer_pool_(own_pool(options.answer_bytes, options.request_bytes_min)),
      reserve_bytes_(std::max(options.bytes / 2, 4 * options.request_bytes_min)),
      wait_max_(options.wait_max),
      release_freed_memory_(options.release_freed_memory) {
  publish_refusal_counters();
}

std::size_t MemoryBudget::max() const noexcept {
  return pool_.max() + reserve_bytes_ + (request_pool_ ? request_pool_->max() : 0) +
         (answer_pool_ ? answer_pool_->max() : 0);
}

Budget& MemoryBudget::pool_of(MemoryUse use) noexcept {
  if (use == MemoryUse::requests && request_pool_) return *request_pool_;
  return use == MemoryUse::answers && answer_pool_ ? *answer_pool_ : pool_;
}

void MemoryShare::belong_to(std::shared_ptr<Client> client) noexcept {
  release();
  client_ = std::move(client);
  of_pool_.belong_to(&client_->memory[static_cast<std::size_t>(has_own_pool() ? use_ : MemoryUse::commands)]);
}

bool MemoryShare::grow_to(std::size_t bytes) noexcept {
  if (bytes <= held_) return true;
  refused_bytes_ = bytes;
  limit_of_one_ = max();
  if (!of_pool_.grow_to(bytes - of_reserve_)) {
    budget_.short_until_ = MonotonicClock::now() + shortage_remembered;
    return false;
  }
  count(bytes);
  return true;
}

// A large amount prefers the reserve, which leaves the pool to the client's other connections.
bool MemoryShare::claim(std::size_t bytes) noexcept {
  if (bytes <= held_) return true;
  const std::size_t before = held_;
  const bool has_room = (bytes > pool_.client_max() && take_reserve(bytes)) || grow_to(bytes) || take_reserve(bytes);
  const std::size_t step = std::max<std::size_t>(budget_.reserve_bytes_ / 4, 1);
  if (held_ >= step && held_ / step > before / step) budget_.release_freed_memory_();
  return has_room;
}

bool MemoryShare::take_reserve(std::size_t bytes) noexcept {
  if (connection_ == nullptr) return false;
  const MutexLock lock(budget_.mutex_);
  const bool is_next = budget_.holder_ == nullptr && (budget_.line_.empty() || budget_.line_.front() == connection_);
  if (!is_next && budget_.holder_ != connection_) return false;
  const std::size_t part = std::min(bytes, budget_.reserve_bytes_ - budget_.reserve_used_ + of_reserve_);
  if (!of_pool_.grow_to(bytes - part)) {
    limit_of_one_ = bytes > max() ? max() : std::max(held_, part);
    return false;
  }
  of_pool_.shrink_to(bytes - part);
  budget_.reserve_used_ += part - std::exchange(of_reserve_, part);
  budget_.holder_ = connection_;
  count(bytes);
  return true;
}

bool MemoryShare::may_wait_for(std::size_t bytes) const noexcept {
  if (has_own_pool() || bytes > limit_of_one_) return false;
  // What is held for ever does not come free, so it is no use to wait for the client's own part.
  return connection_ != nullptr || bytes <= guaranteed();
}

Task<bool> MemoryShare::wait_for(std::size_t bytes, const bool& stops) {
  if (claim(bytes)) co_return true;
  const MonotonicTime end = MonotonicClock::now() + budget_.wait_max_;
  std::optional<std::list<const void*>::iterator> place;
  if (connection_ != nullptr) {
    const MutexLock lock(budget_.mutex_);
    place = budget_.line_.insert(budget_.line_.end(), connection_);
  }
  ++budget_.waiting_;
  std::chrono::milliseconds pause = memory_poll_min;
  while (!claim(bytes) && may_wait_for(bytes) && !stops && MonotonicClock::now() < end) {
    co_await sleep_until(MonotonicClock::now() + pause);
    pause = std::min(2 * pause, memory_poll_max);
  }
  --budget_.waiting_;
  if (place) {
    const MutexLock lock(budget_.mutex_);
    budget_.line_.erase(*place);
  }
  co_return held_ >= bytes;
}

void MemoryShare::shrink_to(std::size_t bytes) noexcept {
  if (bytes >= held_ && of_reserve_ == 0) return;
  bytes = std::min(bytes, held_);
  if (of_reserve_ > 0) {
    const bool fits_pool = bytes <= pool_.client_max() && of_pool_.grow_to(bytes);
    const std::size_t part = fits_pool ? 0 : std::min(bytes, of_reserve_);
    const MutexLock lock(budget_.mutex_);
    budget_.reserve_used_ -= std::exchange(of_reserve_, part) - part;
    if (budget_.reserve_used_ == 0) budget_.holder_ = nullptr;
  }
  of_pool_.shrink_to(bytes - of_reserve_);
  count(bytes);
}

void MemoryShare::count(std::size_t bytes) noexcept {
  budget_.used_[static_cast<std::size_t>(use_)] += bytes - std::exchange(held_, bytes);
}

std::size_t MemoryShare::max() const noexcept {
  return pool_.max() / 2 + (connection_ != nullptr ? budget_.reserve_bytes_ : 0);
}

std::size_t MemoryShare::guaranteed() const noexcept {
  return connection_ != nullptr ? budget_.reserve_bytes_ : pool_.client_max();
}

std::string_view MemoryShare::setting() const noexcept {
  if (!has_own_pool()) return "--memory-budget";
  return use_ == MemoryUse::requests ? "--inflight-bytes" : "--answer-bytes";
}

NoRoom MemoryShare::refusal() const {
  if (can_never_fit()) {
    return {"this needs at least " + std::to_string(refused_bytes_) + " bytes of memory, but may have " +
                std::to_string(limit_of_one_) + " (" + std::string(setting()) + ")",
            limit_of_one_};
  }
  const bool is_for_answers = use_ == MemoryUse::answers;
  return of_pool_.refusal(is_for_answers ? "bytes of answers that were not taken yet" : "bytes of requests under way",
                          setting());
}

}  // namespace armazem
