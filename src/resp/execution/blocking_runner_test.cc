// Blocking commands and their hand-over while the store fails.
#include "resp/execution/blocking_runner.h"

#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

class BlockingRunnerTest : public RespTest, private BlockingRunner::Owner {
 protected:
  using Interruption = BlockingRunner::Interruption;

  void SetUp() override {
    services_.waiters = &waiters_;
    services_.hand_over = &hand_over_;
  }
  void TearDown() override {
    interruption_ = Interruption::client_is_gone;
    blocking_.nudge();
    executor_.run_until([this] { return commands_.running() == 0; });
    commands_.spawn(blocking_.close());
    executor_.run_until([this] { return commands_.running() == 0; });
  }

  void begin(const std::string& line) {
    run_ = client_.plan_all({line});
    finished_.reset();
    commands_.spawn(run_command());
  }
  BlockingRunner::Finished end() {
    executor_.run_until([this] { return finished_.has_value(); });
    return finished_.value_or(BlockingRunner::Finished());
  }
  // Returns when the command has joined its line, and has found nothing after that.
  void begin_waiting(const std::string& line) {
    const std::size_t calls = store_.calls();
    begin(line);
    executor_.run_until([&] { return waiters_.size() == 1 && store_.calls() == calls + 2; });
    other_.ask("exists queue");
  }
  // The waiting command does not run during this call.
  void push_unseen(const std::string& element) {
    services_.is_alone = false;  // Otherwise the push would wait for the waiter.
    test::TestExecutor elsewhere;
    TestClient(services_, elsewhere).ask("rpush queue " + element);
  }
  Result<void> flush() { return executor_.run(hand_over_.flush(Deadline::after(time_.now(), store_timeout))); }
  // A new process starts on the same store.
  void crash() {
    HandOver successor(transactor_, time_, {});
    EXPECT_TRUE(executor_.run(successor.recover()));
  }
  std::string queue() { return other_.ask("lrange queue 0 -1"); }

  static std::string popped(std::string_view element) { return "*2\r\n" + bulk_of("queue") + bulk_of(element); }

  WaiterLines waiters_{memory_.feed()};
  HandOver hand_over_{transactor_, time_, {}};
  Interruption interruption_ = Interruption::none;
  BlockingRunner blocking_{client_.session, client_.runner, executor_, *this};

 private:
  [[nodiscard]] Interruption interruption() const noexcept override { return interruption_; }
  [[nodiscard]] bool is_client_gone_now() const noexcept override {
    return interruption_ == Interruption::client_is_gone;
  }
  void on_empty_try(const BlockingRunner::Finished& /*empty*/) override {}
  Task<void> await_turn() override { co_return; }

  Task<void> run_command() { finished_ = co_await blocking_.finish(run_); }

  std::shared_ptr<resp::Run> run_;
  std::optional<BlockingRunner::Finished> finished_;
  TaskScope commands_{executor_};
};

TEST_F(BlockingRunnerTest, AWaitGoesOnWhileTheStoreIsDown) {
  begin_waiting("blpop queue 0");
  push_unseen("job");
  store_.fail_next(2, {ErrorCode::unavailable, "down"});
  EXPECT_EQ(end().answer, popped("job"));
}

TEST_F(BlockingRunnerTest, AFirstTryWaitsForTheStoreToo) {
  other_.ask("rpush queue job");
  store_.fail_next(1, {ErrorCode::unavailable, "down"});
  begin("blpop queue 0");
  EXPECT_EQ(end().answer, popped("job"));
}

TEST_F(BlockingRunnerTest, APopWithAnUnknownOutcomeIsUndone) {
  other_.ask("rpush queue first second");
  const std::string before = queue();
  store_.lose_answers(1);
  begin("blpop queue 0");
  EXPECT_THAT(end().answer.value_or(""), testing::StartsWith("-ERR the command may or may not"));
  EXPECT_NE(queue(), before);
  store_.lose_answers(1);
  EXPECT_FALSE(flush());
  EXPECT_TRUE(flush());
  EXPECT_EQ(queue(), before);
  crash();
  EXPECT_EQ(queue(), before);
}

