#include "resp/session/store_wait.h"

#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

class StoreWaitTest : public RespTest {
 protected:
  void take_store_down() {
    services_.store_timeout = std::chrono::milliseconds(50);
    store_.fail_next(1'000, {ErrorCode::unavailable, "down"});
  }
};

TEST_F(StoreWaitTest, APipelineWaitsThroughEachPassingFailureAndRunsOnce) {
  for (const ErrorCode code : {ErrorCode::unavailable, ErrorCode::overloaded, ErrorCode::deadline_exceeded}) {
    store_.fail_next(3, {code, "down"});
    EXPECT_EQ(client_.finish(client_.plan_all({"INCR n", "INCR n", "DEL n"})), ":1\r\n:2\r\n:1\r\n");
  }
}

TEST_F(StoreWaitTest, SoDoCommandsWithTheirOwnCallsToTheStore) {
  client_.ask_in_turn({"SELECT 1", "SET a 1"});
  for (const char* const line : {"GET a", "WATCH a", "SCAN 0", "KEYS *", "DBSIZE", "RANDOMKEY", "FLUSHDB",
                                 "EVAL 'return 1' 0", "SCRIPT LOAD 'return 2'", "SCRIPT FLUSH"}) {
    const std::size_t calls = store_.calls();
    store_.fail_next(2, {ErrorCode::unavailable, "down"});
    EXPECT_THAT(client_.ask(line), testing::Not(testing::StartsWith("-"))) << line;
    EXPECT_GT(store_.calls(), calls + 2) << line;
  }
}

TEST_F(StoreWaitTest, TheWaitEndsAtTheDeadline) {
  take_store_down();
  EXPECT_EQ(client_.ask("GET n"), "-LOADING down\r\n");
}

TEST_F(StoreWaitTest, TheWriteOfAClientThatHasClosedIsNotRepeated) {
  store_.fail_next(1, {ErrorCode::unavailable, "down"});
  client_.session.presence.end();
  std::string out;
  EXPECT_TRUE(client_.advance(client_.plan_all({"INCR n"}), out).closes);
  EXPECT_EQ(out, "");
  EXPECT_EQ(other_.ask("EXISTS n"), ":0\r\n");
}

TEST_F(StoreWaitTest, NoFurtherWriteBeginsWhenTheClientHasGivenUp) {
  client_.ask_in_turn({"SELECT 1", "SET a 1"});
  client_.session.presence.note_gone(false);
  client_.ask_in_turn({"INCR a", R"(EVAL "return redis.call('incr', 'a') " 0)", "FLUSHDB"});
  EXPECT_EQ(other_.ask_in_turn({"SELECT 1", "GET a"}), bulk_of("1"));
}

TEST_F(StoreWaitTest, AnOutageOfASharedStoreLooksLikeARestart) {
  services_.is_alone = false;
  store_.lose_answers(1);
  std::string out;
  EXPECT_TRUE(client_.advance(client_.plan_all({"INCR n"}), out).closes);
  EXPECT_EQ(out, "");
  store_.fail_next(1, {ErrorCode::storage_full, "full"});
  EXPECT_EQ(other_.ask("INCR n"), "-TRYAGAIN full\r\n");
  take_store_down();
  EXPECT_EQ(other_.ask("GET n"), "-LOADING down\r\n");
}

}  // namespace
}  // namespace armazem::resp
