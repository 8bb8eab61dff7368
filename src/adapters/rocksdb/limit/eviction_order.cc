#include "adapters/rocksdb/limit/eviction_order.h"

#include <algorithm>
#include <limits>

namespace armazem::rocks {
namespace {

// A round evicts this share of the keys. A smaller one is closer to the exact order, but each eviction then reads more keys.
constexpr double evicted_share = 0.2;
constexpr std::size_t sampled_ranks_max = 4'096;
constexpr unsigned rank_time_bits = 48;
constexpr unsigned rank_tie_bits = 8;

}  // namespace

void EvictionOrder::begin(const EvictionPolicy& policy) {
  policy_ = policy;
  cutoff_.reset();
  sample_.clear();
  passed_ = evicted_ = 0;
  vain_rounds_ = 0;
}

// The lowest bits are random, because many keys can have the same time.
std::uint64_t EvictionOrder::rank_of(const Candidate& one, const RecentUses& uses, std::uint64_t now_ms) {
  using Order = EvictionPolicy::Order;
  const std::uint64_t drawn = random_();
  if (policy_.order == Order::random) return drawn;
  std::uint64_t ms = one.expires_at_ms.value_or(0);
  std::uint64_t frequency = 0;
  if (policy_.order != Order::soonest_expiry) {
    const RecentUses::Use use = uses.find(one.key, now_ms).value_or(RecentUses::Use());
    ms = std::max(one.written_ms, use.at_ms);
    if (policy_.order == Order::least_frequently_used) frequency = use.frequency;
  }
  ms = std::min(ms, (std::uint64_t{1} << rank_time_bits) - 1);
  return (frequency << rank_time_bits | ms) << rank_tie_bits | static_cast<std::uint8_t>(drawn);
}

bool EvictionOrder::pass(const Candidate& one, const RecentUses& uses, std::uint64_t now_ms, bool needs_room) {
  if (policy_.needs_expiry && !one.expires_at_ms) return false;
  const std::uint64_t rank = rank_of(one, uses, now_ms);
  if (needs_room && cutoff_ && rank <= *cutoff_) {
    ++evicted_;
    return true;
  }
  if (++passed_ <= sampled_ranks_max) {
    sample_.push_back(rank);
  } else if (const std::uint64_t place = random_() % passed_; place < sample_.size()) {
    sample_[place] = rank;
  }
  return false;
}

// If all keys are used again before the hand returns, the share grows until any key will do.
void EvictionOrder::end_round(double excess) {
  vain_rounds_ = cutoff_ && evicted_ == 0 ? vain_rounds_ + 1 : 0;
  const double share = evicted_share * std::max(vain_rounds_, 1U);
  const auto index = static_cast<std::size_t>(std::max(share, excess) * static_cast<double>(sample_.size()));
  if (sample_.empty()) {
    cutoff_.reset();
  } else if (index >= sample_.size()) {
    cutoff_ = std::numeric_limits<std::uint64_t>::max();
  } else {
    std::ranges::nth_element(sample_, sample_.begin() + static_cast<std::ptrdiff_t>(index));
    cutoff_ = sample_[index];
  }
  sample_.clear();
  passed_ = evicted_ = 0;
}

}  // namespace armazem::rocks
