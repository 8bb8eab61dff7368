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
// Waiting connections poll, and a measurement takes a few system calls. So it holds for this time, or this much growth.
constexpr std::chrono::milliseconds measurement_life{10};
constexpr std::size_t unmeasured_bytes_max = std::size_t{1} << 20;
// The smallest container has this much free once its store has caught up.
constexpr std::size_t five_largest_values = std::size_t{40} << 20;
// A connection takes 10 KiB, or 30 KiB with TLS. The fixed memory of the smallest container covers a thousand of them.
constexpr std::size_t connection_bytes = std::size_t{16} << 10;
constexpr std::size_t kernel_bytes_of_connection = std::size_t{2} << 10;  // The measurement does not see these.
constexpr std::size_t allowance_bytes_min = std::size_t{4} << 10;  // The first buffer of a connection has this size.
// A new connection leaves this much for the requests of the others.
constexpr std::size_t free_beside_connections_bytes = std::size_t{20} << 20;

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

MemoryBudget::MemoryBudget(const MemoryOptions& options, std::function<std::size_t()> store_backlog,
                           std::function<std::size_t()> count_connections)
    : half_bytes_(std::max(options.bytes / 2, 3 * options.request_bytes_min)),
      sure_half_bytes_(options.sure_bytes ? *options.sure_bytes / 2 : half_bytes_),
      rooms_(rooms_within(sure_half_bytes_ / 4)),
      pool_(half_bytes_ - half_bytes_ / 4, std::max(half_bytes_ / 4, options.request_bytes_min), half_bytes_ / 2),
      reserve_bytes_(std::max(options.bytes / 2, reserve_for(options.request_bytes_min))),
      sure_reserve_bytes_(options.sure_bytes ? std::max(sure_half_bytes_, options.request_bytes_min) : reserve_bytes_),
      wait_max_(options.wait_max),
      release_freed_memory_(options.release_freed_memory),
      measure_free_bytes_(options.sure_bytes ? options.measure_free_bytes : nullptr),
      store_backlog_(std::move(store_backlog)),
      count_connections_(std::move(count_connections)) {
  publish_refusal_counters();
}

std::size_t MemoryBudget::max() const noexcept { return half_bytes_ + reserve_bytes_; }

std::size_t MemoryBudget::sure_max() const noexcept {
  return max() - (half_bytes_ - sure_half_bytes_) - (reserve_bytes_ - sure_reserve_bytes_);
}

std::size_t MemoryBudget::passing() const noexcept {
  const std::size_t all = used(MemoryUse::requests) + used(MemoryUse::answers) + used(MemoryUse::commands);
  return all - std::min<std::size_t>(all, standing_);
}

void MemoryBudget::note_growth(std::size_t bytes) noexcept {
  if (measure_free_bytes_) unmeasured_bytes_ += bytes;
  if (grown_bytes_.fetch_add(bytes, std::memory_order_relaxed) + bytes < sure_half_bytes_ / 16) return;
  grown_bytes_.store(0, std::memory_order_relaxed);
  release_freed_memory_();
}

// ---- a small container

bool MemoryBudget::has_free(std::size_t bytes) noexcept {
  if (!measure_free_bytes_ || bytes == 0) return true;
  const MonotonicTime now = MonotonicClock::now();
  if (unmeasured_bytes_ > unmeasured_bytes_max || now >= next_measurement_.load()) {
    unmeasured_bytes_ = 0;
    next_measurement_ = now + measurement_life;
    backlog_ = store_backlog_();
    free_bytes_ = measure_free_bytes_();
  }
  return bytes + count_connections_() * kernel_bytes_of_connection <= free_bytes_;
}

bool MemoryBudget::has_many_connections() const noexcept {
  return measure_free_bytes_ && count_connections_() * connection_bytes > sure_half_bytes_;
}

bool MemoryBudget::holds_another_connection() noexcept {
  if (!has_many_connections()) return true;
  return count_connections_() * allowance_bytes_min <= sure_half_bytes_ && has_free(free_beside_connections_bytes);
}

std::size_t MemoryBudget::allowance(std::size_t usual_bytes) const noexcept {
  if (!measure_free_bytes_) return usual_bytes;
  const std::size_t part = sure_half_bytes_ / std::max<std::size_t>(count_connections_(), 1);
  return std::min(usual_bytes, std::max(part, allowance_bytes_min));
}

