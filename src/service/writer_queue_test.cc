// Writes through the queue, with the worker's part played by the test.
#include <deque>

#include "service/cluster_fixture.h"

namespace armazem::test {
namespace {

using Kind = WriteAnswer::Kind;

const Error store_down{ErrorCode::unavailable, "the store is down"};
const Error no_queue{ErrorCode::unavailable, "the queue is down"};

class WriterQueueTest : public ClusterTest {
 protected:
  explicit WriterQueueTest(WriterOptions options = {})
      : server_(store_, nullptr, broker_, executor_, time_, 0, 0, {}, options) {}
  struct Write {
    std::optional<WriteResult> ended{};
    [[nodiscard]] bool waits() const { return !ended.has_value(); }
    [[nodiscard]] const WriteAnswer& answer() const { return ended.value().answer.value(); }
    [[nodiscard]] const Error& error() const { return ended.value().answer.error(); }
  };

  ~WriterQueueTest() override {
    broker_.release_confirms();
    executor_.run_ready();
    executor_.run_beside([this] { server_.enqueuer.close(); });
    EXPECT_EQ(scope_.running(), 0U) << "a write was never answered";
  }

  Write& write(WriteRequest request) {
    Write& write = writes_.emplace_back();
    scope_.spawn(run(write, std::move(request)));
    executor_.run_ready();
    return write;
  }
  Task<void> run(Write& write, WriteRequest request) {
    WriteResult result = co_await server_.writer.write(std::move(request));
    write.ended.emplace(std::move(result));
  }

  // What has arrived at the workers: one mutation a message here.
  std::vector<Delivery> deliveries() { return executor_.run(consumer_->take(100, 1 << 20, Deadline::at(time_.now()))); }
  Delivery delivery() {
    auto all = deliveries();
    EXPECT_EQ(all.size(), 1U);
    return all.empty() ? Delivery{0, {put("none", "", 1)}, "", false} : all.front();
  }
  void answer(const Delivery& delivery, Outcome outcome) {
    consumer_->reply(delivery.reply_to, {{delivery.mutations.front().version, outcome}});
    consumer_->acknowledge({&delivery.id, 1});
    executor_.run_ready();
  }
  // As a worker does it.
  Outcome apply(const Delivery& delivery) {
    auto outcomes = memory_.apply(delivery.mutations, {}, in_time()).take_ready().value();
    answer(delivery, outcomes.front());
    return outcomes.front();
  }
  void pass(int ms) {
    executor_.pass(milliseconds(ms));
    broker_.expire(time_.now());
    server_.expire(time_.now());
    executor_.run_ready();
  }
  void lose_reply_addresses() {
    broker_.lose_reply_addresses();
    executor_.run_ready();
  }

