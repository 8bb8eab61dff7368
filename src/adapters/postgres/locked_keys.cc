#include "adapters/postgres/locked_keys.h"

#include <algorithm>
#include <chrono>

namespace armazem {
namespace {

constexpr std::chrono::seconds locked_for{5};  // After this time, a batch waits for the lock again.
constexpr std::size_t locked_keys_max = 10'000;

}  // namespace

void LockedKeys::note(const Key& key, bool locked) {
  const MutexLock lock(mutex_);
  if (until_.size() == locked_keys_max) until_.clear();
  if (locked) {
    until_.insert_or_assign(key.text(), MonotonicClock::now() + locked_for);
  } else {
    until_.erase(key.text());
  }
  any_ = !until_.empty();
}

std::size_t LockedKeys::bring_forward(std::vector<std::uint32_t>& order, const Batch& batch) {
  if (!any_) return 0;
  const MutexLock lock(mutex_);
  std::erase_if(until_, [now = MonotonicClock::now()](const auto& entry) { return entry.second <= now; });
  const auto is_noted = [this](const Key& key) {
    mutex_.assert_held();
    return until_.contains(key.text());
  };
  const auto is_locked = [&](std::uint32_t item) {
    if (item < batch.mutations.size()) return is_noted(batch.mutations[item].key);
    return std::ranges::any_of(batch.transactions[item - batch.mutations.size()]->keys, is_noted, &DeclaredKey::key);
  };
  return order.size() - std::ranges::stable_partition(order, is_locked).size();
}

}  // namespace armazem
