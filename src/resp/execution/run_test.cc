// One call of Run::run in the store's write step, without the runner that would go on with the rest.
#include "resp/execution/run.h"

#include <stdexcept>

#include "collections/list.h"
#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

class RunTest : public RespTest {
 protected:
  // The answers belong to a client that has used up its quota.
  RunTest() {
    const auto client = std::make_shared<Client>();
    taken_.belong_to(client);
    answers_.belong_to(client);
    EXPECT_TRUE(taken_.grow_to(taken_.max()));
  }

  const std::string too_long_ = std::string(uncounted_answer_bytes, 'x');
  admission::Permit taken_{gate_, admission::MemoryUse::answers};
  admission::Permit answers_{gate_, admission::MemoryUse::answers};

  std::shared_ptr<resp::Run> write(const Lines& lines) {
    std::shared_ptr<resp::Run> run = client_.plan_all(lines);
    submit(run);
    return run;
  }
  void submit(const std::shared_ptr<resp::Run>& run) {
    run->meter.begin_attempt({.is_large = run->is_large, .answer_permit = &answers_});
    EXPECT_EQ(test::value_of(executor_.run(transactor_.write(run, client_.session.deadline()))), Transactor::Done::yes);
  }
  // Runs a list of 200 elements through a command that fails after it has changed a page. Returns the answer.
  std::string run_faulty(void (*function)(Call&)) {
    std::string push = "RPUSH list";
    for (int i = 0; i < 200; ++i) push += " x";
    other_.ask(push);
    Command faulty = *find_command("lpop");
    faulty.on_data = function;
    const auto run = client_.plan_all({"LPOP list"});
    run->steps.front().command = &faulty;
    std::string answer = client_.finish(run);
    EXPECT_EQ(other_.ask("LREM list 0 x"), ":200\r\n");
    return answer;
  }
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
  EXPECT_EQ(other_.ask("EXISTS before long"), ":2\r\n");
  EXPECT_EQ(other_.ask("EXISTS after"), ":0\r\n");
}

TEST_F(RunTest, IfThatIsTheFirstCommandItAsksForMoreAndBeginsAnew) {
  other_.ask("SET long " + too_long_);
  const auto run = write({"GETDEL long"});
  EXPECT_EQ(run->meter.exceeded(), Exceeded::memory);
  EXPECT_EQ(run->steps_done, 0U);
  taken_.release();
  submit(run);
  EXPECT_EQ(run->answers, bulk_of(too_long_));
}

TEST_F(RunTest, AnExecIsRolledBackAsAWhole) {
  other_.ask("SET long " + too_long_);
  client_.ask_in_turn({"MULTI", "INCR n", "GET long"});
  const auto run = write({"EXEC"});
  EXPECT_EQ(run->meter.exceeded(), Exceeded::memory);
  EXPECT_FALSE(run->steps.front().has_succeeded);
  EXPECT_EQ(other_.ask("EXISTS n"), ":0\r\n");
}

TEST_F(RunTest, ACommandThatWritesTooManyPagesLeavesNone) {
  const std::string element(transaction_bytes_max / 2, 'x');
  const auto run = write({"RPUSH list " + element + " " + element + " " + element});
  EXPECT_EQ(run->meter.exceeded(), Exceeded::ordinary_limit);
  EXPECT_EQ(run->answers, "");
  EXPECT_EQ(other_.ask("EXISTS list"), ":0\r\n");
  EXPECT_EQ(memory_.page_count(), 0U);
}

TEST_F(RunTest, AnExceptionUndoesItsCommand) {
  const auto pop_and_throw = [](Call& call) {
    List list(call.view, call.key(0));
    list.erase({0, 1});
    list.save();
    throw std::out_of_range("planted");
  };
  EXPECT_EQ(run_faulty(pop_and_throw), "-ERR 'lpop' has failed unexpectedly (planted); nothing was changed\r\n");
}

TEST_F(RunTest, PagesAreNotCommittedWithoutTheirHead) {
  const auto pop_without_saving = [](Call& call) {
    List(call.view, call.key(0)).erase({0, 1});
    call.reply.ok();
  };
  EXPECT_THAT(run_faulty(pop_without_saving), testing::EndsWith("nothing was changed\r\n"));
}

TEST_F(RunTest, ManyShortScriptsLetOthersGoFirst) {
  const auto pipeline = client_.plan_all({});
  // The planner remembers a script for only a second, so any of these may have to wait for the store.
  for (int i = 0; i < 1000; ++i) client_.plan_waiting(R"lua(EVAL "for i = 1, 20000 do end" 0)lua", *pipeline);
  pipeline->is_large = true;
  submit(pipeline);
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