  MemoryQueue broker_{{}, time_};
  TestServer server_;
  std::unique_ptr<QueueConsumer> consumer_ = broker_.connect_consumer();
  TaskScope scope_{executor_};
  std::deque<Write> writes_;
};

WriteRequest async(WriteRequest request) {
  request.respond_async = true;
  return request;
}
WriteRequest waiting(WriteRequest request, int seconds) {
  request.wait = std::chrono::seconds(seconds);
  return request;
}

// Decided by the queue
// --------------------------------------------------------------------------------------------------

TEST_F(WriterQueueTest, AWriteIsDecidedByTheReply) {
  const Write& write = this->write(put_request("k", "v"));
  const Delivery sent = delivery();
  EXPECT_TRUE(write.waits());
  apply(sent);
  EXPECT_EQ(write.answer().kind, Kind::created);
  EXPECT_EQ(write.answer().version, sent.mutations.front().version);
  EXPECT_EQ(write.ended->operation, write.answer().version);
  EXPECT_EQ(store_.applies, 0U) << "the server itself does not touch the store";
  EXPECT_EQ(stored_bytes("k"), "v");
}

TEST_F(WriterQueueTest, ALargeValueGoesDirectlyToTheStore) {
  const std::string largest(limits::queued_value_bytes_max, 'x');
  EXPECT_EQ(write(put_request("k", largest + 'x')).answer().kind, Kind::created);
  EXPECT_TRUE(deliveries().empty());
  faulty_.fail_next(1'000, store_down);
  const Write& refused = write(put_request("k", largest + 'x'));
  pass(9'000);
  EXPECT_EQ(refused.error().code, ErrorCode::unavailable);
  EXPECT_TRUE(deliveries().empty());
  const Write& queued = write(async(put_request("k", largest)));
  EXPECT_EQ(queued.answer().kind, Kind::accepted);
  EXPECT_EQ(deliveries().size(), 1U);
}

TEST_F(WriterQueueTest, EveryVerdictOfAReplyHasItsAnswer) {
  const Version at = version(1, 1);
  const Write& replayed = write(put_request("k", "v"));
  answer(delivery(), {Verdict::applied, Effect::replaced, at, version(9, 9), true});
  EXPECT_EQ(replayed.answer().kind, Kind::replaced);
  EXPECT_EQ(replayed.answer().version, at);
  EXPECT_TRUE(replayed.answer().replayed);
  const Write& refused = write(put_request("k", "v"));
  answer(delivery(), {Verdict::refused, {}, {}, {}, false});
  EXPECT_EQ(refused.error().code, ErrorCode::internal);
  EXPECT_FALSE(refused.error().retryable());
  const Write& too_old = write(put_request("k", "v"));
  answer(delivery(), {Verdict::too_old, {}, {}, {}, false});
  EXPECT_EQ(too_old.error().code, ErrorCode::outcome_unknown);
}

TEST_F(WriterQueueTest, ASupersededWriteGoesToTheStoreDirectly) {
  given({put("k", "from a fast clock", 400)});
  const Write& write = this->write(put_request("k", "mine"));
  const Delivery sent = delivery();
  EXPECT_EQ(apply(sent).verdict, Verdict::superseded);
  EXPECT_EQ(write.answer().kind, Kind::replaced);
  EXPECT_EQ(write.answer().version, HybridClock::stamp_above(version(400, 400), sent.mutations.front().version.op()));
  EXPECT_EQ(stored_bytes("k"), "mine");
  EXPECT_TRUE(deliveries().empty());
}

// Another writer comes first again, just before the store decides: the store stamps the write above that one.
TEST_F(WriterQueueTest, OneRetryIsEnoughHoweverManyWriteTheKey) {
  given({put("k", "of another", 400)});
  store_.before = [this](const auto&) -> std::optional<StoreWrapper::Outcomes> {
    given({put("k", "of a third", 5'000)});
    return std::nullopt;
  };
  const Write& write = this->write(put_request("k", "mine"));
  const Delivery sent = delivery();
  EXPECT_EQ(apply(sent).verdict, Verdict::superseded);
  EXPECT_EQ(write.answer().kind, Kind::replaced);
  EXPECT_GT(write.answer().version, version(5'000, 5'000));
  EXPECT_EQ(stored_bytes("k"), "mine");
  EXPECT_EQ(store_.applies, 1U);
  EXPECT_TRUE(memory_.apply(sent.mutations, {}, in_time()).take_ready().value().front().replayed) << "redelivered";
  EXPECT_EQ(stored_bytes("k"), "mine");
}

TEST_F(WriterQueueTest, ASupersededWriteIsQueuedAgainWhenTheStoreIsAway) {
  given({put("k", "of another", 400)});
  const Write& write = this->write(waiting(put_request("k", "mine"), 5));
  const Delivery first = delivery();
  faulty_.fail_next(1, store_down);
  EXPECT_EQ(apply(first).verdict, Verdict::superseded);
  EXPECT_TRUE(write.waits());
  apply(delivery());
  EXPECT_EQ(write.answer().kind, Kind::replaced);
  EXPECT_EQ(stored_bytes("k"), "mine");
}

// The connection is lost during the COMMIT, as when PostgreSQL's primary is lost.
TEST_F(WriterQueueTest, ASupersededWriteIsQueuedAgainWhenTheStoreLosesItsAnswer) {
  given({put("k", "of another", 400)});
  const Write& write = this->write(waiting(put_request("k", "mine"), 5));
  const Delivery first = delivery();
  faulty_.lose_answers(1);
  EXPECT_EQ(apply(first).verdict, Verdict::superseded);
  EXPECT_TRUE(write.waits());
  EXPECT_TRUE(apply(delivery()).replayed);
  EXPECT_EQ(write.answer().kind, Kind::replaced);
  EXPECT_EQ(stored_bytes("k"), "mine");
}

// The store still has the write when its client gets a 202 and writes again.
TEST_F(WriterQueueTest, AnOvertakenWriteThatTheStoreHoldsDoesNotReplaceNewerOnes) {
  given({put("k", "of another", 400)});
  const Write& write = this->write(waiting(put_request("k", "old"), 5));
  const Delivery first = delivery();
  faulty_.hold();
  EXPECT_EQ(apply(first).verdict, Verdict::superseded);
  pass(5'000);
  EXPECT_EQ(write.answer().kind, Kind::accepted);
  const Delivery queued = delivery();
  given({put("k", "new", 10'000)});
  faulty_.release();
  executor_.run_ready();
  EXPECT_EQ(stored_bytes("k"), "new");
  EXPECT_EQ(apply(queued).verdict, Verdict::superseded);
}

// As above, but on the path without the queue: a large value, a condition, or a server without a queue. Its batch begins
// later than the write came, so the store may still decide it after the client has got a 504 and another server has
// acknowledged a newer write.
TEST_F(WriterQueueTest, ADirectWriteThatItsClientGaveUpDoesNotReplaceNewerOnes) {
  const std::string large(limits::queued_value_bytes_max + 1, 'x');
  faulty_.hold();
  write(put_request("other", large));
  const Write& write = this->write(put_request("k", large));
  pass(6'000);
  faulty_.release();
  faulty_.hold();  // the next batch
  executor_.run_ready();
  ASSERT_EQ(faulty_.held(), 1U);
  pass(4'000);
  EXPECT_EQ(write.error().code, ErrorCode::outcome_unknown);
  given({put("k", "new", 11'000)});
  pass(2'000);
  faulty_.release();
  executor_.run_ready();
  EXPECT_EQ(stored_bytes("k").substr(0, 10), "new");
}

TEST_F(WriterQueueTest, WithoutQueueALostAnswerStaysUnknown) {
  given({put("k", "of another", 400)});
  const Write& write = this->write(put_request("k", "mine"));
  const Delivery first = delivery();
  faulty_.lose_answers(1);
  store_.after = [this] { faulty_.fail_next(1'000, store_down); };
  broker_.refuse_publishes(1'000, no_queue);
  apply(first);
  pass(10'000);
  EXPECT_EQ(write.error().code, ErrorCode::outcome_unknown);
}

// Another copy of the message may have been applied, and overtaken since.
TEST_F(WriterQueueTest, WhatTheQueueCannotDecideIsNeverStampedAgain) {
  const Write& write = this->write(put_request("k", "v"));
  answer(delivery(), {Verdict::indeterminate, {}, {}, version(9'000'000, 9), false});
  EXPECT_EQ(write.error().code, ErrorCode::outcome_unknown);
  EXPECT_TRUE(deliveries().empty());
  EXPECT_EQ(store_.applies, 0U);
}

TEST_F(WriterQueueTest, NorIsWhatWasOnceInTheQueueAndIsThenUndecidedByTheStore) {
  broker_.lose_confirms(1);
  store_.before = [](const auto&) -> std::optional<StoreWrapper::Outcomes> {
    return std::vector<Outcome>{{Verdict::indeterminate, {}, {}, version(9'000'000, 9), false}};
  };
  EXPECT_EQ(write(put_request("k", "v")).error().code, ErrorCode::outcome_unknown);
  EXPECT_EQ(store_.applies, 1U);
}

TEST_F(WriterQueueTest, ASupersededStampMovesTheClock) {
  given({put("k", "v", 100)});  // a little ahead of this server's clock
  time_.set_wall_ms(epoch_ms);
  write(put_request("k", "mine"));
  apply(delivery());
  write(put_request("k", "again"));
  const Delivery next = delivery();
  EXPECT_GT(next.mutations.front().version, version(100, 100)) << "no second round trip";
  EXPECT_EQ(apply(next).verdict, Verdict::applied);
}

// A clock that is far behind would find every stamp overtaken, and on a hot key no history reaches back to it.
TEST_F(WriterQueueTest, AKeyThatIsFarAheadGoesDirectlyForAWhile) {
  given({put("k", "from a fast clock", 5'000'000)});
  const Write& write = this->write(put_request("k", "mine"));
  EXPECT_EQ(apply(delivery()).verdict, Verdict::superseded);
  EXPECT_EQ(write.answer().kind, Kind::replaced) << "the new stamp is not sent by the queue";
  for (std::uint64_t i = 1; i < 12; ++i) given({put("k", "of others", 5'000'000 + 20'000 * i)});
  EXPECT_EQ(this->write(put_request("k", "again")).answer().kind, Kind::replaced);
  EXPECT_EQ(stored_bytes("k"), "again");
  EXPECT_EQ(broker_.depth(), 0U);
  EXPECT_TRUE(this->write(put_request("other", "v")).waits()) << "other keys are queued";
  apply(delivery());
  pass(60'001);
  EXPECT_TRUE(this->write(put_request("k", "v")).waits());
  apply(delivery());
}

// After a small step of the store's clock, a failover must not refuse the writes of busy keys for a whole minute.
TEST_F(WriterQueueTest, AKeyIsQueuedAgainWhenTheClockHasPassedItsVersion) {
  time_.set_wall_ms(epoch_ms);
  given({put("k", "before the clock stepped back", 900)});
  write(put_request("k", "mine"));
  EXPECT_EQ(apply(delivery()).verdict, Verdict::superseded);
  pass(300);
  EXPECT_FALSE(write(put_request("k", "directly")).waits());
  pass(1'700);
  ASSERT_TRUE(write(put_request("k", "by the queue")).waits());
  EXPECT_EQ(apply(delivery()).verdict, Verdict::applied);
}

TEST_F(WriterQueueTest, AKeyThatIsFarAheadIsQueuedWithItsNewVersionWhenTheStoreIsAway) {
  given({put("k", "from a fast clock", 5'000'000)});
  const Write& write = this->write(waiting(put_request("k", "mine"), 5));
  const Delivery first = delivery();
  faulty_.fail_next(1, store_down);
  EXPECT_EQ(apply(first).verdict, Verdict::superseded);
  EXPECT_EQ(apply(delivery()).verdict, Verdict::applied);
  EXPECT_EQ(write.answer().kind, Kind::replaced);
}

// One key in 256 shares the slot of a key that is far ahead.
TEST_F(WriterQueueTest, AKeyThatSharesItsSlotWithOneFarAheadIsQueuedWhileTheStoreIsAway) {
  given({put("k", "from a fast clock", 5'000'000)});
  write(put_request("k", "mine"));
  apply(delivery());
  std::string neighbour;
  for (int i = 0; neighbour.empty(); ++i) {
    const std::string name = "n" + std::to_string(i);
    if (key_hash(name) % 256 == key_hash("k") % 256) neighbour = name;
  }
  faulty_.fail_next(100, store_down);
  const Write& other = write(waiting(put_request("other", "v"), 5));
  EXPECT_TRUE(other.waits());
  const Write& write = this->write(waiting(put_request(neighbour, "v"), 5));
  EXPECT_TRUE(write.waits()) << write.error().message;
  pass(5'000);
  EXPECT_EQ(other.answer().kind, Kind::accepted);
}

TEST_F(WriterQueueTest, AWriteThatNoHistoryReachesBackToIsUnknownOnceAndThenDirect) {
  for (std::uint64_t i = 0; i < 12; ++i) given({put("k", "of others", 5'000'000 + 20'000 * i)});
  const Write& first = write(put_request("k", "mine"));
  EXPECT_EQ(apply(delivery()).verdict, Verdict::indeterminate);
  EXPECT_EQ(first.error().code, ErrorCode::outcome_unknown);
  EXPECT_EQ(write(put_request("k", "mine")).answer().kind, Kind::replaced);
}

// Not decided in time
// ---------------------------------------------------------------------------------------------------

TEST_F(WriterQueueTest, WhatIsDurableButNotDecidedIsAccepted) {
  faulty_.fail_next(1'000, store_down);
  const Write& write = this->write(waiting(put_request("k", "v"), 2));
  pass(1'500);
  EXPECT_TRUE(write.waits());
  pass(500);
  EXPECT_EQ(write.answer().kind, Kind::accepted);
  EXPECT_EQ(write.ended->operation, delivery().mutations.front().version);
  EXPECT_FALSE(stored("k").has_value());
}

TEST_F(WriterQueueTest, WithoutWorkersAPlainWriteIsAppliedBeforeItsAnswer) {
  const Write& first = write(put_request("k", "first"));
  for (int i = 0; i < 15; ++i) pass(100);
  EXPECT_EQ(first.answer().kind, Kind::created);
  EXPECT_EQ(stored_bytes("k"), "first");
  EXPECT_EQ(write(put_request("k", "second")).answer().kind, Kind::replaced) << "the next one does not wait";
  for (const Delivery& late : deliveries()) apply(late);
  EXPECT_EQ(stored_bytes("k"), "second");
}

TEST_F(WriterQueueTest, APlainWriteThatOnlyTheQueueHasIsNoSuccess) {
  faulty_.fail_next(1'000, store_down);
  const Write& write = this->write(put_request("k", "v"));
  for (int i = 0; i < 100; ++i) pass(100);
  EXPECT_EQ(write.error().code, ErrorCode::outcome_unknown);
  EXPECT_EQ(write.ended->operation, delivery().mutations.front().version);
}

TEST_F(WriterQueueTest, RespondAsyncDoesNotWaitForTheDecision) {
  const Write& write = this->write(async(put_request("k", "v")));
  EXPECT_EQ(write.answer().kind, Kind::accepted);
  broker_.hold_confirms();
  const Write& unconfirmed = this->write(async(put_request("k", "w")));
  EXPECT_TRUE(unconfirmed.waits()) << "never accepted before it is durable";
  broker_.release_confirms();
  executor_.run_ready();
  EXPECT_EQ(unconfirmed.answer().kind, Kind::accepted);
}

// 'Prefer: wait=2' is the client's, however often the write is stamped again.
TEST_F(WriterQueueTest, TheWaitIsOneForAllStamps) {
  const Write& write = this->write(waiting(put_request("k", "v"), 2));
  pass(900);
  faulty_.fail_next(1'000, store_down);
  answer(delivery(), {Verdict::superseded, {}, {}, version(1'300, 9), false});
  pass(500);
  const Delivery second = delivery();
  EXPECT_TRUE(write.waits());
  pass(600);
  EXPECT_EQ(write.answer().kind, Kind::accepted);
  EXPECT_EQ(write.ended->operation, second.mutations.front().version);
}

// The queue does not do its part
// ----------------------------------------------------------------------------------------

TEST_F(WriterQueueTest, WithTheQueueAwayTheWriteGoesDirectlyAtOnce) {
  broker_.refuse_publishes(1, no_queue);
  const MonotonicTime begun = time_.now();
  const Write& write = this->write(put_request("k", "v"));
  EXPECT_EQ(write.answer().kind, Kind::created);
  EXPECT_EQ(time_.now(), begun);
  EXPECT_EQ(stored("k")->version, write.ended->operation);
  EXPECT_EQ(this->write(put_request("k", "w")).answer().kind, Kind::replaced)
      << "and the next without trying the queue";
  EXPECT_EQ(broker_.depth(), 0U);
}

TEST_F(WriterQueueTest, AQueueThatDoesNotConfirmCostsItsTimeoutAndNoMore) {
  broker_.hold_confirms();
  const Write& write = this->write(put_request("k", "v"));
  pass(1'999);
  EXPECT_TRUE(write.waits());
  pass(1);
  EXPECT_EQ(write.answer().kind, Kind::created);
}

TEST_F(WriterQueueTest, WhatMayBeInTheQueueIsDecidedDirectlyAndTheCopyIsAlreadyApplied) {
  broker_.lose_confirms(1);
  const Write& write = this->write(put_request("k", "v"));
  EXPECT_EQ(write.answer().kind, Kind::created);
  const auto before = stored("k");
  const Outcome late = apply(delivery());
  EXPECT_TRUE(late.replayed);
  EXPECT_EQ(late.effect, Effect::created) << "answered as the first time";
  EXPECT_EQ(*stored("k"), *before);
}

TEST_F(WriterQueueTest, MaybeInTheQueueAndNotInTheStoreIsUnknown) {
  broker_.lose_confirms(1'000);
  faulty_.fail_next(1'000, store_down);
  const Write& write = this->write(put_request("k", "v"));
  pass(10'000);
  EXPECT_EQ(write.error().code, ErrorCode::outcome_unknown);
  EXPECT_NE(write.error().message.find(store_down.message), std::string::npos);
  EXPECT_EQ(write.ended->operation, deliveries().at(0).mutations.front().version);
}

// As on a busy machine: one message is confirmed too late. What the store cannot take meanwhile is queued again.
TEST_F(WriterQueueTest, OneLateConfirmRefusesNoWriteThatTheStoreCannotTake) {
  broker_.hold_confirms();
  faulty_.fail_next(100, store_down);
  const Write& late = write(waiting(put_request("k", "1"), 5));
  const Write& gathering = write(waiting(put_request("k", "2"), 5));
  pass(2'000);
  const Write& next = write(waiting(put_request("k", "3"), 5));
  for (const Write* one : {&late, &gathering, &next}) EXPECT_TRUE(one->waits());
  broker_.release_confirms();
  executor_.run_ready();
  pass(5'000);
  for (const Write* one : {&late, &gathering, &next}) EXPECT_EQ(one->answer().kind, Kind::accepted);
}

TEST_F(WriterQueueTest, NeitherInTheQueueNorInTheStoreIsNoEffect) {
  broker_.refuse_publishes(1'000, no_queue);
  faulty_.fail_next(1'000, store_down);
  const Write& write = this->write(put_request("k", "v"));
  pass(8'500);
  EXPECT_TRUE(write.waits()) << "one of them may come back";
  pass(500);
  EXPECT_EQ(write.error().code, ErrorCode::unavailable) << "our client libraries give up after 10 s";
  EXPECT_TRUE(write.error().retryable());
  EXPECT_EQ(broker_.depth(), 0U);
}

// The database fails over while servers have not yet noticed that their connections to the broker are dead.
TEST_F(WriterQueueTest, AFailoverOfBothTiersRefusesNoWrite) {
  for (const bool queue_first : {true, false}) {
    broker_.refuse_publishes(1'000, no_queue);
    faulty_.fail_next(1'000, store_down);
    const Write& write = this->write(put_request(queue_first ? "q" : "s", "v"));
    pass(8'000);
    EXPECT_TRUE(write.waits());
    if (queue_first) {
      broker_.refuse_publishes(0, no_queue);
      pass(600);
      apply(delivery());
      faulty_.fail_next(0, store_down);
      pass(200);
      EXPECT_EQ(write.answer().kind, Kind::created);
    } else {
      faulty_.fail_next(0, store_down);
      pass(200);
      EXPECT_EQ(write.answer().kind, Kind::created);
    }
    EXPECT_EQ(stored(queue_first ? "q" : "s")->version, write.ended->operation);
    faulty_.fail_next(0, store_down);
  }
}

TEST_F(WriterQueueTest, ASlowQueueIsBetterThanNoStore) {
  broker_.hold_confirms();
  this->write(waiting(put_request("first", "v"), 5));
  pass(301);
  this->write(waiting(put_request("probe", "v"), 5));
  faulty_.fail_next(1, store_down);
  const Write& write = this->write(waiting(put_request("k", "v"), 5));
  EXPECT_TRUE(write.waits());
  broker_.release_confirms();
  executor_.run_ready();
  pass(5'000);
  EXPECT_EQ(write.answer().kind, Kind::accepted);
  for (const Delivery& one : deliveries()) apply(one);
  EXPECT_EQ(stored("k")->version, write.ended->operation);
}

TEST_F(WriterQueueTest, AWriteWhoseReplyIsLostIsDecidedDirectly) {
  const Write& write = this->write(put_request("k", "v"));
  const Delivery sent = delivery();
  ASSERT_TRUE(memory_.apply(sent.mutations, {}, in_time()).take_ready().has_value());
  lose_reply_addresses();
  EXPECT_EQ(write.answer().kind, Kind::created);
  EXPECT_TRUE(write.answer().replayed) << "the worker had applied it";
}

TEST_F(WriterQueueTest, AWriteWhoseReplyIsLostWaitsUntilTheStoreCanSay) {
  const Write& write = this->write(put_request("k", "v"));
  faulty_.fail_next(1, store_down);
  lose_reply_addresses();
  EXPECT_TRUE(write.waits()) << "it is durable in the queue, but not applied";
  pass(200);
  EXPECT_EQ(write.answer().kind, Kind::created);
  EXPECT_TRUE(apply(delivery()).replayed);
}

TEST_F(WriterQueueTest, AWriteWhoseReplyIsLostWaitsForTheStoreNoLongerThanForAWorker) {
  const Write& write = this->write(waiting(put_request("k", "v"), 2));
  faulty_.hold();
  lose_reply_addresses();
  pass(1'999);
  EXPECT_TRUE(write.waits());
  pass(1);
  EXPECT_EQ(write.answer().kind, Kind::accepted);
  faulty_.release();
  executor_.run_ready();
}

TEST_F(WriterQueueTest, ADirectWriteThatWasOvertakenGoesTheQueuesRoadWhenItIsBack) {
  given({put("k", "newer", 5'000'000)});
  broker_.lose_confirms(1);
  const Write& write = this->write(put_request("k", "mine"));
  EXPECT_EQ(write.answer().kind, Kind::replaced);
  EXPECT_EQ(stored_bytes("k"), "mine");
  const Outcome late = apply(delivery());
  EXPECT_TRUE(late.replayed) << "the copy with the first stamp is the same operation";
  EXPECT_EQ(late.version, write.ended->operation);
  EXPECT_EQ(stored_bytes("k"), "mine");
}

TEST_F(WriterQueueTest, ConditionalWritesNeverEnterTheQueue) {
  for (const Condition::Kind kind :
       {Condition::Kind::if_absent, Condition::Kind::if_present, Condition::Kind::if_version}) {
    WriteRequest request = put_request("k", "v");
    request.condition = {kind, version(1, 1)};
    EXPECT_FALSE(write(std::move(request)).waits());
  }
  EXPECT_EQ(broker_.depth(), 0U);
  EXPECT_EQ(store_.applies, 3U);
  EXPECT_EQ(stored_bytes("k"), "v");
}

// As while a commit waits for a new standby, or a session was forgotten.
TEST_F(WriterQueueTest, AConditionalWriteWaitsForALockedKey) {
  store_.locked_key = "k";
  WriteRequest request = put_request("k", "v");
  request.condition.kind = Condition::Kind::if_absent;
  const Write& write = this->write(request);
  pass(8'000);
  EXPECT_TRUE(write.waits());
  store_.locked_key = {};
  pass(200);
  EXPECT_EQ(write.answer().kind, Kind::created);
  store_.locked_key = "k";
  const Write& too_long = this->write(request);
  pass(10'000);
  EXPECT_EQ(too_long.error().code, ErrorCode::unavailable);
}

TEST_F(WriterQueueTest, AnOvertakenWriteOfALockedKeyIsQueuedAgain) {
  given({put("k", "of another", 400)});
  const Write& write = this->write(waiting(put_request("k", "mine"), 5));
  const Delivery first = delivery();
  EXPECT_EQ(apply(first).verdict, Verdict::superseded);
  EXPECT_EQ(write.answer().kind, Kind::replaced);
  given({put("k", "of another", 90'000)});
  const Write& again = this->write(waiting(put_request("k", "mine again"), 5));
  const Delivery second = delivery();
  store_.locked_key = "k";
  EXPECT_EQ(apply(second).verdict, Verdict::superseded);
  EXPECT_TRUE(again.waits());
  EXPECT_EQ(apply(delivery()).verdict, Verdict::applied);
  EXPECT_EQ(again.answer().kind, Kind::replaced);
}

TEST_F(WriterQueueTest, AConditionalWriteWaitsThroughAFailover) {
  WriteRequest request = put_request("k", "v");
  request.condition = {Condition::Kind::if_absent, {}};
  faulty_.fail_next(1'000, store_down);
  const Write& too_early = write(request);
  pass(8'000);
  const Write& in_time = write(request);
  pass(1'000);
  EXPECT_EQ(too_early.error().code, ErrorCode::unavailable);
  faulty_.fail_next(0, store_down);
  pass(1'000);
  EXPECT_EQ(in_time.answer().kind, Kind::created);
}

// Only while the store is slow
// ------------------------------------------------------------------------------------------

class WriterQueueShortTimeoutTest : public WriterQueueTest {
 protected:
  WriterQueueShortTimeoutTest() : WriterQueueTest({.store_timeout = milliseconds(2'000)}) {}
};

// --store-timeout 2s, as long as --confirm-timeout. The time that the queue took must not count for the store.
TEST_F(WriterQueueShortTimeoutTest, AQueueThatHangsLeavesTimeForTheStore) {
  broker_.hold_confirms();
  const Write& write = this->write(put_request("k", "v"));
  for (int i = 0; i < 50; ++i) pass(100);
  ASSERT_FALSE(write.waits());
  ASSERT_TRUE(write.ended->answer.has_value()) << write.error().message;
  EXPECT_EQ(write.answer().kind, Kind::created);
}

class WriterQueueWhenSlowTest : public WriterQueueTest {
 protected:
  WriterQueueWhenSlowTest() : WriterQueueTest({.queue_when_slow = true}) {}
};

TEST_F(WriterQueueWhenSlowTest, AFastStoreGetsTheWritesItself) {
  EXPECT_EQ(write(put_request("k", "v")).answer().kind, Kind::created);
  EXPECT_EQ(write(async(put_request("k", "w"))).answer().kind, Kind::replaced);
  EXPECT_EQ(broker_.depth(), 0U);
}

TEST_F(WriterQueueWhenSlowTest, AnUnavailableStoreGetsThemByTheQueueUntilItAnswersAgain) {
  faulty_.fail_next(1, store_down);
  const Write& first = write(put_request("k", "1"));
  const Write& second = write(put_request("k", "2"));
  EXPECT_EQ(store_.applies, 1U) << "the second does not try the store";
  for (const Delivery& one : deliveries()) apply(one);
  EXPECT_EQ(first.answer().kind, Kind::created);
  EXPECT_EQ(second.answer().kind, Kind::replaced);
  pass(1'000);
  faulty_.hold();
  const Write& trying = write(put_request("k", "3"));
  write(put_request("other", "v"));
  EXPECT_EQ(deliveries().size(), 1U) << "only one write tries it";
  faulty_.release();
  executor_.run_ready();
  EXPECT_EQ(trying.answer().kind, Kind::replaced);
  EXPECT_EQ(write(put_request("k", "4")).answer().kind, Kind::replaced);
  pass(5'000);
}

// The store gets the write twice. The copy that comes late must not replace what the client wrote after its 202.
TEST_F(WriterQueueWhenSlowTest, AStoreThatHangsMayApplyTheWriteLater) {
  faulty_.hold();
  const Write& write = this->write(async(put_request("k", "old")));
  pass(499);
  EXPECT_TRUE(write.waits());
  pass(1);
  EXPECT_EQ(write.answer().kind, Kind::accepted);
  const Delivery queued = delivery();
  given({put("k", "new", 5'000)});
  faulty_.release();
  executor_.run_ready();
  EXPECT_EQ(apply(queued).verdict, Verdict::superseded);
  EXPECT_EQ(stored_bytes("k"), "new");
}

TEST_F(WriterQueueWhenSlowTest, WithoutAnAnswerAndWithoutTheQueueItIsUnknown) {
  broker_.refuse_publishes(1'000, no_queue);
  faulty_.lose_answers(1);
  store_.after = [this] { faulty_.fail_next(1'000, store_down); };
  const Write& write = this->write(put_request("k", "v"));
  pass(11'000);
  EXPECT_EQ(write.error().code, ErrorCode::outcome_unknown);
  EXPECT_EQ(stored_bytes("k"), "v");
}

TEST_F(WriterQueueWhenSlowTest, AnOvertakenWriteIsSentAgain) {
  given({put("k", "of another", 400)});
  EXPECT_EQ(write(async(put_request("k", "mine"))).answer().kind, Kind::replaced);
  EXPECT_EQ(stored_bytes("k"), "mine");
  EXPECT_EQ(broker_.depth(), 0U);
}

class WriterFailoverWaitTest : public WriterQueueTest {
 protected:
  WriterFailoverWaitTest() : WriterQueueTest({.failover_wait = std::chrono::seconds(15)}) {
    broker_.refuse_publishes(1'000, no_queue);
  }
};

TEST_F(WriterFailoverWaitTest, AWriteOutlastsAFrozenStoreAndTheElectionOfTheQueue) {
  faulty_.fail_next(1'000, {ErrorCode::deadline_exceeded, "the database did not answer in time"});
  const Write& write = this->write(put_request("k", "v"));
  pass(12'000);
  EXPECT_TRUE(write.waits());
  broker_.refuse_publishes(0, no_queue);
  pass(600);
  apply(delivery());
  faulty_.fail_next(0, store_down);
  pass(200);
  EXPECT_EQ(write.answer().kind, Kind::created);
}

TEST_F(WriterFailoverWaitTest, ItIsRefusedAfterThatTime) {
  faulty_.fail_next(1'000, store_down);
  const Write& write = this->write(put_request("k", "v"));
  pass(14'500);
  EXPECT_TRUE(write.waits());
  pass(500);
  EXPECT_EQ(write.error().code, ErrorCode::unavailable);
}

}  // namespace
}  // namespace armazem::test
