#include "resp/execution/job_moves.h"

#include "resp/resp_fixture.h"

namespace armazem::resp {
namespace {

class JobMovesTest : public RespTest {
 protected:
  Taking taking_of(const std::string& line) {
    const auto run = client_.plan_all({line});
    client_.finish(run);
    return run->taking;
  }

  PutsBack verdict(JobMoves& moves, const std::string& line) {
    const auto run = client_.plan_all({line});
    return moves.after_refusal(*run, now_) ? run->puts_back : PutsBack::no;
  }

  void take_job() { worker_.note({.taken = Taken::out_of_store, .bytes = 3, .is_in_answer = true}, now_); }

  MonotonicTime now_;
  JobsOut jobs_out_;
  JobMoves worker_{jobs_out_};
  JobMoves stranger_{jobs_out_};
};

TEST_F(JobMovesTest, OnlyAnAnswerWithAJobHandsItOut) {
  client_.ask("RPUSH jobs a b c d");
  EXPECT_TRUE(taking_of("RPOP jobs").hands_out());
  const Taking named = taking_of("LREM jobs 1 a");
  EXPECT_EQ(named.taken, Taken::out_of_store);
  EXPECT_FALSE(named.hands_out());
  for (const char* const line : {"RPOP none", "LREM jobs 1 x", "LINDEX jobs 0", "LTRIM jobs 0 0", "DEL jobs"}) {
    EXPECT_EQ(taking_of(line).taken, Taken::nothing) << line;
  }
}

TEST_F(JobMovesTest, CreditBelongsToTheConnectionAndIsSpent) {
  take_job();
  EXPECT_EQ(verdict(stranger_, "LPUSH jobs job"), PutsBack::perhaps);
  EXPECT_EQ(verdict(worker_, "LPUSH jobs job-with-an-error"), PutsBack::yes);
  EXPECT_EQ(verdict(worker_, "LPUSH jobs job"), PutsBack::perhaps);
}

TEST_F(JobMovesTest, WhatCannotBeAJobIsRefusedAtOnce) {
  EXPECT_EQ(verdict(stranger_, "LPUSH jobs job"), PutsBack::no);
  take_job();
  EXPECT_EQ(verdict(stranger_, "SET cached value"), PutsBack::no);
  now_ += job_time_max;
  EXPECT_EQ(verdict(stranger_, "LPUSH jobs job"), PutsBack::no);
  EXPECT_EQ(verdict(worker_, "LPUSH jobs job"), PutsBack::yes);
}

TEST_F(JobMovesTest, AWorkerWhoseJobsStayInTheStoreNeverWaits) {
  take_job();
  stranger_.note({.taken = Taken::within_store, .bytes = 100, .is_in_answer = true}, now_);
  EXPECT_EQ(verdict(stranger_, "RPUSH logs line"), PutsBack::no);
}

TEST_F(JobMovesTest, ADeletedMemberMakesNobodyElseWait) {
  worker_.note({.taken = Taken::out_of_store, .bytes = 3}, now_);
  EXPECT_EQ(verdict(stranger_, "LPUSH jobs job"), PutsBack::no);
  EXPECT_EQ(verdict(worker_, "LPUSH jobs job"), PutsBack::yes);
}

TEST_F(JobMovesTest, AtTheEndOfItsWaitAWriteCountsAsAWorkers) {
  take_job();
  jobs_out_.spend(2 * returning_bytes_max);
  const auto run = client_.plan_all({"LPUSH jobs job"});
  for (const MonotonicTime end = now_ + job_time_max; now_ < end; now_ += full_disk_pause) {
    ASSERT_EQ(stranger_.after_refusal(*run, now_), now_ + full_disk_pause);
    ASSERT_EQ(run->puts_back, PutsBack::perhaps);
  }
  EXPECT_EQ(stranger_.after_refusal(*run, now_), now_);
  EXPECT_EQ(run->puts_back, PutsBack::yes);
  EXPECT_EQ(stranger_.after_refusal(*run, now_), std::nullopt);
}

}  // namespace
}  // namespace armazem::resp
