#include "resp/pubsub/subscriber_counts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <string>
#include <vector>

#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

class SubscriberCountsTest : public RespTest {
 protected:
  [[nodiscard]] Deadline deadline() const { return Deadline::after(time_.now(), store_timeout); }
  void share() { io::run_to_end(loops_[0], counts_.share(deadline())); }

  // Each round subscribes to 1,000 new channels, which sort before the earlier ones, and leaves them after one write.
  template <class Fault>
  void come_and_go_during(Fault fault) {
    for (char round = 'k'; round > 'a'; --round) {
      for (int i = 0; i < 1'000; ++i) counts_.add(SubscriptionKind::channel, round + std::to_string(i));
      fault();
      share();
      for (int i = 0; i < 1'000; ++i) counts_.remove(SubscriptionKind::channel, round + std::to_string(i));
    }
  }

  // Every name that is still kept must be written, and a write takes 1,000.
  void expect_that_few_names_were_kept() {
    counts_.add(SubscriptionKind::channel, "stays");
    const std::size_t before = store_.calls();
    share();
    EXPECT_EQ(store_.calls() - before, 2U);
    SubscriberCounts other_process(transactor_, time_, true);
    EXPECT_THAT(test::value_of(executor_.run(other_process.list(SubscriptionKind::channel, deadline()))),
                testing::ElementsAre("stays"));
  }

  SubscriberCounts counts_{transactor_, time_, true};
};

TEST_F(SubscriberCountsTest, EndedSubscriptionsDoNotPileUpWhileTheStoreIsDown) {
  come_and_go_during([this] { store_.fail_next(1, {ErrorCode::unavailable, "down"}); });
  expect_that_few_names_were_kept();
}

TEST_F(SubscriberCountsTest, EndedSubscriptionsDoNotPileUpWhileOutcomesAreUnknown) {
  come_and_go_during([this] { store_.lose_answers(1); });
  expect_that_few_names_were_kept();
}

}  // namespace
}  // namespace armazem::resp