TEST_F(BlockingRunnerTest, AMoveWithAnUnknownOutcomeIsNotRepeated) {
  begin_waiting("blmove queue active left left 0");
  push_unseen("first second");
  store_.lose_answers(1);
  EXPECT_EQ(end().answer.value_or(""), "") << "the connection closes without an answer";
  EXPECT_EQ(other_.ask("llen active"), ":1\r\n");
}

TEST_F(BlockingRunnerTest, AClientThatIsGoneGetsNoElement) {
  other_.ask("rpush queue job");
  interruption_ = Interruption::client_is_gone;
  begin("blpop queue 0");
  EXPECT_EQ(end().answer, std::nullopt);
  store_.fail_next(1, {ErrorCode::unavailable, "down"});
  EXPECT_FALSE(flush());
  EXPECT_TRUE(flush());
  EXPECT_EQ(queue(), "*1\r\n" + bulk_of("job"));
}

TEST_F(BlockingRunnerTest, TheNextPopErasesAConfirmedEntry) {
  other_.ask("rpush queue confirmed unconfirmed");
  begin("blpop queue 0");
  hand_over_.confirm(end().entry.value_or(0));
  begin("blpop queue 0");
  EXPECT_EQ(end().answer, popped("unconfirmed"));
  crash();
  EXPECT_EQ(queue(), "*1\r\n" + bulk_of("unconfirmed"));
}

TEST_F(BlockingRunnerTest, TheNextPopAlsoErasesALargeEntry) {
  const std::string large(20'000, 'x');
  other_.ask("rpush queue " + large + " unconfirmed");
  begin("blpop queue 0");
  hand_over_.confirm(end().entry.value_or(0), large.size());
  begin("blpop queue 0");
  EXPECT_EQ(end().answer, popped("unconfirmed"));
  crash();
  EXPECT_EQ(other_.ask("llen queue"), ":1\r\n");
}

TEST_F(BlockingRunnerTest, AConfirmationSurvivesAPopThatFindsNothing) {
  other_.ask("rpush queue confirmed removed");
  begin("blpop queue 0");
  hand_over_.confirm(end().entry.value_or(0));
  other_.ask("del queue");
  begin("blpop queue 0.001");
  EXPECT_EQ(end().answer, "*-1\r\n");
  EXPECT_TRUE(flush());
  crash();
  EXPECT_EQ(queue(), "*0\r\n");
}

TEST_F(BlockingRunnerTest, EntriesThatExceedOneTransactionAreSettledInSeveral) {
  constexpr std::size_t jobs = 12;
  const std::string filler(transaction_bytes_max / 4, 'j');
  for (std::size_t i = 0; i < jobs; ++i) other_.ask("rpush queue " + std::to_string(i) + filler);
  for (std::size_t i = 0; i < jobs; ++i) {
    begin("blpop queue 0");
    const HandOver::EntryId entry = end().entry.value_or(0);
    i < jobs / 2 ? hand_over_.confirm(entry, filler.size()) : hand_over_.give_back(entry);
  }
  EXPECT_TRUE(flush());
  crash();
  for (std::size_t i = jobs / 2; i < jobs; ++i) {
    EXPECT_TRUE(other_.ask("lpop queue") == bulk_of(std::to_string(i) + filler)) << i;
  }
  EXPECT_EQ(queue(), "*0\r\n");
}

TEST_F(BlockingRunnerTest, AMemberThatWasAddedAgainKeepsItsNewScore) {
  other_.ask("zadd queue 1 member");
  begin("bzpopmin queue 0");
  hand_over_.give_back(end().entry.value_or(0));
  other_.ask("zadd queue 5 member");
  EXPECT_TRUE(flush());
  EXPECT_EQ(other_.ask("zscore queue member"), bulk_of("5"));
}

}  // namespace
}  // namespace armazem::resp
