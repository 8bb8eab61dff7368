#include "core/metrics.h"
#include "service/enqueuer_fixture.h"

namespace armazem::test {
namespace {

// Gathering
// -------------------------------------------------------------------------------------------------------------

TEST_F(EnqueuerTest, ASingleMutationIsSentAtOnce) {
  start();
  const Write& write = submit(put("k", "v", 1));
  ASSERT_EQ(messages(), 1U);
  EXPECT_EQ(broker_.messages[0].mutations.size(), 1U);
  EXPECT_EQ(broker_.messages[0].mutations[0].version, write.mutation.version);
  EXPECT_EQ(broker_.messages[0].mutations[0].value.bytes, "v");
  EXPECT_EQ(broker_.messages[0].deadline.time(), time_.now() + EnqueuerOptions{}.confirm_timeout);
  EXPECT_TRUE(write.waits());
}

TEST_F(EnqueuerTest, MutationsGatherWhileAsManyMessagesAsAllowedAreOnTheirWay) {
  start({.messages_in_flight_max = 2});
  submit(put("a", "v", 1));
  submit(put("b", "v", 2));
  submit(put("c", "v", 3));
  submit(put("d", "v", 4));
  EXPECT_EQ(messages(), 2U);
  EXPECT_EQ(metric_value("armazem_enqueuer_gathering"), 2U);
  end(1);
  ASSERT_EQ(messages(), 3U);
  EXPECT_EQ(keys_of(broker_.messages[2]), (Order{"c", "d"}));
  EXPECT_EQ(metric_value("armazem_enqueuer_gathering"), 0U);
  EXPECT_EQ(metric_value("armazem_enqueuer_messages_total"), 3U);
  EXPECT_EQ(metric_value("armazem_enqueuer_mutations_total"), 4U);
}

TEST_F(EnqueuerTest, AMessageHoldsSoManyMutations) {
  start({.message_mutations_max = 2, .messages_in_flight_max = 1});
  for (const char* name : {"first", "a", "b", "c", "d", "e"}) submit(put(name, "v", ++stamps_));
  for (std::size_t i = 0; i < 4; ++i) {
    ASSERT_EQ(messages(), i + 1);
    end(i);
  }
  ASSERT_EQ(messages(), 4U);
  EXPECT_EQ(keys_of(broker_.messages[1]), (Order{"a", "b"}));
  EXPECT_EQ(keys_of(broker_.messages[2]), (Order{"c", "d"}));
  EXPECT_EQ(keys_of(broker_.messages[3]), (Order{"e"}));
}

TEST_F(EnqueuerTest, AMessageHoldsSoManyBytesAndALargeMutationTravelsAlone) {
  const std::string large(1'000, 'x');
  const std::size_t small_bytes = put("a", "v", 1).size_bytes();
  start({.message_bytes_max = 2 * small_bytes, .messages_in_flight_max = 1});
  for (const char* name : {"0", "a", "b", "c"}) submit(put(name, "v", ++stamps_));
  submit(put("L", large, ++stamps_));
  submit(put("d", "v", ++stamps_));
  for (std::size_t i = 0; i < 5; ++i) {
    ASSERT_EQ(messages(), i + 1);
    end(i);
  }
  EXPECT_EQ(keys_of(broker_.messages[1]), (Order{"a", "b"}));
  EXPECT_EQ(keys_of(broker_.messages[2]), (Order{"c"}));
  EXPECT_EQ(keys_of(broker_.messages[3]), (Order{"L"}));
  EXPECT_EQ(keys_of(broker_.messages[4]), (Order{"d"}));
}

TEST_F(EnqueuerTest, EachPartitionHasItsOwnMessages) {
  broker_.partition_count = 3;
  start({.messages_in_flight_max = 1});
  std::vector<std::string> names;
  for (std::size_t partition = 0; partition < 3; ++partition) {
    for (int i = 0; names.size() <= partition; ++i) {
      const std::string name = "key" + std::to_string(i);
      if (partition_of(name, 3) == partition) names.push_back(name);
    }
  }
  for (const std::string& name : names) submit(put(name, "v", ++stamps_));
  ASSERT_EQ(messages(), 3U) << "a partition does not wait for another one";
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(broker_.messages[i].partition, i);
    EXPECT_EQ(keys_of(broker_.messages[i]), (Order{names[i]}));
  }
  // One that fails is nothing to the others.
  end(1, not_sent);
  EXPECT_EQ(submit(put(names[1], "v", ++stamps_)).status(), QueueStatus::not_queued);
  EXPECT_TRUE(submit(put(names[2], "v", ++stamps_)).waits());
}

// How a write ends
// ------------------------------------------------------------------------------------------------------

TEST_F(EnqueuerTest, TheReplyAfterTheConfirmDecides) {
  start();
  const Write& write = submit();
  end(0);
  EXPECT_TRUE(write.waits());
  EXPECT_EQ(metric_value("armazem_enqueuer_waiting_for_reply"), 1U);
  const Outcome outcome = applied_at(write.mutation.version, Effect::replaced);
  reply(write, outcome);
  ASSERT_EQ(write.status(), QueueStatus::decided);
  EXPECT_EQ(write.ended->outcome, outcome);
  EXPECT_EQ(metric_value("armazem_enqueuer_waiting_for_reply"), 0U);
  EXPECT_EQ(metric_value("armazem_enqueuer_replies_total"), 1U);
  EXPECT_EQ(metric_value("armazem_enqueuer_replies_unclaimed_total"), 0U);
}

TEST_F(EnqueuerTest, AReplyMayOvertakeTheConfirm) {
  start();
  const Write& write = submit();
  reply(write);
  ASSERT_EQ(write.status(), QueueStatus::decided);
  end(0);
  EXPECT_EQ(metric_value("armazem_enqueuer_waiting_for_reply"), 0U);
}

TEST_F(EnqueuerTest, AReplyMayOvertakeAFailure) {
  start();
  const Write& write = submit();
  reply(write);
  end(0, maybe_sent);
  EXPECT_EQ(write.status(), QueueStatus::decided);
}

TEST_F(EnqueuerTest, RepliesFindTheirOwnWaiters) {
  start();
  const Write& a = submit(put("a", "v", 1));
  const Write& b = submit(put("b", "v", 2));
  end(0);
  end(1);
  const std::vector<Reply> replies{{b.mutation.version, {Verdict::superseded, {}, {}, version(9, 9), false}},
                                   {version(5, 5), applied_at(version(5, 5))},
                                   {a.mutation.version, applied_at(a.mutation.version)}};
  queue_->on_replies(replies);
  executor_.run_ready();
  EXPECT_EQ(a.ended->outcome.verdict, Verdict::applied);
  EXPECT_EQ(b.ended->outcome.verdict, Verdict::superseded);
  EXPECT_EQ(metric_value("armazem_enqueuer_replies_total"), 3U);
  EXPECT_EQ(metric_value("armazem_enqueuer_replies_unclaimed_total"), 1U);
}

TEST_F(EnqueuerTest, ASecondReplyFindsNobody) {
  start();
  const Write& write = submit();
  end(0);
  reply(write);
  reply(write);
  EXPECT_EQ(metric_value("armazem_enqueuer_replies_unclaimed_total"), 1U);
}

TEST_F(EnqueuerTest, WhenDecisionWaitEndsAConfirmedWriteIsConfirmed) {
  start({.workers_silent_after = milliseconds(60'000)});
  const Write& write = submit(put("k", "v", 1), patient(1'000));
  end(0);
  pass(999);
  EXPECT_TRUE(write.waits());
  pass(1);
  EXPECT_EQ(write.status(), QueueStatus::confirmed);
  EXPECT_EQ(metric_value("armazem_enqueuer_waiting_for_reply"), 0U);
  reply(write);
  EXPECT_EQ(metric_value("armazem_enqueuer_replies_unclaimed_total"), 1U);
}

TEST_F(EnqueuerTest, WithoutDecisionWaitTheConfirmIsAwaitedAndNoMore) {
  start();
  const Write& write = submit(put("k", "v", 1), async());
  pass(100);
  EXPECT_TRUE(write.waits()) << "a write is never accepted before it is durable in the queue";
  end(0);
  EXPECT_EQ(write.status(), QueueStatus::confirmed);
}

TEST_F(EnqueuerTest, DecisionWaitThatEndedBeforeTheConfirmEndsWithIt) {
  start();
  const Write& write = submit(put("k", "v", 1), patient(50));
  pass(100);
  EXPECT_TRUE(write.waits());
  end(0);
  EXPECT_EQ(write.status(), QueueStatus::confirmed);
}

TEST_F(EnqueuerTest, WhatMayBeInTheQueueIsToldFromWhatIsNot) {
  const std::vector<std::pair<ErrorCode, QueueStatus>> statuses{
      {ErrorCode::outcome_unknown, QueueStatus::maybe},
      {ErrorCode::unavailable, QueueStatus::not_queued},
      {ErrorCode::overloaded, QueueStatus::not_queued},
      {ErrorCode::deadline_exceeded, QueueStatus::not_queued}};
  start({.probe_interval = milliseconds(1)});
  for (std::size_t i = 0; i < statuses.size(); ++i) {
    pass(1);
    const Write& write = submit();
    end(i, fail(statuses[i].first, "why"));
    EXPECT_EQ(write.status(), statuses[i].second) << to_string(statuses[i].first);
  }
  EXPECT_EQ(metric_value("armazem_enqueuer_unconfirmed_total"), statuses.size());
}

// Replies that are lost
// -------------------------------------------------------------------------------------------------

TEST_F(EnqueuerTest, LostRepliesEndWhatIsConfirmedAndNothingElse) {
  start({.messages_in_flight_max = 2});
  const Write& confirmed = submit();
  end(0);
  const Write& sending = submit();
  submit();
  const Write& gathering = submit();
  lose_replies();
  EXPECT_EQ(confirmed.status(), QueueStatus::reply_lost);
  EXPECT_TRUE(sending.waits()) << "the queue may not have it";
  EXPECT_TRUE(gathering.waits());
  EXPECT_EQ(metric_value("armazem_enqueuer_waiting_for_reply"), 0U);
}

// It was published under the address that is gone.
TEST_F(EnqueuerTest, WhatWasOnItsWayWhenRepliesWereLostDoesNotWaitForOne) {
  start({.messages_in_flight_max = 1});
  const Write& sending = submit();
  const Write& gathering = submit();
  lose_replies();
  end(0);
  EXPECT_EQ(sending.status(), QueueStatus::reply_lost);
  end(1);
  EXPECT_TRUE(gathering.waits()) << "published under the new address";
  reply(gathering);
  EXPECT_EQ(gathering.status(), QueueStatus::decided);
}

TEST_F(EnqueuerTest, WhatWasOnItsWayWhenRepliesWereLostMayStillFail) {
  start({.messages_in_flight_max = 2});
  const Write& first = submit();
  const Write& second = submit();
  lose_replies();
  end(0, maybe_sent);
  EXPECT_EQ(first.status(), QueueStatus::maybe);
  reply(second);  // by an address that was not gone after all
  EXPECT_EQ(second.status(), QueueStatus::decided);
}

TEST_F(EnqueuerTest, ALaterMessageThatIsDecidedTellsThatAWorkerHangs) {
  start({.messages_in_flight_max = 3});
  const Write& stuck = submit();
  const Write& later = submit();
  const Write& unconfirmed = submit();
  end(0);
  end(1);
  reply(later);
  pass(400);
  EXPECT_TRUE(stuck.waits());
  pass(200);
  EXPECT_EQ(stuck.status(), QueueStatus::reply_lost);
  EXPECT_EQ(metric_value("armazem_enqueuer_overtaken_total"), 1U);
  EXPECT_TRUE(unconfirmed.waits());
}

TEST_F(EnqueuerTest, ABacklogIsWaitedFor) {
  start({.messages_in_flight_max = 2});
  const Write& earlier = submit();
  const Write& later = submit();
  end(0);
  end(1);
  reply(earlier);
  pass(600);
  EXPECT_TRUE(later.waits()) << "nothing behind it has been decided";
}

TEST_F(EnqueuerTest, AMessageIsOnItsWayUntilItsRepliesHaveCome) {
  start({.messages_in_flight_max = 1, .replies_awaited = milliseconds(100)});
  const Write& first = submit();
  end(0);
  submit();
  EXPECT_EQ(messages(), 1U) << "the first is confirmed, not decided";
  reply(first);
  EXPECT_EQ(messages(), 2U);
  end(1);
  submit();
  pass(50);
  EXPECT_EQ(messages(), 2U);
  pass(50);
  EXPECT_EQ(messages(), 3U) << "replies are not waited for without end";
}

TEST_F(EnqueuerTest, OneLargeMessageMayFollowAConfirmedOne) {
  start({.messages_in_flight_max = 1, .early_message_mutations = 2, .replies_awaited = milliseconds(100)});
  const Write& first = submit();
  const Write& second = submit();
  const Write& third = submit();
  EXPECT_EQ(messages(), 1U) << "the first is not confirmed";
  end(0);
  ASSERT_EQ(messages(), 2U);
  end(1);
  reply(first);
  submit();
  EXPECT_EQ(messages(), 2U) << "too small";
  submit();
  ASSERT_EQ(messages(), 3U);
  end(2);
  submit();
  submit();
  EXPECT_EQ(messages(), 3U) << "two are in progress";
  reply(second);
  reply(third);
  EXPECT_EQ(messages(), 4U);
}

// Bounds
// ----------------------------------------------------------------------------------------------------------------

TEST_F(EnqueuerTest, MoreMutationsThanMayGatherAreTurnedAway) {
  start({.messages_in_flight_max = 1, .pending_mutations_max = 2});
  submit();
  EXPECT_TRUE(submit().waits());
  EXPECT_TRUE(submit().waits());
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
  EXPECT_EQ(metric_value("armazem_enqueuer_turned_away_total"), 1U);
  end(0);
  EXPECT_TRUE(submit().waits()) << "there is room again";
}

TEST_F(EnqueuerTest, MoreBytesThanMayGatherAreTurnedAway) {
  const std::size_t bytes = put("k", "v", 1).size_bytes();
  start({.messages_in_flight_max = 1, .pending_bytes_max = 2 * bytes});
  submit();
  EXPECT_TRUE(submit().waits());
  EXPECT_TRUE(submit().waits());
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
  end(0);
  EXPECT_TRUE(submit().waits());
  EXPECT_TRUE(submit().waits());
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
  end(1, not_sent);
  pass(500);
  EXPECT_TRUE(submit().waits()) << "what was turned away takes no room";
}

TEST_F(EnqueuerTest, BoundsAreOverAllPartitions) {
  broker_.partition_count = 2;
  start({.messages_in_flight_max = 1, .pending_mutations_max = 2});
  for (int i = 0; i < 32; ++i) submit(put("key" + std::to_string(i), "v", ++stamps_));
  EXPECT_EQ(messages(), 2U);
  EXPECT_EQ(metric_value("armazem_enqueuer_gathering"), 2U);
}

// The same version twice
// ------------------------------------------------------------------------------------------------ Two requests with
// one Idempotency-Key that were both overtaken are stamped again alike: just above the same record.

TEST_F(EnqueuerTest, ATwinOfAWaitingWriteIsNotSentAndMayBeInTheQueue) {
  start();
  const Write& first = submit(put("k", "v", 1));
  const Write& twin = submit(put("k", "v", 1));
  EXPECT_EQ(twin.status(), QueueStatus::maybe) << "its copy is on the way to the queue";
  EXPECT_EQ(messages(), 1U);
  end(0);
  reply(first);
  EXPECT_EQ(first.status(), QueueStatus::decided);
}

TEST_F(EnqueuerTest, AConfirmIsOfItsOwnMessageOnly) {
  start({.messages_in_flight_max = 1});
  const Write& first = submit(put("k", "v", 1));
  reply(first);
  const Write& twin = submit(put("k", "v", 1), async());
  end(0);
  EXPECT_TRUE(twin.waits());
  ASSERT_EQ(messages(), 2U);
  end(1);
  EXPECT_EQ(twin.status(), QueueStatus::confirmed);
  EXPECT_EQ(metric_value("armazem_enqueuer_waiting_for_reply"), 0U);
}

TEST_F(EnqueuerTest, AFailureIsOfItsOwnMessageOnly) {
  start({.messages_in_flight_max = 2});
  const Write& first = submit(put("k", "v", 1));
  reply(first);
  const Write& twin = submit(put("k", "v", 1));
  ASSERT_EQ(messages(), 2U);
  end(0, not_sent);
  EXPECT_TRUE(twin.waits());
  end(1);
  EXPECT_EQ(metric_value("armazem_enqueuer_waiting_for_reply"), 1U);
  reply(twin);
  EXPECT_EQ(twin.status(), QueueStatus::decided);
  EXPECT_EQ(metric_value("armazem_enqueuer_waiting_for_reply"), 0U);
}

TEST_F(EnqueuerTest, ASecondReplyMayDecideATwinThatStillGathers) {
  start({.messages_in_flight_max = 1});
  const Write& first = submit(put("k", "v", 1));
  reply(first);
  const Write& twin = submit(put("k", "v", 1));
  const Write& other = submit();
  reply(twin);  // the message was delivered twice, so it was answered twice
  EXPECT_EQ(twin.status(), QueueStatus::decided);
  EXPECT_EQ(metric_value("armazem_enqueuer_gathering"), 1U);
  end(0);
  ASSERT_EQ(messages(), 2U);
  ASSERT_EQ(broker_.messages[1].mutations.size(), 1U);
  EXPECT_EQ(broker_.messages[1].mutations[0].version, other.mutation.version);
}

// The end
// ---------------------------------------------------------------------------------------------------------------

TEST_F(EnqueuerTest, CloseEndsEverything) {
  start({.messages_in_flight_max = 1});
  const Write& confirmed = submit();
  end(0);
  const Write& sending = submit();
  const Write& gathering = submit();
  broker_.confirm_all();
  close();
  EXPECT_EQ(messages(), 3U) << "what had gathered is sent";
  for (const Write* write : {&confirmed, &sending, &gathering}) {
    ASSERT_FALSE(write->waits());
    EXPECT_EQ(write->status(), QueueStatus::confirmed);
  }
  EXPECT_EQ(metric_value("armazem_enqueuer_waiting_for_reply"), 0U);
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
  EXPECT_EQ(messages(), 3U);
  close();  // again is nothing
}

TEST_F(EnqueuerTest, CloseEndsWritesThatNamedTheirTimeToo) {
  start();
  const Write& write = submit(put("k", "v", 1), named(30'000));
  end(0);
  close();
  ASSERT_FALSE(write.waits());
  EXPECT_EQ(write.status(), QueueStatus::confirmed);
}

TEST_F(EnqueuerTest, CloseWithNothingToDoReturns) {
  start();
  close();
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
}

}  // namespace
}  // namespace armazem::test
