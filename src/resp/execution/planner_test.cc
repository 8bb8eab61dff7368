#include "resp/execution/planner.h"

#include "resp/limits.h"
#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

using PlannerTest = RespTest;

TEST_F(PlannerTest, EachStepDeclaresItsKeysAndWhatItNeedsOfThem) {
  const auto run = client_.plan_all({"MGET a b", "EXISTS c", "SET d 1", "SET e 1 NX", "SET f 1 GET"});
  std::vector<std::size_t> counts;
  for (const Step& step : run->steps) counts.push_back(step.key_count);
  EXPECT_THAT(counts, testing::ElementsAre(2, 1, 1, 1, 1));
  std::string with_value;
  std::string overwritten;
  for (const DeclaredKey& key : run->keys) {
    if (key.with_value) with_value += key.key.text();
    if (key.is_overwritten) overwritten += key.key.text();
  }
  EXPECT_EQ(with_value, "abf");
  EXPECT_EQ(overwritten, "d");
}

TEST_F(PlannerTest, ARunWritesOnlyIfOneOfItsCommandsCan) {
  EXPECT_FALSE(client_.plan_all({"GET a", "SINTERCARD 1 b", "SET too-few", "PING"})->writes());
  EXPECT_TRUE(client_.plan_all({"GET a", "DEL a"})->writes());
}

TEST_F(PlannerTest, SelectChangesTheKeysOfLaterCommandsOnly) {
  const auto run = client_.plan_all({"GET k", "SELECT 2", "GET k"});
  ASSERT_EQ(run->keys.size(), 2U);
  EXPECT_EQ(run->keys[0].key, client_.session.key_of("k", 0));
  EXPECT_EQ(run->keys[1].key, client_.session.key_of("k", 2));
  EXPECT_NE(run->keys[0].key, run->keys[1].key);
}

TEST_F(PlannerTest, AnErrorTakesThePlaceOfItsCommand) {
  EXPECT_EQ(client_.finish(client_.plan_all({"INCR n", "GET", "FLY high", "INCR n"})),
            ":1\r\n-ERR wrong number of arguments for 'get' command\r\n"
            "-ERR unknown command 'FLY', with args beginning with: 'high' \r\n:2\r\n");
}

TEST_F(PlannerTest, ACommandWithVeryManyKeysIsALargeRunOfItsOwn) {
  std::string line = "DEL";
  for (std::size_t i = 0; i < bulk_arguments_min; ++i) line += " k";
  EXPECT_FALSE(client_.plan(line, *client_.plan_all({"PING"})));
  const auto run = client_.plan_all({line});
  EXPECT_TRUE(run->is_large);
  EXPECT_EQ(client_.finish(run), ":0\r\n");
}

TEST_F(PlannerTest, CommandsThatNeedTheStoreFirstWaitForTheRun) {
  resp::Run run;
  for (const char* const line : {"DBSIZE", "WATCH k", "SCRIPT LOAD 'return 1'", "EVAL 'return 1' 0"}) {
    EXPECT_FALSE(client_.plan(line, run)) << line;
  }
  EXPECT_TRUE(run.steps.empty());
}

TEST_F(PlannerTest, TheApiKeyChangesOnlyAtTheBeginningOfARun) {
  for (const char* const line : {"AUTH secret", "HELLO 2", "RESET"}) {
    resp::Run run;
    EXPECT_TRUE(client_.plan(line, run)) << line;
    EXPECT_FALSE(client_.plan(line, run)) << line;
    EXPECT_TRUE(client_.plan("QUIT", run));
  }
}

TEST_F(PlannerTest, ItCountsTheAnswersThatItMakes) {
  const auto run = client_.plan_all({"GET a", "COMMAND LIST"});
  EXPECT_EQ(client_.planner.uncounted_bytes(), run->steps.back().answer.size());
  client_.planner.begin_run();
  EXPECT_EQ(client_.planner.uncounted_bytes(), 0U);
}

TEST_F(PlannerTest, SubcommandsGetTheirErrorsAndTheirHelpFromTheirRows) {
  EXPECT_EQ(client_.ask("client SetName"), "-ERR wrong number of arguments for 'client|setname' command\r\n");
  EXPECT_EQ(client_.ask("script LOAD"), "-ERR wrong number of arguments for 'script|load' command\r\n");
  EXPECT_EQ(client_.ask("config Fly"), "-ERR unknown subcommand 'Fly'. Try CONFIG HELP.\r\n");
  EXPECT_EQ(
      client_.ask("config help"),
      "*3\r\n+Subcommands are:\r\n+GET <pattern> [<pattern> ...]\r\n+SET <setting> <value> [<setting> <value> ...]\r\n");
}

}  // namespace
}  // namespace armazem::resp
