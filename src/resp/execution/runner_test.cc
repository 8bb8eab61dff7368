#include "resp/execution/runner.h"

#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

class RunnerTest : public RespTest {
 protected:
  // Stores a value of which a transaction can read one, but not two. Returns the answer to its GET.
  std::string given_large(const std::string& key) {
    const std::string value(transaction_bytes_max * 2 / 3, key.front());
    EXPECT_EQ(other_.ask("SET " + key + " " + value), "+OK\r\n");
    return bulk_of(value);
  }
};

TEST_F(RunnerTest, APipelineIsOneCallOfTheStore) {
  EXPECT_EQ(client_.finish(client_.plan_all({"SET a 1", "INCR a", "GET a"})), "+OK\r\n:2\r\n" + bulk_of("2"));
  EXPECT_EQ(store_.calls(), 1U);
  EXPECT_EQ(client_.finish(client_.plan_all({"PING", "ECHO a"})), "+PONG\r\n" + bulk_of("a"));
  EXPECT_EQ(store_.calls(), 1U);
}

TEST_F(RunnerTest, ALargeRunDoesNotBeginAfterAnInterruption) {
  const auto run = client_.plan_all({"SET a 1"});
  run->is_large = true;
  client_.session.presence.end();
  client_.runner.interrupt();
  std::string out;
  EXPECT_TRUE(client_.advance(run, out).closes);
  EXPECT_EQ(out, "");
  EXPECT_EQ(store_.calls(), 0U);
}

TEST_F(RunnerTest, ALargeAnswerGetsItsMemoryBeforeItIsMade) {
  const std::string answer = given_large("a");
  std::string out;
  EXPECT_EQ(client_.advance(client_.plan_all({"GET a"}), out).rest, nullptr);
  EXPECT_TRUE(out == answer);
  EXPECT_GE(gate_.used(admission::MemoryUse::answers), answer.size());
}

TEST_F(RunnerTest, AWriteWhoseAnswerNeedsMoreMemoryHappensOnce) {
  const std::string answer = given_large("a");
  EXPECT_TRUE(client_.finish(client_.plan_all({"INCR n", "GETDEL a", "INCR n"})) == ":1\r\n" + answer + ":2\r\n");
  EXPECT_EQ(client_.ask("EXISTS a"), ":0\r\n");
}

TEST_F(RunnerTest, ManyCopiesOfOneLargeValueTakeSeveralTurns) {
  const std::size_t answer_bytes = given_large("a").size();
  std::string out;
  const auto rest = client_.advance(client_.plan_all(Lines(20, "GET a")), out).rest;
  EXPECT_LE(out.size(), 7 * answer_bytes);
  EXPECT_EQ(out.size() + client_.finish(rest).size(), 20 * answer_bytes);
}

TEST_F(RunnerTest, AWriteBehindLargeAnswersRunsWithThem) {
  given_large("a");
  Lines lines(8, "GET a");
  lines.emplace_back("INCR n");
  std::string out;
  EXPECT_EQ(client_.advance(client_.plan_all(lines), out).rest, nullptr);
  EXPECT_EQ(other_.ask("GET n"), bulk_of("1"));
}

TEST_F(RunnerTest, ReadsThatDoNotFitTogetherAreDivided) {
  std::string expected;
  Lines lines;
  for (const std::string key : {"a", "b", "c", "d", "e", "f", "g", "h"}) {
    expected += given_large(key);
    lines.push_back("GET " + key);
  }
  const auto run = client_.plan_all(lines);
  std::string out;
  const auto rest = client_.advance(run, out).rest;
  ASSERT_NE(rest, nullptr);
  EXPECT_EQ(run->steps.size() + rest->steps.size(), lines.size());
  EXPECT_TRUE(out + client_.finish(rest) == expected);
}

TEST_F(RunnerTest, WritesThatDoNotFitTogetherAreDividedAndKeepTheirOrder) {
  for (const std::string key : {"a", "b", "c"}) given_large(key);
  const auto run = client_.plan_all({"APPEND a x", "INCR n", "APPEND b x", "INCR n", "APPEND c x", "INCR n"});
  const std::string length = ":" + std::to_string(transaction_bytes_max * 2 / 3 + 1) + "\r\n";
  EXPECT_EQ(client_.finish(run), length + ":1\r\n" + length + ":2\r\n" + length + ":3\r\n");
}

TEST_F(RunnerTest, WithoutMemoryItWaitsForTheClientOrSaysSo) {
  const std::string answer = given_large("a");
  AllMemory all(gate_);
  EXPECT_THAT(client_.ask("GETDEL a"),
              testing::StartsWith("-TRYAGAIN all clients together have too many bytes of answers"));

  std::string out;
  const Runner::Progress progress = client_.advance(client_.plan_all({"GETDEL a"}), out, 1);
  EXPECT_TRUE(progress.awaits_client);
  EXPECT_EQ(out, "");
  all.release();
  EXPECT_TRUE(client_.finish(progress.rest) == answer);
}

