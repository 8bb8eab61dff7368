// Group commit shares the store's time between clients, and between batches and other work. The test moves the clock.
#include <gmock/gmock.h>

#include "service/group_commit.h"
#include "service/service_fixture.h"
#include "service/transactor.h"
#include "support/scripted_transaction.h"

namespace armazem::test {
namespace {

class FairCommitTest : public ServiceTest {
 protected:
  void SetUp() override { time_.hold_still(); }
  void TearDown() override { finish(); }

  // `then` is called while the transaction runs.
  void submit(char client, std::chrono::milliseconds cost, const std::function<void()>& then = [] {}) {
    const Script transaction = script({"k"}, [=, this](TransactionView& /*view*/) {
      order_.push_back(client);
      time_.pass(cost);
      then();
      return "";
    });
    transaction->client = static_cast<ClientTag>(client);
    scope_.spawn(write(transaction));
  }
  void finish() {
    executor_.run_until([this] { return scope_.running() == 0; });
  }
  Task<void> note_turn() {
    co_await yield_now();
    order_.push_back('-');
  }

  std::string order_;  // The batch thread writes it.
  BackgroundTasks other_work_;

 private:
  Task<void> write(Script transaction) {
    const Result<Transactor::Done> done = co_await transactor_.write(std::move(transaction), Deadline::none());
    EXPECT_EQ(done, Transactor::Done::yes);
  }

  HybridClock clock_{time_};
  GroupCommit commit_{applier_, batch_thread_, time_, {}};
  Transactor transactor_{store_, commit_, clock_, time_};
  TaskScope scope_{executor_};
};

TEST_F(FairCommitTest, ALightClientPassesAllThatAHeavyOneHasQueued) {
  submit('H', std::chrono::milliseconds(3));
  finish();
  {
    const Pause together(batch_thread_);
    for (int i = 0; i < 100; ++i) submit('H', std::chrono::milliseconds(3));
    for (int i = 0; i < 5; ++i) submit('l', std::chrono::milliseconds(0));
  }
  finish();
  EXPECT_EQ(order_, "Hlllll" + std::string(100, 'H'));
}

TEST_F(FairCommitTest, APostponedTransactionKeepsItsPlace) {
  constexpr std::chrono::milliseconds whole_batch{5};
  {
    const Pause together(batch_thread_);
    submit('H', whole_batch);
    submit('H', whole_batch, [this] { order_.push_back('!'); });
  }
  ASSERT_TRUE(eventually([] { return metric_value("armazem_batcher_batches_total") == 1; }));
  {
    const Pause together(batch_thread_);
    for (int i = 0; i < 3; ++i) submit('H', whole_batch);
    executor_.run_until([] { return metric_value("armazem_batcher_pending") == 4; });
  }
  finish();
  EXPECT_EQ(order_, "HH!HHH");
}

TEST_F(FairCommitTest, ABatchEndsWhenItsTimeIsUsedUp) {
  {
    const Pause together(batch_thread_);
    for (int i = 0; i < 3; ++i) submit('H', std::chrono::milliseconds(5));
  }
  finish();
  EXPECT_EQ(metric_value("armazem_batcher_batches_total"), 3);
}

TEST_F(FairCommitTest, OtherWorkOfTheExecutorGoesBetweenTwoBatches) {
  submit('H', std::chrono::milliseconds(5));
  finish();
  {
    const Pause together(batch_thread_);
    submit('H', std::chrono::milliseconds(5), [this] { other_work_.start(batch_thread_, note_turn()); });
    for (int i = 0; i < 2; ++i) submit('H', std::chrono::milliseconds(5));
  }
  finish();
  other_work_.wait();
  EXPECT_EQ(order_, "HH-HH");
}

}  // namespace
}  // namespace armazem::test
