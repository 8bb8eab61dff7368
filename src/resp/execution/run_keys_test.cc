#include "resp/execution/run_keys.h"

#include "async/scope.h"
#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

class RunKeysTest : public RespTest {
 protected:
  // Returns how often the work has let other clients go first.
  std::size_t pauses_of(Task<void> work) {
    TaskScope scope(executor_);
    scope.spawn(std::move(work));
    std::size_t pauses = 0;
    for (; !own_turns_.empty(); ++pauses) own_turns_.run();
    return pauses;
  }
  std::size_t pauses_to_plan(const std::string& line) {
    return pauses_of(client_.planner.plan_exclusive(request_of(line), run_));
  }
  Task<void> count(std::size_t& different) {
    different = co_await count_different_keys(run_, client_.session.shares.turn());
  }
  static std::string names(std::size_t count) {
    std::string all;
    for (std::size_t i = 0; i < count; ++i) all += " k" + std::to_string(i);
    return all;
  }

  resp::Run run_;
};

TEST_F(RunKeysTest, OthersGoOnWhileAHugeCommandIsPlannedAndCounted) {
  const std::string half = names(2 * keys_per_slice);
  EXPECT_GE(pauses_to_plan("MGET" + half + half), 4U);
  EXPECT_EQ(run_.keys.size(), 4 * keys_per_slice);
  EXPECT_EQ(run_.steps.front().key_count, run_.keys.size());
  std::size_t different = 0;
  EXPECT_GE(pauses_of(count(different)), 4U);
  EXPECT_EQ(different, 2 * keys_per_slice);
}

TEST_F(RunKeysTest, EachMemberOfAHugeTransactionKeepsItsDatabase) {
  client_.ask_in_turn({"WATCH w", "MULTI", "DEL" + names(4 * keys_per_slice), "SELECT 2", "COPY a b DB 3"});
  EXPECT_GE(pauses_to_plan("EXEC"), 4U);
  ASSERT_EQ(run_.keys.size(), 4 * keys_per_slice + 3);
  EXPECT_EQ(run_.keys[0].key, client_.session.key_of("w", 0));
  EXPECT_EQ(run_.keys[1].key, client_.session.key_of("k0", 0));
  EXPECT_EQ(run_.keys[run_.keys.size() - 2].key, client_.session.key_of("a", 2));
  EXPECT_EQ(run_.keys.back().key, client_.session.key_of("b", 3));
}

TEST_F(RunKeysTest, ARunWithoutKeysHasNone) {
  std::size_t different = 1;
  EXPECT_EQ(pauses_of(count(different)), 0U);
  EXPECT_EQ(different, 0U);
}

}  // namespace
}  // namespace armazem::resp
