// Connections take, keep and wait for memory in seeded random orders. Each needs no more than the overdraft, so all must
// finish without a refusal. The model keeps its own order of requests, and checks each grant against it.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <format>
#include <random>
#include <tuple>
#include <utility>

#include "admission/memory_pool.h"

namespace armazem::admission {
namespace {

class MemoryModel final : private MemoryPool::Machine {
 public:
  explicit MemoryModel(unsigned seed) : random_(seed), has_store_(seed % 3 == 0) {
    const std::size_t clients = 1 + below(6);
    for (std::size_t count = 2 + below(30); count > 0; --count) peers_.emplace_back(1 + below(clients), below(60));
  }

  void run() {
    for (int step = 0; !testing::Test::HasFailure() && !std::ranges::all_of(peers_, &Peer::has_ended); ++step) {
      ASSERT_LT(step, 1'000'000) << "they wait for each other";
      has_backlog_ = has_store_ && below(4) == 0;
      if (Peer& peer = peers_[below(peers_.size())]; !peer.has_ended) act(peer);
      serve();
      check_sums();
    }
    EXPECT_EQ(pool_.pooled_bytes() + pool_.overdrawn_bytes() + pool_.waiters(), 0U);
  }

  [[nodiscard]] std::size_t waits() const { return waits_; }

 private:
  static constexpr MemoryPool::Sizes sizes{.pool_bytes = 3'200, .quota_bytes = 800, .overdraft_bytes = 3'200};

  struct Peer {
    Peer(std::uintptr_t owner, std::size_t actions) : client(owner), actions_left(actions) {}

    std::uintptr_t client;
    std::size_t actions_left;
    Account account;
    std::array<Charge, 3> charges{Charge{.use = MemoryUse::requests, .account = &account, .client = client},
                                  Charge{.use = MemoryUse::answers, .account = &account, .client = client},
                                  Charge{.use = MemoryUse::commands, .account = &account, .client = client}};
    Charge subscriptions{.use = MemoryUse::subscriptions, .client = client};
    std::size_t arrival = 0;  // It is 0 until its request has asked for memory.
    bool has_ended = false;

    [[nodiscard]] bool waits() const { return account.waiting != nullptr; }
  };

  bool holds_in_pool(const MemoryPool& /*pool*/, const Charge& charge, const Demand& /*demand*/,
                     bool /*is_for_waiter*/) override {
    return !has_backlog_ || !charge.is_transient();
  }
  Outcome holds_overdraft(const MemoryPool& /*pool*/, const Charge& /*charge*/, const Demand& /*demand*/) override {
    return {.verdict = has_backlog_ ? Outcome::Verdict::must_wait : Outcome::Verdict::granted};
  }
  [[nodiscard]] bool store_has_backlog() const override { return has_backlog_; }

  std::size_t below(std::size_t end) { return random_() % end; }

  void act(Peer& peer) {
    if (peer.waits()) {
      if (below(200) == 0) pool_.leave_line(peer.account);
      return;
    }
    if (peer.actions_left-- == 0) {
      end_request(peer);
      pool_.shrink(peer.subscriptions, {});
      peer.has_ended = true;
      return;
    }
    Charge& charge = peer.charges.at(below(peer.charges.size()));
    const std::size_t bytes = below(sizes.overdraft_bytes / peer.charges.size()) >> below(4);
    switch (below(10)) {
      case 0: std::ignore = pool_.grow(peer.subscriptions, {.bytes = bytes}); break;
      case 1: pool_.shrink(charge, {.bytes = bytes}); break;
      case 2: end_request(peer); break;
      case 3: ask(peer, charge, {.bytes = bytes, .source = Source::overdraft}); break;
      default: ask(peer, charge, {.bytes = bytes});
    }
  }

  void end_request(Peer& peer) {
    for (Charge& charge : peer.charges) pool_.shrink(charge, {});
    MemoryPool::end_request(peer.account);
    peer.arrival = 0;
  }

  void ask(Peer& peer, Charge& charge, const Demand& demand) {
    if (demand.bytes <= charge.bytes() && demand.source != Source::overdraft) return;
    if (peer.arrival == 0) peer.arrival = ++arrivals_;
    const bool had_overdraft = pool_.overdrawer() == &peer.account;
    const std::size_t before = charge.bytes();
    const Outcome outcome = pool_.grow(charge, demand);
    if (outcome.is_granted()) {
      EXPECT_GE(charge.bytes(), demand.bytes);
      if (!had_overdraft) check_nobody_was_passed(peer);
      return;
    }
    ASSERT_EQ(outcome.verdict, Outcome::Verdict::must_wait);
    EXPECT_EQ(charge.bytes(), before);
    EXPECT_TRUE(!had_overdraft || has_backlog_) << "the overdraft's holder waits only for the store";
    pool_.join_line(charge, demand);
    ++waits_;
  }