TEST_F(RunnerTest, ACommandThatWritesTooManyPagesRunsAgainAloneAsALargeTransaction) {
  const std::string element(transaction_bytes_max / 2, 'x');
  const auto run = client_.plan_all({"RPUSH list " + element + " " + element + " " + element, "INCR n"});
  std::string out;
  const auto rest = client_.advance(run, out).rest;
  EXPECT_EQ(out, ":3\r\n");
  EXPECT_TRUE(run->is_large);
  ASSERT_NE(rest, nullptr);
  EXPECT_FALSE(rest->is_large);
  EXPECT_EQ(client_.finish(rest), ":1\r\n");
  EXPECT_EQ(client_.ask("LLEN list"), ":3\r\n");
  run->clear();
  EXPECT_FALSE(run->is_large);
}

TEST_F(RunnerTest, AScriptThatOpensTooMuchRunsAgainAndWritesOnce) {
  for (const std::string key : {"a", "b"}) given_large(key);
  const auto run = client_.plan_all({R"lua(EVAL "local n = redis.call('INCR', 'n')
      redis.call('STRLEN', 'a') redis.call('STRLEN', 'b') return n" 0)lua"});
  EXPECT_EQ(client_.finish(run), ":1\r\n");
  EXPECT_TRUE(run->is_large);
}

TEST_F(RunnerTest, AScriptThatExceedsItsWholeTimeGetsAnErrorAndWritesNothing) {
  services_.script_time.total = std::chrono::milliseconds(30);
  const auto run = client_.plan_all({R"lua(EVAL "redis.call('INCR', 'n') while true do end" 0)lua", "INCR n"});
  EXPECT_THAT(client_.finish(run), testing::AllOf(testing::StartsWith("-ERR"), testing::HasSubstr("30 ms"),
                                                  testing::EndsWith("\r\n:1\r\n")));
}

TEST_F(RunnerTest, ALargeTransactionLoadsTheDeclaredValuesThatABatchCannot) {
  const std::string answers = given_large("a") + given_large("b");
  EXPECT_TRUE(client_.ask_in_turn({"MULTI", "INCR n", "GET a", "GET b", "EXEC"}) == "*3\r\n:1\r\n" + answers);
}

TEST_F(RunnerTest, WhatCanNeverFitIsRefusedWithoutAnEffectAndCounted) {
  given_large("a");
  std::string push = "RPUSH list";
  for (int i = 0; i < 100; ++i) push += " a";
  client_.ask(push);
  const double refusals = metric_value("armazem_limit_refusals_total", "memory-budget");
  EXPECT_THAT(client_.ask_in_turn({"MULTI", "INCR n", "SORT list BY no GET * STORE copy", "EXEC"}),
              testing::HasSubstr("limit of 50331648 bytes of memory (--memory-budget): it needs at least"));
  EXPECT_EQ(metric_value("armazem_limit_refusals_total", "memory-budget"), refusals + 1);
  EXPECT_EQ(client_.ask("EXISTS n copy"), ":0\r\n");
  EXPECT_EQ(gate_.used(admission::MemoryUse::commands), 0U);
}

TEST_F(RunnerTest, WhenTheStoreFailsEachUnitGetsOneError) {
  store_.fail_next(1, {ErrorCode::internal, "broken"});
  std::string out;
  EXPECT_TRUE(client_.advance(client_.plan_all({"INCR n", "MULTI", "INCR n", "INCR n", "EXEC"}), out).failed);
  EXPECT_EQ(out, "-ERR broken\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n-ERR broken\r\n");
  EXPECT_EQ(client_.ask("EXISTS n"), ":0\r\n");
}

TEST_F(RunnerTest, AFullDiskJudgesEachUnitOfAPipelineAlone) {
  store_.fail_next(2, {ErrorCode::storage_full, "full"});
  EXPECT_EQ(client_.finish(client_.plan_all({"INCR n", "EXISTS n", "MULTI", "INCR n", "INCR n", "EXEC"})),
            "-TRYAGAIN full\r\n:0\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:2\r\n");
}

TEST_F(RunnerTest, AWriteWhoseOutcomeIsUnknownIsNotRepeated) {
  store_.lose_answers(1);
  EXPECT_THAT(client_.ask("INCR n"), testing::StartsWith("-ERR the command may or may not take effect"));
  EXPECT_EQ(client_.ask("GET n"), bulk_of("1"));
}

}  // namespace
}  // namespace armazem::resp
