#include "resp/session/multi.h"

#include "resp/limits.h"
#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

using MultiTest = RespTest;

constexpr const char* exec_aborted = "-EXECABORT Transaction discarded because of previous errors.\r\n";
constexpr const char* exec_failed = "*-1\r\n";

TEST_F(MultiTest, NothingReachesTheStoreBeforeExec) {
  EXPECT_EQ(client_.ask_in_turn({"MULTI", "SET a 1", "INCR a"}), "+QUEUED\r\n");
  EXPECT_EQ(store_.calls(), 0U);
  EXPECT_EQ(client_.ask("EXEC"), "*2\r\n+OK\r\n:2\r\n");
  EXPECT_EQ(client_.ask("EXEC"), "-ERR EXEC without MULTI\r\n");
}

TEST_F(MultiTest, ACommandThatIsRefusedAbortsExec) {
  for (const char* const line : {"FLY", "GET", "SCRIPT FLUSH", "AUTH secret", "HELLO 3"}) {
    EXPECT_THAT(client_.ask_in_turn({"MULTI", "INCR a", line}), testing::StartsWith("-ERR")) << line;
    EXPECT_EQ(client_.ask_in_turn({"INCR a", "EXEC"}), exec_aborted) << line;
  }
  EXPECT_EQ(client_.ask_in_turn({"MULTI", "INCR a", "EXEC"}), "*1\r\n:1\r\n");
}

TEST_F(MultiTest, ANestedMultiOrWatchLeavesTheQueueAsItIs) {
  EXPECT_EQ(client_.ask_in_turn({"MULTI", "INCR a", "MULTI"}), "-ERR MULTI calls can not be nested\r\n");
  EXPECT_EQ(client_.ask("WATCH a"), "-ERR WATCH inside MULTI is not allowed\r\n");
  EXPECT_EQ(client_.ask("EXEC"), "*1\r\n:1\r\n");
}

TEST_F(MultiTest, EachWayOutEndsTheQueueAndTheWatches) {
  for (const char* const way_out : {"DISCARD", "RESET", "EXEC with-an-argument"}) {
    client_.ask_in_turn({"WATCH w", "MULTI", "INCR a", way_out});
    other_.ask("INCR w");
    EXPECT_EQ(client_.ask_in_turn({"MULTI", "EXISTS a", "EXEC"}), "*1\r\n:0\r\n") << way_out;
  }
}

TEST_F(MultiTest, ExecRunsOnlyIfNoWatchedKeyHasChanged) {
  EXPECT_EQ(client_.ask_in_turn({"WATCH a", "MULTI", "INCR a", "EXEC"}), "*1\r\n:1\r\n");
  client_.ask("WATCH a");
  other_.ask("SET a 1");
  EXPECT_EQ(client_.ask_in_turn({"WATCH a", "MULTI", "INCR a", "EXEC"}), exec_failed);
  EXPECT_EQ(client_.ask("GET a"), bulk_of("1"));
}

TEST_F(MultiTest, AKeyThatCameAndWentHasChanged) {
  client_.ask("WATCH a");
  other_.ask_in_turn({"SET a 1", "DEL a"});
  EXPECT_EQ(client_.ask_in_turn({"MULTI", "EXEC"}), exec_failed);
}

TEST_F(MultiTest, AWatchThatFailsMakesExecFailUntilUnwatch) {
  store_.fail_next(2, {ErrorCode::data_damaged, "damaged"});
  EXPECT_EQ(client_.ask("WATCH a"), "-ERR damaged\r\n");
  EXPECT_EQ(client_.ask_in_turn({"MULTI", "EXEC"}), exec_failed);
  EXPECT_EQ(client_.ask_in_turn({"WATCH a", "UNWATCH", "MULTI", "EXEC"}), "*0\r\n");
}

TEST_F(MultiTest, WatchesCountAgainstTheBudget) {
  std::string line = "WATCH";
  for (std::size_t i = 0; i < 2'000; ++i) line += " " + std::to_string(i);
  EXPECT_EQ(client_.ask(line), "+OK\r\n");
  const std::size_t used = gate_.used(admission::MemoryUse::requests);
  EXPECT_GT(used, 0U);
  client_.ask(line);
  EXPECT_EQ(gate_.used(admission::MemoryUse::requests), used);
  const AllMemory rest(gate_);
  EXPECT_THAT(client_.ask("WATCH more"), testing::StartsWith("-OOM"));
  EXPECT_EQ(client_.ask_in_turn({"MULTI", "EXEC"}), exec_failed);
  EXPECT_EQ(gate_.used(admission::MemoryUse::requests), 0U);
}

TEST_F(MultiTest, TheSourceOfAScriptCountsOnce) {
  const std::string source = "return 1 --" + std::string(30'000, 'x');
  client_.ask_in_turn({"SCRIPT LOAD '" + source + "'", "MULTI"});
  EXPECT_EQ(client_.ask_in_turn(Lines(10, "EVALSHA " + sha1_text(source) + " 0")), "+QUEUED\r\n");
  EXPECT_EQ(gate_.used(admission::MemoryUse::requests) / source.size(), 1U);
}

TEST_F(MultiTest, TheQueueHasALimitThatBeginsAnewWithEachMulti) {
  const Lines most(queued_server_commands_max, "CLIENT ID");
  for (int round = 0; round < 2; ++round) {
    client_.ask("MULTI");
    EXPECT_EQ(client_.ask_in_turn(most), "+QUEUED\r\n");
    EXPECT_THAT(client_.ask("CLIENT ID"), testing::StartsWith("-ERR a transaction may have"));
    EXPECT_EQ(client_.ask("EXEC"), exec_aborted);
  }
}

TEST_F(MultiTest, TheQueueCountsAgainstTheBudgetUntilItIsRefused) {
  const std::string write = "SET a " + std::string(budget_bytes / 100, 'x');
  client_.ask("MULTI");
  EXPECT_EQ(client_.ask_in_turn(Lines(74, write)), "+QUEUED\r\n");
  EXPECT_THAT(client_.ask(write), testing::StartsWith("-OOM this needs at least"));
  EXPECT_EQ(gate_.used(admission::MemoryUse::requests), 0U);
  EXPECT_THAT(client_.ask("EXEC"),
              testing::AllOf(testing::StartsWith("-EXECABORT"), testing::HasSubstr("--memory-budget")));
}

TEST_F(MultiTest, SelectLastsOnlyIfExecSucceeds) {
  const Lines transaction{"MULTI", "SELECT 3", "INCR a", "EXEC"};
  store_.fail_next(1, {ErrorCode::storage_full, "full"});
  EXPECT_THAT(client_.ask_in_turn(transaction), testing::StartsWith("-TRYAGAIN"));
  EXPECT_EQ(client_.session.database, 0);
  const auto run = client_.plan_all(transaction);
  EXPECT_TRUE(run->is_closed);
  client_.finish(run);
  EXPECT_EQ(client_.ask("GET a"), bulk_of("1"));
  EXPECT_EQ(other_.ask("EXISTS a"), ":0\r\n");
}

TEST_F(MultiTest, SelectDoesNotLastIfAWatchFails) {
  EXPECT_EQ(client_.ask_in_turn({"WATCH a", "INCR a", "MULTI", "SELECT 1", "EXEC"}), "*-1\r\n");
  EXPECT_EQ(client_.session.database, 0);
  EXPECT_EQ(client_.ask_in_turn({"WATCH a", "MULTI", "SELECT 1", "EXEC"}), "*1\r\n+OK\r\n");
  EXPECT_EQ(client_.session.database, 1);
}

}  // namespace
}  // namespace armazem::resp
