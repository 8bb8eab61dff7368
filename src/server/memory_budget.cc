#include "server/memory_budget.h"

#include <algorithm>
#include <string>
#include <utility>

#include "core/assert.h"
#include "server/limit_refusals.h"

namespace armazem {
namespace {

constexpr std::size_t front_of_line = 16;
// A refused client tries again within this time.
constexpr std::chrono::seconds shortage_remembered{5};

std::unique_ptr<Budget> own_pool(std::optional<std::size_t> bytes, std::size_t request_bytes_min) {
  // NOLINTNEXTLINE(modernize-make-unique): A budget cannot be moved.
  return bytes ? std::unique_ptr<Budget>(new Budget(Budget::of_requests(*bytes, request_bytes_min))) : nullptr;
}

// Messages have the largest room, because it must hold one of the default --value-max.
std::array<Budget, 5> rooms_within(std::size_t bytes) noexcept {
  const auto eighths = [bytes](std::size_t count) { return Budget(bytes / 8 * count, 0); };
  return {eighths(2), eighths(1), eighths(1), eighths(1), eighths(3)};
}

// A request has twice --value-max, and a pop can count a little more than ten times its job.
constexpr std::size_t reserve_for(std::size_t request_bytes) noexcept { return request_bytes / 4 * 21; }

constexpr bool cannot_wait(MemoryUse use) noexcept { return use == MemoryUse::standing || use == MemoryUse::messages; }

constexpr MemoryUse counted_as(MemoryUse use) noexcept {
  if (use == MemoryUse::standing) return MemoryUse::requests;
  return use == MemoryUse::messages ? MemoryUse::answers : use;
}

}  // namespace

MemoryBudget::MemoryBudget(const MemoryOptions& options)
    : half_bytes_(std::max(options.bytes / 2, 3 * options.request_bytes_min)),
      rooms_(rooms_within(half_bytes_ / 4)),
      pool_(half_bytes_ - half_bytes_ / 4, std::max(half_bytes_ / 4, options.request_bytes_min), half_bytes_ / 2),
      request_pool_(own_pool(options.inflight_bytes, options.request_bytes_min)),
      answer_pool_(own_pool(options.answer_bytes, options.request_bytes_min)),
      reserve_bytes_(std::max(options.bytes / 2, reserve_for(options.request_bytes_min))),
      wait_max_(options.wait_max),
      release_freed_memory_(options.release_freed_memory) {
  publish_refusal_counters();
}

std::size_t MemoryBudget::max() const noexcept {
  return half_bytes_ + reserve_bytes_ + (request_pool_ ? request_pool_->max() : 0) +
         (answer_pool_ ? answer_pool_->max() : 0);
}

Budget& MemoryBudget::pool_of(MemoryUse use) noexcept {
  if (counted_as(use) == MemoryUse::requests && request_pool_) return *request_pool_;
  return counted_as(use) == MemoryUse::answers && answer_pool_ ? *answer_pool_ : pool_;
}

void MemoryBudget::note_growth(std::size_t bytes) noexcept {
  if (grown_bytes_.fetch_add(bytes, std::memory_order_relaxed) + bytes < half_bytes_ / 16) return;
  grown_bytes_.store(0, std::memory_order_relaxed);
  release_freed_memory_();
}

// ---- the line

bool MemoryBudget::join_line(const MemoryWait* connection, MonotonicTime now) {
  const MutexLock lock(mutex_);
  if (holder_ == connection) return false;
  line_.push_back({connection, now});
  ++waiting_;
  check_rule();
  return true;
}

// One that has got the reserve is no longer in it.
void MemoryBudget::leave_line(const MemoryWait* connection) noexcept {
  const MutexLock lock(mutex_);
  const auto place = std::ranges::find(line_, connection, &Waiting::connection);
  if (place != line_.end()) line_.erase(place);
  --waiting_;
  check_rule();
}

bool MemoryBudget::is_near_front(const MemoryWait* connection) noexcept {
  const MutexLock lock(mutex_);
  const auto end = line_.begin() + static_cast<std::ptrdiff_t>(std::min(line_.size(), front_of_line));
  return std::ranges::find(line_.begin(), end, connection, &Waiting::connection) != end;
}

std::optional<MonotonicTime> MemoryBudget::line_since() noexcept {
  const MutexLock lock(mutex_);
  return line_.empty() ? std::nullopt : std::optional(line_.front().since);
}

void MemoryBudget::check_rule() const noexcept {
  ARMAZEM_ASSERT(std::ranges::find(line_, holder_.load(), &Waiting::connection) == line_.end());
  ARMAZEM_ASSERT((holder_ == nullptr) == (reserve_used_ == 0) && reserve_used_ <= reserve_bytes_);
}

// ---- shares

void MemoryShare::belong_to(std::shared_ptr<Client> client) noexcept {
  release();
  client_ = std::move(client);
  // What cannot wait has a part of the pool to itself, so the same client's uploads do not use that up.
  const bool is_apart = has_own_pool() || cannot_wait(use_);
  of_pool_.belong_to(&client_->memory[static_cast<std::size_t>(is_apart ? counted_as(use_) : MemoryUse::commands)]);
}

bool MemoryShare::grow_to(std::size_t bytes) noexcept {
  if (bytes <= held_) return true;
  if (!take_pool(bytes)) {
    note_failure(bytes);
    if (!take_room(bytes)) return false;
  }
  count(bytes);
  return true;
}

// A large amount prefers the reserve, which leaves the pool to the client's other connections.
bool MemoryShare::claim(std::size_t bytes) noexcept {
  if (bytes <= held_) return true;
  const bool has_memory = (bytes > pool_.client_max() && take_reserve(bytes)) || grow_to(bytes) || take_reserve(bytes);
  if (has_memory) count(bytes);
  return has_memory;
}

bool MemoryShare::claim_reserve(std::size_t bytes) noexcept {
  bytes = std::max({bytes, held_, std::size_t{1}});
  note_failure(bytes);
  if (!take_reserve(bytes)) return false;
  count(bytes);
  return true;
}

void MemoryShare::note_failure(std::size_t bytes) noexcept {
  refused_bytes_ = bytes;
  limit_of_one_ = max();
  budget_.short_until_ = MonotonicClock::now() + shortage_remembered;
}

bool MemoryShare::take_pool(std::size_t bytes) noexcept {
  if (!of_pool_.grow_to(bytes - of_reserve_)) return false;
  of_room_.release();
  return true;
}

// Subscribers that have fallen behind leave half of the room to those that have not.
bool MemoryShare::take_room(std::size_t bytes) noexcept {
  if (!uses_room_ || has_own_pool() || of_reserve_ > 0) return false;
  if (bytes > (cannot_wait(use_) ? max() : small_share_bytes_max)) return false;
  const Budget& room = budget_.rooms_[static_cast<std::size_t>(use_)];
  if (use_ == MemoryUse::messages && held_ > 0 && room.used() + bytes - held_ > room.max() / 2) return false;
  return of_room_.grow_to(bytes - of_pool_.held());
}

bool MemoryShare::take_reserve(std::size_t bytes) noexcept {
  if (connection_ == nullptr) return false;
  const MutexLock lock(budget_.mutex_);
  const bool is_next =
      budget_.holder_ == nullptr && (budget_.line_.empty() || budget_.line_.front().connection == connection_);
  if (!is_next && budget_.holder_ != connection_) return false;
  const std::size_t part = std::min(bytes, budget_.reserve_bytes_ - budget_.reserve_used_ + of_reserve_);
  if (!of_pool_.grow_to(bytes - part)) {
    limit_of_one_ = bytes > max() ? max() : std::max(held_, part);
    return false;
  }
  of_pool_.shrink_to(bytes - part);
  budget_.reserve_used_ += part - std::exchange(of_reserve_, part);
  of_room_.release();
  budget_.holder_ = connection_;
  if (is_next && !budget_.line_.empty()) budget_.line_.pop_front();
  return true;
}

bool MemoryShare::may_wait_for(std::size_t bytes) const noexcept {
  if (has_own_pool() || bytes > limit_of_one_) return false;
  // What is held for ever does not come free, so it is no use to wait for the client's own part.
  return connection_ != nullptr || bytes <= guaranteed();
}

void MemoryShare::shrink_to(std::size_t bytes) noexcept {
  if (bytes >= held_ && !is_beyond_pool()) return;
  bytes = std::min(bytes, held_);
  if (of_reserve_ > 0) {
    const bool fits_pool = bytes <= pool_.client_max() && of_pool_.grow_to(bytes);
    const std::size_t part = fits_pool ? 0 : std::min(bytes, of_reserve_);
    const MutexLock lock(budget_.mutex_);
    budget_.reserve_used_ -= std::exchange(of_reserve_, part) - part;
    if (budget_.reserve_used_ == 0) budget_.holder_ = nullptr;
  }
  of_pool_.shrink_to(bytes - of_reserve_);
  if (of_room_.held() > 0 && !take_pool(bytes)) of_room_.shrink_to(bytes - of_pool_.held());
  count(bytes);
}

void MemoryShare::count(std::size_t bytes) noexcept {
  if (bytes == held_) return;
  if (bytes > held_) budget_.note_growth(bytes - held_);
  budget_.used_[static_cast<std::size_t>(counted_as(use_))] += bytes - std::exchange(held_, bytes);
}

std::size_t MemoryShare::max() const noexcept {
  if (has_own_pool()) return pool_.max() / 2;
  return budget_.half_bytes_ / 2 + (connection_ != nullptr ? budget_.reserve_bytes_ : 0);
}

std::size_t MemoryShare::guaranteed() const noexcept {
  return connection_ != nullptr ? budget_.reserve_bytes_ : pool_.client_max();
}

std::string_view MemoryShare::setting() const noexcept {
  if (!has_own_pool()) return "--memory-budget";
  return counted_as(use_) == MemoryUse::requests ? "--inflight-bytes" : "--answer-bytes";
}

NoRoom MemoryShare::refusal() const {
  if (can_never_fit()) {
    return {"this needs at least " + std::to_string(refused_bytes_) + " bytes of memory, but may have " +
                std::to_string(limit_of_one_) + " (" + std::string(setting()) + ")",
            limit_of_one_};
  }
  const bool is_for_answers = counted_as(use_) == MemoryUse::answers;
  return of_pool_.refusal(is_for_answers ? "bytes of answers that were not taken yet" : "bytes of requests under way",
                          setting());
}

}  // namespace armazem