// The store's buffers and the reserve's holder may grow meanwhile, so the pool leaves as much free as the sure part has.
// Requests and commands will be copied, but the other uses need no more than they have asked for.
bool MemoryBudget::holds_pool(MemoryUse use, std::size_t more) noexcept {
  const bool is_within_sure_part = pool_.used() <= sure_half_bytes_ / 4 * 3 && reserve_used_ <= sure_reserve_bytes_;
  if (is_within_sure_part && !has_many_connections()) return true;
  // A subscription seldom needs much, so it leaves little beside the unused reserve, and seldom has to wait. While
  // others wait for the reserve, it is unused only because the store has its memory.
  if (use == MemoryUse::standing) {
    const std::size_t unused_reserve = sure_reserve_bytes_ - std::min<std::size_t>(reserve_used_, sure_reserve_bytes_);
    return has_free(sure_half_bytes_ / 4 + (waiting_ > 0 ? 0 : unused_reserve) + more);
  }
  const bool is_copied = use == MemoryUse::requests || use == MemoryUse::commands;
  return has_free(sure_half_bytes_ + sure_reserve_bytes_ + (is_copied ? 2 * pool_.used() : more));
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
  const MemoryUse account = cannot_wait(use_) ? counted_as(use_) : MemoryUse::commands;
  of_pool_.belong_to(&client_->memory[static_cast<std::size_t>(account)]);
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

// A request is copied once it is complete.
bool MemoryShare::claim(std::size_t bytes) noexcept { return claim(bytes, use_ == MemoryUse::requests ? bytes : 0); }

// A large amount prefers the reserve, which leaves the pool to the client's other connections.
bool MemoryShare::claim(std::size_t bytes, std::size_t unallocated_bytes) noexcept {
  if (bytes <= held_) return true;
  const bool has_memory = (bytes > pool_.client_max() && take_reserve(bytes, unallocated_bytes)) || grow_to(bytes) ||
                          take_reserve(bytes, unallocated_bytes);
  if (has_memory) count(bytes);
  return has_memory;
}

// The connection may still have to receive much, so it leaves room for that.
bool MemoryShare::claim_reserve(std::size_t bytes) noexcept {
  bytes = std::max({bytes, held_, std::size_t{1}});
  note_failure(bytes);
  if (!take_reserve(bytes, guaranteed())) return false;
  count(bytes);
  return true;
}

void MemoryShare::note_failure(std::size_t bytes) noexcept {
  refused_bytes_ = bytes;
  limit_of_one_ = max();
  budget_.short_until_ = MonotonicClock::now() + shortage_remembered;
}

// The store copies a large value several times as it writes it, and a compaction holds two copies for each file that it
// merges. No share counts that. So a large request or write needs room for both, or waits until the store has caught up.
bool MemoryShare::leaves_room_for_store(std::size_t bytes) noexcept {
  constexpr std::size_t large_above = std::size_t{2} << 20;
  constexpr std::size_t two_largest_values = std::size_t{16} << 20;
  const std::size_t size = use_ == MemoryUse::requests ? bytes : commit_bytes_;
  if (size <= large_above) return true;
  return budget_.has_free(five_largest_values) &&
         budget_.has_free(five_largest_values + budget_.backlog_ * std::min(size, two_largest_values));
}

bool MemoryShare::grow_in_pool(std::size_t bytes) noexcept {
  const std::size_t before = of_pool_.held();
  if (!of_pool_.grow_to(bytes)) return false;
  if (bytes <= before) return true;
  if (budget_.holds_pool(use_, bytes - before) && leaves_room_for_store(bytes)) return true;
  of_pool_.shrink_to(before);
  return false;
}

bool MemoryShare::take_pool(std::size_t bytes) noexcept {
  if (!grow_in_pool(bytes - of_reserve_)) return false;
  of_room_.release();
  return true;
}

// Subscribers that have fallen behind leave half of the room to those that have not.
bool MemoryShare::take_room(std::size_t bytes) noexcept {
  if (!uses_room_ || of_reserve_ > 0) return false;
  if (bytes > (cannot_wait(use_) ? max() : small_share_bytes_max)) return false;
  const Budget& room = budget_.rooms_[static_cast<std::size_t>(use_)];
  if (use_ == MemoryUse::messages && held_ > 0 && room.used() + bytes - held_ > room.max() / 2) return false;
  return of_room_.grow_to(bytes - of_pool_.held());
}

bool MemoryShare::take_reserve(std::size_t bytes, std::size_t unallocated_bytes) noexcept {
  if (connection_ == nullptr) return false;
  const MutexLock lock(budget_.mutex_);
  const bool is_next =
      budget_.holder_ == nullptr && (budget_.line_.empty() || budget_.line_.front().connection == connection_);
  if (!is_next && budget_.holder_ != connection_) return false;
  if (!leaves_room_for_store(bytes) && budget_.backlog_ > 0) return false;
  const bool is_within_sure_part = budget_.reserve_used_ + bytes - held_ <= budget_.sure_reserve_bytes_;
  const bool is_sure = bytes == held_ || (is_within_sure_part && !budget_.has_many_connections());
  if (!is_sure && !budget_.has_free(std::max(bytes - held_, unallocated_bytes))) {
    refused_bytes_ = bytes;
    // A share that holds nothing has not caused the shortage, so it waits for the store.
    const bool waits = held_ == 0 && bytes <= five_largest_values && budget_.backlog_ > 0;
    limit_of_one_ = waits ? max() : std::min(held_ + budget_.free_bytes_, bytes - 1);
    return false;
  }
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
  if (bytes > limit_of_one_) return false;
  // What is held for ever does not come free, so it is no use to wait for the client's own part.
  return connection_ != nullptr || bytes <= guaranteed();
}

void MemoryShare::shrink_to(std::size_t bytes) noexcept {
  if (bytes >= held_ && !is_beyond_pool()) return;
  bytes = std::min(bytes, held_);
  if (of_reserve_ > 0) {
    const bool fits_pool = bytes <= pool_.client_max() && grow_in_pool(bytes);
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
  if (use_ == MemoryUse::standing) budget_.standing_ += bytes - held_;
  budget_.used_[static_cast<std::size_t>(counted_as(use_))] += bytes - std::exchange(held_, bytes);
}

std::size_t MemoryShare::max() const noexcept {
  return budget_.half_bytes_ / 2 + (connection_ != nullptr ? budget_.reserve_bytes_ : 0);
}

std::size_t MemoryShare::guaranteed() const noexcept {
  return connection_ != nullptr ? budget_.sure_reserve_bytes_ : pool_.client_max();
}

std::string_view MemoryShare::setting() const noexcept {
  return budget_.measure_free_bytes_ ? "--memory-budget, within the container's memory limit" : "--memory-budget";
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
