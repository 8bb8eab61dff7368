#include "admission/memory_pool.h"

#include <algorithm>
#include <optional>

#include "core/assert.h"

namespace armazem::admission {
namespace {

using Verdict = Outcome::Verdict;

// A larger answer that cannot wait gets nothing of the top of the pool.
constexpr std::size_t small_answer_bytes_max = std::size_t{1} << 20;

}  // namespace

std::size_t MemoryPool::bytes_max(const Sizes& sizes, const Charge& charge) noexcept {
  const bool may_overdraw = charge.account != nullptr && charge.is_transient();
  return (sizes.pool_bytes / 2) + (may_overdraw ? sizes.overdraft_bytes : 0);
}

// Each level leaves room for those above it. The last one is for subscribers that have not fallen behind, and holds a message
// of the default --value-max.
std::size_t MemoryPool::headroom(std::size_t pool_bytes, const Charge& charge, const Demand& demand) noexcept {
  const std::size_t part = pool_bytes / 32;
  if (charge.use == MemoryUse::messages) return charge.bytes() == 0 ? 8 * part : 5 * part;
  if (charge.use == MemoryUse::subscriptions) return 3 * part;
  return !demand.can_wait && demand.bytes <= small_answer_bytes_max ? 2 * part : 0;
}

MemoryPool::QuotaKey MemoryPool::quota_key(const Charge& charge) noexcept {
  return {charge.client, charge.is_transient() ? MemoryUse::requests : charge.use};
}

// ---- growing

// A large amount prefers the overdraft, which leaves the pool to the client's other connections.
Outcome MemoryPool::decide(Charge& charge, const Demand& demand, bool is_for_waiter) {
  if (demand.bytes <= charge.bytes() && demand.source != Source::overdraft) return {};
  if (charge.account != nullptr && charge.account->rank == 0) charge.account->rank = ++last_rank_;
  const std::size_t most = bytes_max(sizes_, charge);
  if (demand.bytes > most) return {.verdict = Verdict::refused, .bytes_max = most};

  const bool may_overdraw = demand.source != Source::pool && charge.account != nullptr && charge.is_transient();
  std::optional<Outcome> overdrawn;
  if (may_overdraw && (demand.source == Source::overdraft || demand.bytes > sizes_.quota_bytes)) {
    overdrawn = overdraw(charge, demand);
    if (overdrawn->is_granted() || demand.source == Source::overdraft) return *overdrawn;
  }
  const std::size_t pooled = demand.bytes - charge.overdrawn_bytes;
  const Fit fits = fit(charge, demand, pooled);
  if (fits == Fit::fits && has_turn_in_pool(charge, demand) &&
      machine_.holds_in_pool(*this, charge, demand, is_for_waiter)) {
    book(charge, pooled, charge.overdrawn_bytes);
    return {};
  }
  if (may_overdraw && !overdrawn) overdrawn = overdraw(charge, demand);

  const bool may_wait = charge.account != nullptr && (charge.is_transient() || may_subscription_wait(charge, demand));
  Outcome outcome =
      overdrawn.value_or(Outcome{.verdict = may_wait ? Verdict::must_wait : Verdict::refused, .bytes_max = most});
  outcome.is_over_quota = fits == Fit::over_quota;
  return outcome;
}

MemoryPool::Fit MemoryPool::fit(const Charge& charge, const Demand& demand, std::size_t pooled_bytes) const {
  if (pooled_bytes <= charge.pooled_bytes) return Fit::fits;
  const std::size_t more = pooled_bytes - charge.pooled_bytes;
  const auto quota = quotas_.find(quota_key(charge));
  const std::size_t of_client = quota != quotas_.end() ? quota->second.used_bytes : 0;
  const bool is_over_quota = charge.client != 0 && of_client + more > sizes_.quota_bytes;
  const std::size_t level = is_over_quota ? sizes_.pool_bytes / 2 : common_bytes(sizes_.pool_bytes);
  if (pooled_bytes_ + more <= level + headroom(sizes_.pool_bytes, charge, demand)) return Fit::fits;
  return is_over_quota ? Fit::over_quota : Fit::pool_is_full;
}

MemoryPool::Fit MemoryPool::fit_of_waiter(const Account& waiter) const {
  return fit(*waiter.waiting, waiter.demand, waiter.demand.bytes - waiter.waiting->overdrawn_bytes);
}

bool MemoryPool::has_turn_in_pool(const Charge& charge, const Demand& demand) const {
  const Account* const account = charge.account;
  if (account == nullptr || account == overdrawer_ || !charge.is_transient() || !demand.can_wait) return true;
  return std::all_of(firsts_.begin(), firsts_.lower_bound(account->rank), [&](const auto& earlier) {
    return earlier.second->waiting->client != charge.client && fit_of_waiter(*earlier.second) == Fit::over_quota;
  });
}

// The charge moves to the overdraft as far as that goes, which frees the pool for others.
Outcome MemoryPool::overdraw(Charge& charge, const Demand& demand) {
  const bool is_next = overdrawer_ == nullptr && (line_.empty() || charge.account->rank <= line_.begin()->first);
  if (!is_next && overdrawer_ != charge.account)
    return {.verdict = Verdict::must_wait, .bytes_max = bytes_max(sizes_, charge)};
  Demand whole = demand;
  whole.bytes = std::max({demand.bytes, charge.bytes(), std::size_t{1}});
  if (const Outcome held = machine_.holds_overdraft(*this, charge, whole); !held.is_granted()) return held;
  const std::size_t part = std::min(whole.bytes, sizes_.overdraft_bytes - overdrawn_bytes_ + charge.overdrawn_bytes);
  if (fit(charge, whole, whole.bytes - part) != Fit::fits)
    return {.verdict = Verdict::refused, .bytes_max = std::max(charge.bytes(), part)};
  overdrawer_ = charge.account;
  book(charge, whole.bytes - part, part);
  return {};
}

// Other subscriptions may never end, so it waits only for memory that will come free.
bool MemoryPool::may_subscription_wait(const Charge& charge, const Demand& demand) const {
  if (charge.use != MemoryUse::subscriptions || demand.bytes > sizes_.quota_bytes) return false;
  const std::size_t transient = used(MemoryUse::requests) + used(MemoryUse::answers) + used(MemoryUse::commands);
  const bool others_hold = transient - charge.account->transient_bytes > sizes_.pool_bytes / 128;
  return (others_hold && charge.account != overdrawer_) || machine_.store_has_backlog();
}

void MemoryPool::shrink(Charge& charge, const Demand& rest) {
  const std::size_t bytes = std::min(rest.bytes, charge.bytes());
  const std::size_t overdrawn = std::min(bytes, charge.overdrawn_bytes);
  book(charge, bytes - overdrawn, overdrawn);
  if (overdrawn == 0 || bytes > sizes_.quota_bytes) return;
  Demand moved = rest;
  moved.bytes = bytes;
  if (fit(charge, moved, bytes) == Fit::fits && machine_.holds_in_pool(*this, charge, moved, false))
    book(charge, bytes, 0);
}

// The differences may wrap around, but the sums are right.
void MemoryPool::book(Charge& charge, std::size_t pooled_bytes, std::size_t overdrawn_bytes) {
  const std::size_t more_pooled = pooled_bytes - std::exchange(charge.pooled_bytes, pooled_bytes);
  const std::size_t more_overdrawn = overdrawn_bytes - std::exchange(charge.overdrawn_bytes, overdrawn_bytes);
  pooled_bytes_ += more_pooled;
  overdrawn_bytes_ += more_overdrawn;
  used_[static_cast<std::size_t>(charge.use)] += more_pooled + more_overdrawn;
  if (charge.account != nullptr && charge.is_transient())
    charge.account->transient_bytes += more_pooled + more_overdrawn;
  if (overdrawn_bytes_ == 0) overdrawer_ = nullptr;
  if (more_pooled == 0) return;
  const auto quota = quotas_.try_emplace(quota_key(charge)).first;
  quota->second.used_bytes += more_pooled;
  if (quota->second.used_bytes == 0 && quota->second.line.empty()) quotas_.erase(quota);
}

// ---- the line

void MemoryPool::join_line(Charge& charge, const Demand& demand) {
  Account& account = *charge.account;
  ARMAZEM_ASSERT(account.waiting == nullptr && account.rank != 0);
  account.waiting = &charge;
  account.demand = demand;
  (charge.is_transient() ? line_ : subscribers_).emplace(account.rank, &account);
  if (!charge.is_transient() || demand.source == Source::overdraft || demand.bytes > sizes_.quota_bytes) return;
  Line& of_client = quotas_[quota_key(charge)].line;
  if (!of_client.empty()) firsts_.erase(of_client.begin()->first);
  of_client.emplace(account.rank, &account);
  firsts_.insert(*of_client.begin());
}

void MemoryPool::leave_line(Account& account) {
  const Charge* const charge = std::exchange(account.waiting, nullptr);
  if (charge == nullptr) return;
  (charge->is_transient() ? line_ : subscribers_).erase(account.rank);
  const auto quota = quotas_.find(quota_key(*charge));
  if (quota == quotas_.end()) return;
  Line& of_client = quota->second.line;
  of_client.erase(account.rank);
  firsts_.erase(account.rank);
  if (!of_client.empty()) firsts_.insert(*of_client.begin());
  if (quota->second.used_bytes == 0 && of_client.empty()) quotas_.erase(quota);
}

bool MemoryPool::ends_wait(Account& waiter) {
  waiter.outcome = decide(*waiter.waiting, waiter.demand, true);
  if (waiter.outcome.verdict == Verdict::must_wait) return false;
  leave_line(waiter);
  return true;
}

Account* MemoryPool::serve_next() {
  Account* first = overdrawer_;
  if (first == nullptr && !line_.empty()) first = line_.begin()->second;
  if (first != nullptr && first->waiting != nullptr && ends_wait(*first)) return first;

  const auto next = std::ranges::find_if(
      firsts_, [this](const auto& waiter) { return fit_of_waiter(*waiter.second) != Fit::over_quota; });
  if (Account* const waiter = next != firsts_.end() ? next->second : nullptr; waiter != nullptr && ends_wait(*waiter))
    return waiter;

  Account* const subscriber = subscribers_.empty() ? nullptr : subscribers_.begin()->second;
  return subscriber != nullptr && ends_wait(*subscriber) ? subscriber : nullptr;
}

bool MemoryPool::waits_for_machine() const noexcept {
  return overdrawer_ != nullptr ? overdrawer_->waiting != nullptr : !line_.empty();
}

}  // namespace armazem::admission
