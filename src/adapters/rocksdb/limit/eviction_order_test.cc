// The order of eviction in a simulated cache, beside an exact LRU.
#include "adapters/rocksdb/limit/eviction_order.h"

#include <gtest/gtest.h>

#include <cmath>
#include <format>
#include <list>
#include <map>
#include <string>
#include <unordered_map>

namespace armazem::rocks {
namespace {

constexpr std::size_t simulated_keys = 50'000;
constexpr std::size_t cached_keys = 5'000;
constexpr std::size_t simulated_reads = 300'000;

// Popular keys are neighbours by name, which is the hardest case for a hand.
std::vector<std::string> skewed_reads() {
  std::vector<double> weights;
  weights.reserve(simulated_keys);
  for (std::size_t rank = 1; rank <= simulated_keys; ++rank)
    weights.push_back(std::pow(static_cast<double>(rank), -0.9));
  std::discrete_distribution<std::size_t> draw(weights.begin(), weights.end());
  std::mt19937_64 random(7);  // NOLINT(cert-msc32-c,cert-msc51-cpp,bugprone-random-generator-seed): It is a test.
  std::vector<std::string> reads;
  reads.reserve(simulated_reads);
  for (std::size_t i = 0; i < simulated_reads; ++i) reads.push_back(std::format("{:06}", draw(random)));
  return reads;
}

double hit_rate_of_exact_lru(const std::vector<std::string>& reads) {
  std::list<std::string> order;
  std::unordered_map<std::string, std::list<std::string>::iterator> places;
  double hits = 0;
  for (const std::string& key : reads) {
    if (const auto found = places.find(key); found != places.end()) {
      ++hits;
      order.erase(found->second);
    }
    places[key] = order.insert(order.end(), key);
    if (order.size() <= cached_keys) continue;
    places.erase(order.front());
    order.pop_front();
  }
  return hits / static_cast<double>(reads.size());
}

class SimulatedCache {
 public:
  SimulatedCache(std::string_view policy_name, std::size_t use_bytes) {
    const EvictionPolicy policy = eviction_policy_named(policy_name).value_or(EvictionPolicy());
    order_.begin(policy);
    uses_.use_bytes(use_bytes, policy.order == EvictionPolicy::Order::least_frequently_used);
  }

  double hit_rate(const std::vector<std::string>& reads) {
    double hits = 0;
    for (const std::string& key : reads) {
      ++now_us_;
      if (!written_ms_.emplace(key, now_ms()).second) {
        ++hits;
        uses_.note(key, now_ms());
      }
      while (written_ms_.size() > cached_keys) move_hand();
    }
    return hits / static_cast<double>(reads.size());
  }

  std::size_t passed = 0;
  std::size_t evicted = 0;

 private:
  [[nodiscard]] std::uint64_t now_ms() const noexcept { return 1'700'000'000'000 + now_us_ / 50; }

  void move_hand() {
    const auto at = written_ms_.upper_bound(hand_);
    hand_ = at != written_ms_.end() ? at->first : "";
    if (hand_.empty()) return order_.end_round(0);
    ++passed;
    if (!order_.pass({hand_, at->second}, uses_, now_ms(), true)) return;
    ++evicted;
    written_ms_.erase(at);
  }

  EvictionOrder order_;
  RecentUses uses_;
  std::map<std::string, std::uint64_t> written_ms_;
  std::string hand_;
  std::uint64_t now_us_ = 0;
};

TEST(EvictionOrder, ComesCloseToAnExactLruAndLooksAtFewKeys) {
  const std::vector<std::string> reads = skewed_reads();
  const double exact = hit_rate_of_exact_lru(reads);
  SimulatedCache lru("allkeys-lru", 16 * cached_keys);
  EXPECT_NEAR(lru.hit_rate(reads), exact, 0.01);
  EXPECT_LT(lru.passed, 8 * lru.evicted);
  EXPECT_GT(SimulatedCache("allkeys-lfu", 16 * cached_keys).hit_rate(reads), exact + 0.02);
  EXPECT_LT(SimulatedCache("allkeys-random", 0).hit_rate(reads), exact - 0.02);
  EXPECT_NEAR(SimulatedCache("allkeys-lru", 4 * cached_keys).hit_rate(reads), exact, 0.02) << "with too few cells";
}

TEST(EvictionOrder, FindsAKeyEvenIfAllAreUsedBeforeEachRound) {
  EvictionOrder order;
  order.begin(eviction_policy_named("allkeys-lru").value_or(EvictionPolicy()));
  const RecentUses uses;
  bool has_evicted = false;
  for (std::uint64_t round = 1; round <= 7 && !has_evicted; ++round) {
    for (int key = 0; key < 100; ++key) has_evicted = order.pass({"k", round}, uses, round, true) || has_evicted;
    order.end_round(0);
  }
  EXPECT_TRUE(has_evicted);
}

TEST(RecentUses, TheFrequencyFallsWithEachIdleMinute) {
  RecentUses uses;
  uses.use_bytes(4096, true);
  constexpr std::uint64_t now_ms = 1'700'000'000'000;
  for (int i = 0; i < 10'000; ++i) uses.note("k", now_ms);
  const RecentUses::Use fresh = uses.find("k", now_ms).value_or(RecentUses::Use());
  const RecentUses::Use later = uses.find("k", now_ms + 180'000).value_or(RecentUses::Use());
  EXPECT_NEAR(fresh.frequency, 45, 20);
  EXPECT_EQ(later.frequency, fresh.frequency - 3);
  EXPECT_EQ(later.at_ms, now_ms);
}

}  // namespace
}  // namespace armazem::rocks