  void serve() {
    for (const Account* holder = pool_.overdrawer(); Account* const served = pool_.serve_next();) {
      ASSERT_TRUE(served->outcome.is_granted());
      const auto peer = std::ranges::find(peers_, served, [](Peer& one) { return &one.account; });
      if (std::exchange(holder, pool_.overdrawer()) != served) check_nobody_was_passed(*peer);
    }
    if (has_backlog_) return;
    EXPECT_FALSE(pool_.waits_for_machine()) << "the overdraft was not handed on";
    const Peer* first = nullptr;
    for (const Peer& peer : peers_) {
      if (wants_pool(peer) && (first == nullptr || peer.arrival < first->arrival)) first = &peer;
    }
    if (first == nullptr) return;
    const std::size_t level = is_over_quota(*first) ? sizes.pool_bytes / 2 : sizes.pool_bytes / 4 * 3;
    EXPECT_GT(pool_.pooled_bytes() + lacking(*first), level) << "freed memory was not handed on";
  }

  [[nodiscard]] static bool wants_pool(const Peer& peer) {
    const Demand& demand = peer.account.demand;
    return peer.waits() && demand.source != Source::overdraft && demand.bytes <= sizes.quota_bytes;
  }
  [[nodiscard]] static std::size_t lacking(const Peer& peer) {
    return peer.account.demand.bytes - peer.account.waiting->bytes();
  }
  [[nodiscard]] bool is_over_quota(const Peer& waiter) const {
    std::size_t bytes = lacking(waiter);
    for (const Peer& peer : peers_) {
      for (const Charge& charge : peer.charges) bytes += peer.client == waiter.client ? charge.pooled_bytes : 0;
    }
    return bytes > sizes.quota_bytes;
  }

  void check_nobody_was_passed(const Peer& served) const {
    const auto is_earlier = [&](const Peer& peer) { return peer.waits() && peer.arrival < served.arrival; };
    for (const Peer& peer : peers_) {
      if (!is_earlier(peer)) continue;
      EXPECT_NE(pool_.overdrawer(), &served.account) << "the overdraft goes to the first in line";
      if (!wants_pool(peer)) continue;
      EXPECT_NE(peer.client, served.client) << "a client's connections take turns";
      EXPECT_TRUE(std::ranges::any_of(peers_, [&](const Peer& other) {
        return other.client == peer.client && other.arrival <= peer.arrival && wants_pool(other) &&
               is_over_quota(other);
      })) << "only a client that has used its quota is passed";
    }
  }

  void check_sums() {
    std::size_t pooled = 0;
    std::size_t overdrawn = 0;
    for (const Peer& peer : peers_) {
      pooled += peer.subscriptions.bytes();
      for (const Charge& charge : peer.charges) {
        pooled += charge.pooled_bytes;
        overdrawn += charge.overdrawn_bytes;
        EXPECT_TRUE(charge.overdrawn_bytes == 0 || pool_.overdrawer() == &peer.account);
      }
    }
    EXPECT_EQ(pooled, pool_.pooled_bytes());
    EXPECT_EQ(overdrawn, pool_.overdrawn_bytes());
    EXPECT_LE(overdrawn, sizes.overdraft_bytes);
    Charge message{.use = MemoryUse::messages, .client = 1};
    EXPECT_TRUE(pool_.grow(message, {.bytes = sizes.pool_bytes / 32 * 5}).is_granted());
    EXPECT_LE(pool_.pooled_bytes(), sizes.pool_bytes);
    pool_.shrink(message, {});
  }

  std::mt19937 random_;
  const bool has_store_;
  bool has_backlog_ = false;
  MemoryPool pool_{sizes, *this};
  std::deque<Peer> peers_;
  std::size_t arrivals_ = 0;
  std::size_t waits_ = 0;
};

TEST(MemoryModel, AllFinishAndNobodyIsPassed) {
  std::size_t waits = 0;
  for (unsigned seed = 0; seed < 300 && !HasFailure(); ++seed) {
    SCOPED_TRACE(std::format("seed {}", seed));
    MemoryModel model(seed);
    model.run();
    waits += model.waits();
  }
  EXPECT_GT(waits, 10'000U) << "memory must run short";
}

}  // namespace
}  // namespace armazem::admission
