// A broker or workers that do not do their part.
#include "core/metrics.h"
#include "service/enqueuer_fixture.h"

namespace armazem::test {
namespace {

TEST_F(EnqueuerTest, WhatGatheredBehindAFailedMessageIsTurnedAwayAtOnce) {
  start({.messages_in_flight_max = 1});
  const Write& sent = submit();
  const Write& behind = submit();
  end(0, maybe_sent);
  EXPECT_EQ(sent.status(), QueueStatus::maybe);
  EXPECT_EQ(behind.status(), QueueStatus::not_queued);
  EXPECT_EQ(messages(), 1U);
  EXPECT_EQ(metric_value("armazem_enqueuer_turned_away_total"), 1U);
  EXPECT_EQ(metric_value("armazem_enqueuer_gathering"), 0U);
}

TEST_F(EnqueuerTest, AfterAFailureOneWriteInAWhileLooksWhetherTheQueueIsBack) {
  start({.probe_interval = milliseconds(500)});
  submit();
  end(0, not_sent);
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
  pass(499);
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
  pass(1);
  const Write& probe = submit();
  EXPECT_TRUE(probe.waits());
  EXPECT_EQ(submit().status(), QueueStatus::not_queued) << "one is enough";
  ASSERT_EQ(messages(), 2U);
  end(1, not_sent);
  pass(499);
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
  pass(1);
  submit();
  ASSERT_EQ(messages(), 3U);
  end(2);
  EXPECT_TRUE(submit().waits());
  EXPECT_TRUE(submit().waits()) << "the queue is back";
}

TEST_F(EnqueuerTest, ANewerConfirmMakesUpForAnOlderFailure) {
  start({.messages_in_flight_max = 2});
  submit();
  submit();
  end(0, maybe_sent);
  end(1);
  EXPECT_TRUE(submit().waits());
}

TEST_F(EnqueuerTest, AServerThatStopsDoesNotWaitForWorkers) {
  start();
  const Write& confirmed = submit(put("a", "v", 1), named(30'000));
  const Write& sent = submit(put("b", "v", 2), named(30'000));
  end(0);
  queue_->stop_waiting();
  executor_.run_ready();
  EXPECT_EQ(confirmed.status(), QueueStatus::confirmed);
  EXPECT_TRUE(sent.waits()) << "it may not be in the queue";
  end(1);
  EXPECT_EQ(sent.status(), QueueStatus::confirmed);
}

TEST_F(EnqueuerTest, ASilentPartitionTurnsWritesAway) {
  start({.messages_in_flight_max = 2, .silence_after = milliseconds(300), .probe_interval = milliseconds(500)});
  const Write& sent = submit();
  submit();
  const Write& gathering = submit();
  pass(300);
  EXPECT_TRUE(gathering.waits());
  pass(1);
  EXPECT_EQ(gathering.status(), QueueStatus::not_queued);
  EXPECT_TRUE(sent.waits()) << "it may be in the queue, so its own end is awaited";
  submit();  // the probe
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
  end(0);
  EXPECT_EQ(submit().status(), QueueStatus::not_queued) << "the other message is as old";
  end(1);
  EXPECT_TRUE(submit().waits());
}

TEST_F(EnqueuerTest, ASilentPartitionTakesWhoInsists) {
  start({.messages_in_flight_max = 1, .silence_after = milliseconds(300), .probe_interval = milliseconds(500)});
  submit();
  pass(301);
  submit();  // the probe
  const Write& write = submit(put("a", "v", 7), insisting(5'000));
  pass(1'000);
  EXPECT_TRUE(write.waits());
  end(0);
  EXPECT_EQ(messages(), 2U) << "sent as soon as the broker answers";
  end(1);
  reply(write);
  EXPECT_EQ(write.status(), QueueStatus::decided);
}

TEST_F(EnqueuerTest, APartitionThatFailedTurnsAwayWhoInsists) {
  start({.messages_in_flight_max = 1, .silence_after = milliseconds(300), .probe_interval = milliseconds(500)});
  submit();
  const Write& gathering = submit(put("a", "v", 7), insisting(5'000));
  end(0, not_sent);
  EXPECT_EQ(gathering.status(), QueueStatus::not_queued);
  EXPECT_EQ(submit(put("b", "v", 8), insisting(5'000)).status(), QueueStatus::not_queued);
}

TEST_F(EnqueuerTest, ASilentPartitionIsProbed) {
  start({.messages_in_flight_max = 3, .silence_after = milliseconds(300), .probe_interval = milliseconds(500)});
  submit();
  pass(301);
  EXPECT_TRUE(submit().waits());
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
  pass(499);
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
  pass(1);
  EXPECT_TRUE(submit().waits());
  EXPECT_EQ(messages(), 3U);
  EXPECT_EQ(submit().status(), QueueStatus::not_queued);
}

TEST_F(EnqueuerTest, SilentWorkersKeepNobodyWaitingWhoDidNotAskForIt) {
  start({.workers_silent_after = milliseconds(1'000)});
  const Write& write = submit(put("a", "v", 1), patient(5'000));
  const Write& asked = submit(put("b", "v", 2), named(5'000));
  end(0);
  end(1);
  pass(1'000);
  EXPECT_TRUE(write.waits());
  pass(1);
  EXPECT_EQ(write.status(), QueueStatus::confirmed);
  EXPECT_TRUE(asked.waits());
  const Write& later = submit(put("c", "v", 3), patient(5'000));
  end(2);
  EXPECT_EQ(later.status(), QueueStatus::confirmed) << "at its confirm";
  EXPECT_EQ(submit(put("e", "v", 5), patient(5'000)).status(), QueueStatus::not_queued) << "one probe is enough";
  const Write& asked_later = submit(put("d", "v", 4), named(5'000));
  end(3);
  EXPECT_TRUE(asked_later.waits());
  pass(4'000);
  EXPECT_EQ(asked.status(), QueueStatus::confirmed);
}

// Whoever finds out that workers are away waits a second; the next one must not have to find out again.
TEST_F(EnqueuerTest, WorkersStaySilentUntilTheyReply) {
  start({.workers_silent_after = milliseconds(1'000)});
  const Write& first = submit();
  end(0);
  pass(1'001);
  EXPECT_EQ(first.status(), QueueStatus::confirmed);
  const Write& second = submit();
  end(1);
  EXPECT_EQ(second.status(), QueueStatus::confirmed) << "no one waits any more, and still no worker has replied";
  pass(60'000);
  const Write& third = submit();
  end(2);
  EXPECT_EQ(third.status(), QueueStatus::confirmed);
  reply(first);  // no one claims it, but it shows that a worker is there
  const Write& fourth = submit();
  end(3);
  EXPECT_TRUE(fourth.waits());
  reply(fourth);
  EXPECT_EQ(fourth.status(), QueueStatus::decided);
}

TEST_F(EnqueuerTest, AnIdleTimeIsNotASilenceOfTheWorkers) {
  start({.workers_silent_after = milliseconds(1'000)});
  const Write& first = submit();
  end(0);
  reply(first);
  pass(3'600'000);
  const Write& second = submit();
  end(1);
  pass(500);
  EXPECT_TRUE(second.waits());
}

TEST_F(EnqueuerTest, RepliesToOthersShowThatWorkersAreThere) {
  start({.workers_silent_after = milliseconds(1'000), .overtaken_after = milliseconds(60'000)});
  const Write& slow = submit();
  end(0);
  for (std::size_t i = 1; i <= 4; ++i) {
    pass(900);
    const Write& other = submit();
    end(i);
    reply(other);
    EXPECT_TRUE(slow.waits());
  }
}

}  // namespace
}  // namespace armazem::test
