// Waiting for writes that are still in the queue: by their version, or for all of them. The test plays the worker.
#include "service/cluster_fixture.h"
#include "service/queue_barrier.h"
#include "service/reader.h"
#include "support/scripted_transaction.h"

namespace armazem::test {
namespace {

class QueuedWritesTest : public ClusterTest {
 protected:
  void TearDown() override { let_pass(std::chrono::minutes(2), true); }

  void accept(const std::string& name) {
    WriteRequest request = put_request(name, "100");
    request.respond_async = true;
    token_ = executor_.run(server_.writer.write(std::move(request))).answer.value().version;
  }
  void edit(const std::string& name) {
    ASSERT_TRUE(memory_.write({{}, {increment(name, 50)}}, {}, in_time()).take_ready().has_value());
  }
  void work() {
    for (const Delivery& one : executor_.run(consumer_->take(100, 1 << 20, Deadline::at(time_.now())))) {
      const std::vector<Outcome> outcomes = memory_.apply(one.mutations, {}, in_time()).take_ready().value();
      for (std::size_t i = 0; i < outcomes.size(); ++i) {
        consumer_->reply(one.reply_to, {{one.mutations[i].version, outcomes[i]}});
      }
      consumer_->acknowledge({&one.id, 1});
    }
  }
  // Until what was started has ended, at most.
  void let_pass(milliseconds span, bool with_worker) {
    for (const MonotonicTime end = time_.now() + span; scope_.running() > 0 && time_.now() < end;) {
      if (with_worker) work();
      executor_.pass(milliseconds(10));
      server_.expire(time_.now());
    }
  }
  void start(Task<Result<void>> waiting) { scope_.spawn(keep_end(std::move(waiting))); }
  void wait_for(const std::vector<std::string>& names) {
    for (const std::string& name : names) keys_.push_back({key(name), false});
    start(reader_.wait_for(keys_, token_, in_time(), &barrier_));
  }

  MemoryQueue broker_{{.partitions = 3}, time_};
  TestServer server_{store_, nullptr, broker_, executor_, time_};
  std::unique_ptr<QueueConsumer> consumer_ = broker_.connect_consumer();
  QueueBarrier barrier_{server_.enqueuer, server_.clock, server_.ops};
  Reader reader_{store_, &trusted_cache(), time_, {.writes_may_be_pending = true}};
  Version token_;
  std::string end_ = "waits";

 private:
  Task<void> keep_end(Task<Result<void>> waiting) {
    const Result<void> ended = co_await std::move(waiting);
    end_ = ended ? "passed" : to_string(ended.error().code);
  }

  std::vector<DeclaredKey> keys_;
  TaskScope scope_{executor_};
};

TEST_F(QueuedWritesTest, ANewerEditDoesNotEndTheWait) {
  accept("k");
  edit("k");
  wait_for({"k"});
  let_pass(milliseconds(500), false);
  EXPECT_EQ(end_, "waits");
  let_pass(milliseconds(100), true);
  EXPECT_EQ(end_, "passed");
  EXPECT_EQ(stored_bytes("k"), "100");
}

TEST_F(QueuedWritesTest, ANewerReplacementEndsTheWait) {
  accept("k");
  given({put("k", "newer", 50)});
  wait_for({"k"});
  let_pass(milliseconds(10), false);
  EXPECT_EQ(end_, "passed");
}

TEST_F(QueuedWritesTest, AWriteThatDoesNotArriveIsAnError) {
  accept("k");
  wait_for({"other", "k"});
  let_pass(milliseconds(10'000), false);
  EXPECT_EQ(end_, to_string(ErrorCode::not_yet_visible));
}

TEST_F(QueuedWritesTest, ANewerValueOfAnotherKeyDoesNotEndTheWait) {
  accept("k");
  given({put("other", "newer", 50)});
  wait_for({"other", "k"});
  let_pass(milliseconds(10'000), false);
  EXPECT_EQ(end_, to_string(ErrorCode::not_yet_visible));
}

TEST_F(QueuedWritesTest, ASupersededWriteOfOneOfSeveralKeysEndsTheWait) {
  accept("k");
  given({put("k", "newer", 50)});
  wait_for({"other", "k"});
  let_pass(milliseconds(10'000), true);
  EXPECT_EQ(end_, "passed");
}

TEST_F(QueuedWritesTest, ASessionReadIsNotAnsweredByAnEdit) {
  const Key wanted = key("k");
  accept("k");
  edit("k");
  given_cached({Mutation::Kind::put, wanted, text_value("1"), stored("k").value().version, {}, {}});
  EXPECT_EQ(executor_.run(reader_.read(wanted, {false, token_}, in_time())).error().code, ErrorCode::not_yet_visible);
  work();
  EXPECT_EQ(executor_.run(reader_.read(wanted, {false, token_}, in_time())).value().record.value().value.bytes, "100");
}

TEST_F(QueuedWritesTest, TheBarrierWaitsForEveryPartitionAndLeavesNoChange) {
  constexpr std::size_t writes = 12;
  for (std::size_t i = 0; i < writes; ++i) accept("k" + std::to_string(i));
  start(barrier_.pass(in_time()));
  let_pass(milliseconds(500), false);
  EXPECT_EQ(end_, "waits");
  let_pass(milliseconds(500), true);
  EXPECT_EQ(end_, "passed");
  EXPECT_EQ(memory_.read_changes({}, in_time()).take_ready().value().changes.size(), writes);
}

TEST_F(QueuedWritesTest, TheBarrierFailsWithoutWorkers) {
  start(barrier_.pass(Deadline::after(time_.now(), milliseconds(1'000))));
  let_pass(milliseconds(2'000), false);
  EXPECT_EQ(end_, to_string(ErrorCode::unavailable));
}

}  // namespace
}  // namespace armazem::test
