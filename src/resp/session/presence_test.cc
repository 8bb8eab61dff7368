#include "resp/session/presence.h"

#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

TEST(PresenceTest, OnlyACloseDuringALongWaitShowsATimeout) {
  using namespace std::chrono_literals;
  const MonotonicTime sent{1h};
  const auto shows_timeout = [sent](auto closed_after, auto waited) {
    return Presence::Wait{sent, sent + closed_after}.shows_timeout(sent + waited);
  };
  EXPECT_FALSE(shows_timeout(300ms, 999ms));
  EXPECT_TRUE(shows_timeout(300ms, 1s));
  EXPECT_TRUE(shows_timeout(5s, 5s));
  EXPECT_FALSE(shows_timeout(50ms, 1h));
  EXPECT_FALSE(shows_timeout(-1s, 1h));
}

TEST(PresenceTest, WhatIsDroppedOnlyGrows) {
  Presence presence;
  presence.note_gone(true);
  EXPECT_EQ(presence.dropped(), Dropped::pops);
  EXPECT_FALSE(presence.ends());
  presence.note_gone(false);
  presence.note_gone(true);
  EXPECT_EQ(presence.dropped(), Dropped::writes);
  EXPECT_TRUE(presence.ends());
  presence.note_answer();
  EXPECT_EQ(presence.dropped(), Dropped::writes);
}

TEST(PresenceTest, AWaitingWriteIsDroppedOnlyUntilItsAnswer) {
  Presence presence;
  presence.drop_waiting_write();
  EXPECT_EQ(presence.dropped(), Dropped::writes);
  presence.note_answer();
  EXPECT_EQ(presence.dropped(), Dropped::nothing);
  EXPECT_FALSE(presence.ends());
}

class GoneClientTest : public RespTest {
 protected:
  void SetUp() override {
    other_.ask_in_turn({"RPUSH list a b", "ZADD zset 1 a", "SADD set a", "SET string '$1'"});
    client_.session.presence.note_gone(true);
  }
};

TEST_F(GoneClientTest, ItsPopsAreRolledBack) {
  const std::vector<Lines> pops = {
      {"LPOP list"},
      {"LREM list 1 a"},
      {"LMOVE list other LEFT LEFT"},
      {"ZREM zset a"},
      {"SPOP set"},
      {"GETDEL string"},
      {"MULTI", "LRANGE list 0 -1", "DEL list", "EXEC"},
      {"MULTI", "RPOP list", "INCR other", "EXEC"},
      {R"(EVAL "local a = redis.call('lindex', 'list', 0); redis.call('ltrim', 'list', 1, -1); return a" 0)"},
  };
  for (const Lines& pop : pops) {
    EXPECT_TRUE(client_.ask_in_turn(pop).ends_with(" the client has closed\r\n")) << pop[0];
  }
  EXPECT_EQ(other_.finish(other_.plan_all({"LLEN list", "EXISTS zset set string other"})), ":2\r\n:3\r\n");
}

TEST_F(GoneClientTest, ItsOtherWritesRun) {
  EXPECT_EQ(client_.finish(client_.plan_all({"RPUSH list c", "LPOP list", "DEL string"})),
            ":3\r\n-TRYAGAIN the client has closed\r\n:1\r\n");
  EXPECT_EQ(client_.ask_in_turn({"MULTI", "ZREM zset a", "RPUSH list a", "EXEC"}), "*2\r\n:1\r\n:4\r\n");
  EXPECT_EQ(client_.ask(R"(EVAL "redis.call('del', 'set'); return {ok = '$1'} " 0)"), "+$1\r\n");
}

}  // namespace
}  // namespace armazem::resp
