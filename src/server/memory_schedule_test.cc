// Connections take, keep and wait for memory in seeded random orders. Each needs no more than the reserve, so all must
// finish without a refusal, whatever is held for ever meanwhile.
#include <gtest/gtest.h>

#include <array>
#include <coroutine>
#include <deque>
#include <random>
#include <tuple>
#include <vector>

#include "async/scope.h"
#include "server/memory_wait.h"

namespace armazem {
namespace {

// It ignores the times of timers, so the seed alone decides the order.
class RandomSchedule final : public Executor {
 public:
  explicit RandomSchedule(unsigned seed) : random_(seed) {}

  void post_all(std::span<const std::coroutine_handle<>> resume) override {
    ready_.insert(ready_.end(), resume.begin(), resume.end());
  }
  void post_at(MonotonicTime /*time*/, std::coroutine_handle<> resume) override { ready_.push_back(resume); }
  [[nodiscard]] bool running_here() const noexcept override { return true; }

  void run() {
    constexpr std::size_t steps_max = 200'000;
    TaskScope scope(*this);
    for (std::size_t count = 2 + below(20); count > 0; --count)
      scope.spawn(connection(waits_.emplace_back(budget_, stops_)));
    for (std::size_t step = 0; !ready_.empty(); ++step) {
      stops_ = step > steps_max;
      std::swap(ready_[below(ready_.size())], ready_.back());
      const std::coroutine_handle<> next = ready_.back();
      ready_.pop_back();
      next.resume();
      check_state();
    }
    EXPECT_FALSE(stops_) << "they wait for each other";
    EXPECT_EQ(used(), 0U);
    MemoryShare all(budget_, MemoryUse::commands, &waits_.front());
    all.belong_to(clients_.front());
    EXPECT_TRUE(all.claim(all.max())) << "some memory has not returned";
  }

 private:
  static constexpr std::size_t budget_bytes = 6'400;

  std::size_t below(std::size_t end) { return random_() % end; }
  [[nodiscard]] std::size_t used() const {
    return budget_.used(MemoryUse::requests) + budget_.used(MemoryUse::answers) + budget_.used(MemoryUse::commands);
  }

  void check_state() {
    EXPECT_LE(used(), budget_bytes);
    for (const MemoryWait& wait : waits_) EXPECT_FALSE(wait.has_reserve() && wait.is_waiting());
    MemoryShare message(budget_, MemoryUse::messages);
    EXPECT_TRUE(message.grow_to(budget_bytes / 24));
  }

  Task<void> connection(MemoryWait& wait) {
    std::deque<MemoryShare> shares;
    MemoryShare standing(budget_, MemoryUse::standing);
    const std::shared_ptr<Client>& client = clients_[below(clients_.size())];
    standing.belong_to(client);
    for (const MemoryUse use : working_uses) shares.emplace_back(budget_, use, &wait).belong_to(client);
    for (std::size_t actions = below(40); actions > 0; --actions) {
      MemoryShare& share = shares[below(shares.size())];
      const std::size_t bytes = below(share.guaranteed() / shares.size()) >> below(4);
      const std::size_t action = below(8);
      share.use_room(below(2) == 0);
      if (action == 0) {
        std::ignore = standing.grow_to(bytes);
      } else if (action < 3) {
        share.shrink_to(action == 1 ? 0 : bytes);
      } else {
        Task<bool> claiming = action == 3 ? wait.claim_reserve(share, bytes) : wait.claim(share, bytes);
        const bool has_memory = co_await std::move(claiming);
        EXPECT_TRUE(has_memory && share.held() >= bytes);
      }
      co_await yield_now();
    }
  }

  static constexpr std::array working_uses{MemoryUse::requests, MemoryUse::answers, MemoryUse::commands};
  std::mt19937 random_;
  bool stops_ = false;
  MemoryBudget budget_{{.bytes = budget_bytes, .wait_max = std::chrono::hours(1)}};
  std::array<std::shared_ptr<Client>, 2> clients_{std::make_shared<Client>(), std::make_shared<Client>()};
  std::deque<MemoryWait> waits_;
  std::vector<std::coroutine_handle<>> ready_;
};

TEST(MemorySchedule, AllConnectionsFinish) {
  for (unsigned seed = 0; seed < 1'000 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RandomSchedule(seed).run();
  }
}

}  // namespace
}  // namespace armazem
