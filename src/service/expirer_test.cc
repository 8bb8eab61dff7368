#include "service/expirer.h"

#include "service/service_fixture.h"

namespace armazem::test {
namespace {

class ExpirerTest : public ServiceTest {
 protected:
  void sweep(Expirer& expirer) {
    TaskScope scope(executor_);
    scope.spawn(expirer.run());
    executor_.run_until([&scope] { return scope.running() == 0; });
  }
  void given_expired(int count, std::uint64_t at_ms) {
    for (int i = 0; i < count; ++i) given({expiring(put(std::to_string(i), "v", 1), at_ms)});
  }
};

TEST_F(ExpirerTest, TheLagIsThatOfTheOldestRecordAndEndsWithIt) {
  time_.hold_still();
  given_expired(3, 500);
  time_.pass(std::chrono::seconds(3));
  Expirer expirer(store_, time_, {}, [](const ClockGuard::Finding& /*finding*/) {});
  sweep(expirer);
  EXPECT_EQ(metric_value("armazem_sweep_lag_seconds"), 2.5);
  EXPECT_EQ(metric_value("armazem_expired_total"), 3);
  sweep(expirer);
  EXPECT_EQ(metric_value("armazem_sweep_lag_seconds"), 0);
}

TEST_F(ExpirerTest, StepsGrowWithTheBacklog) {
  time_.hold_still();
  given_expired(10 + 20 + 40 + 40 + 1, 500);
  time_.pass(std::chrono::seconds(3));
  Expirer expirer(store_, time_, {.step = 10, .step_max = 40}, [](const ClockGuard::Finding& /*finding*/) {});
  sweep(expirer);
  EXPECT_EQ(metric_value("armazem_expired_total"), 111);
  EXPECT_EQ(store_.calls(), 5U);
}

}  // namespace
}  // namespace armazem::test
