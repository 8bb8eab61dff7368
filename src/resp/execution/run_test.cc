// One call of Run::run in the store's write step, without the runner that would go on with the rest.
#include "resp/execution/run.h"

#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

// Inside a test, `Run` names a method of GoogleTest.
using RunStop = Run::Stop;

class RunTest : public RespTest {
 protected:
  static constexpr std::size_t answer_bytes_max = 100;
  const std::string too_long_ = std::string(answer_bytes_max, 'x');

  std::shared_ptr<resp::Run> write(const Lines& lines) {
    std::shared_ptr<resp::Run> run = client_.plan_all(lines);
    run->limits.value_bytes_max = services_.value_bytes_max;
    run->limits.answer_bytes_max = answer_bytes_max;
    run->limits.script_time_max = services_.script_time_max;
    run->limits.scripts_paid_at = paid_at_;
    submit(run);
    return run;
  }
  // The client owes no time before it.
  std::shared_ptr<resp::Run> write_without_limits(const Lines& lines) {
    std::shared_ptr<resp::Run> run = client_.plan_all(lines);
    run->is_large = true;
    run->limits.value_bytes_max = run->limits.answer_bytes_max = services_.value_bytes_max;
    run->limits.scripts_paid_at = paid_at_;
    *paid_at_ = MonotonicTime();
    submit(run);
    return run;
  }
  void submit(const std::shared_ptr<resp::Run>& run) {
    EXPECT_EQ(test::value_of(executor_.run(transactor_.write(run, client_.session.deadline()))), Transactor::Done::yes);
  }

  std::shared_ptr<std::atomic<MonotonicTime>> paid_at_ = std::make_shared<std::atomic<MonotonicTime>>();
};

TEST_F(RunTest, ACommandThatFailsDoesNotUndoTheOthers) {
  const auto run = write({"SET a x", "INCR a", "SET b y"});
  EXPECT_EQ(run->answers, "+OK\r\n-ERR value is not an integer or out of range\r\n+OK\r\n");
  EXPECT_EQ(run->steps_done, 3U);
  EXPECT_EQ(other_.ask("EXISTS a b"), ":2\r\n");
}

TEST_F(RunTest, ACommandWhoseAnswerDoesNotFitIsRolledBackAndEndsTheRun) {
  other_.ask("SET long " + too_long_);
  const auto run = write({"INCR before", "GETDEL long", "INCR after"});
  EXPECT_EQ(run->answers, ":1\r\n");
  EXPECT_EQ(run->steps_done, 1U);
  EXPECT_EQ(run->stop, RunStop::none);
  EXPECT_EQ(other_.ask("EXISTS before long"), ":2\r\n");
  EXPECT_EQ(other_.ask("EXISTS after"), ":0\r\n");
}

TEST_F(RunTest, IfThatIsTheFirstCommandItAsksForMoreAndBeginsAnew) {
  other_.ask("SET long " + too_long_);
  const auto run = write({"GETDEL long"});
  EXPECT_EQ(run->stop, RunStop::needs_room);
  EXPECT_EQ(run->steps_done, 0U);
  run->limits.answer_bytes_max *= 2;
  submit(run);
  EXPECT_EQ(run->stop, RunStop::none);
  EXPECT_EQ(run->answers, bulk_of(too_long_));
}

TEST_F(RunTest, AnExecIsRolledBackAsAWhole) {
  other_.ask("SET long " + too_long_);
  client_.ask_in_turn({"MULTI", "INCR n", "GET long"});
  const auto run = write({"EXEC"});
  EXPECT_EQ(run->stop, RunStop::needs_room);
  EXPECT_FALSE(run->steps.front().has_succeeded);
  EXPECT_EQ(other_.ask("EXISTS n"), ":0\r\n");
}

TEST_F(RunTest, ACommandThatWritesTooManyPagesLeavesNone) {
  const std::string element(transaction_bytes_max / 2, 'x');
  const auto run = write({"RPUSH list " + element + " " + element + " " + element});
  EXPECT_THAT(run->answers, testing::HasSubstr("without the permission 'script'"));
  run->limits.may_be_large = true;
  submit(run);
  EXPECT_EQ(run->stop, RunStop::needs_to_be_large);
  EXPECT_EQ(run->answers, "");
  EXPECT_EQ(other_.ask("EXISTS list"), ":0\r\n");
  EXPECT_EQ(memory_.page_count(), 0U);
}

// Otherwise a script that needs several passes on SQL would wait for the time of its own first one, for ever.
TEST_F(RunTest, AScriptWaitsForItsTurnOnlyBeforeItsFirstPass) {
  const auto run = write({R"lua(EVAL "return redis.call('INCR', 'n')" 0)lua"});
  *paid_at_ = MonotonicClock::now() + std::chrono::hours(1);
  submit(run);
  EXPECT_EQ(run->answers, ":2\r\n");
  run->steps_begun = 0;
  submit(run);
  EXPECT_EQ(run->stop, RunStop::scripts_must_wait);
  EXPECT_EQ(run->steps_done, 0U);
}

// BullMQ sends many short scripts. If they were charged, the write step would be idle for half of the time.
TEST_F(RunTest, OnlyALongScriptIsChargedToItsClient) {
  const auto times_charged = [this](const std::string& line) {
    int count = 0;
    for (int i = 0; i < 10; ++i) {
      EXPECT_THAT(write_without_limits({line})->answers, testing::StartsWith(":"));
      if (paid_at_->load() != MonotonicTime()) ++count;
    }
    return count;
  };
  // The first call compiles the script, and a busy machine can stretch another.
  EXPECT_LT(times_charged(R"lua(EVAL "return redis.call('INCR', KEYS[1])" 1 n)lua"), 5);
  EXPECT_EQ(times_charged(R"lua(EVAL "for i = 1, 3e6 do end return 1" 1 n)lua"), 10);
}

// Nothing can come between them, so together they are one long script.
TEST_F(RunTest, ManyShortScriptsInAnExecAreChargedToTheirClient) {
  Lines lines(302, R"lua(EVAL "for i = 1, 20000 do end" 0)lua");
  write({lines.front()});  // That compiles it.
  lines.front() = "MULTI";
  lines.back() = "EXEC";
  EXPECT_THAT(write_without_limits(lines)->answers, testing::HasSubstr("*300\r\n"));
  EXPECT_NE(paid_at_->load(), MonotonicTime());
}

TEST_F(RunTest, ManyShortScriptsLetOthersGoFirst) {
  const auto pipeline = write_without_limits(Lines(1000, R"lua(EVAL "for i = 1, 20000 do end" 0)lua"));
  EXPECT_GT(pipeline->steps_done, 0U);
  EXPECT_LT(pipeline->steps_done, pipeline->steps.size());
}

TEST_F(RunTest, TheRestOfARunTakesItsOwnKeys) {
  const auto run = client_.plan_all({"MSET a 1 b 2", "SELECT 0", "INCR c"});
  const std::size_t argument_bytes = run->argument_bytes;
  const auto rest = run->split_off(1);
  EXPECT_EQ(run->keys.size(), 2U);
  ASSERT_EQ(rest->keys.size(), 1U);
  EXPECT_EQ(rest->keys.front().key.text(), "c");
  EXPECT_EQ(run->argument_bytes + rest->argument_bytes, argument_bytes);
  EXPECT_EQ(client_.finish(rest), "+OK\r\n:1\r\n");
  EXPECT_EQ(other_.ask("EXISTS a b"), ":0\r\n");
}

}  // namespace
}  // namespace armazem::resp
