#include "admission/requester.h"

#include <gtest/gtest.h>

#include <deque>
#include <vector>

#include "async/scope.h"
#include "support/run_task.h"

namespace armazem::admission {
namespace {

using std::chrono::milliseconds;

// Requests fill the pool up to 300 bytes, and the overdraft has 400.
class RequesterTest : public testing::Test {
 protected:
  using Verdict = Requester::Verdict;
  struct Link {
    explicit Link(Gate& gate) : requester(gate, stops) {}
    bool stops = false;
    Requester requester;
    Permit permit{requester, MemoryUse::requests};
  };

  void TearDown() override {
    for (Link& link : links_) link.requester.cancel();
    finish();
  }

  Link& holding(std::size_t bytes) {
    EXPECT_TRUE(links_.emplace_back(gate_).permit.grow_to(bytes));
    return links_.back();
  }
  Link& waiting(Link& link, const Request& request = {.bytes = 400}) {
    scope_.spawn(admit(link, request));
    executor_.run_until([&] { return link.requester.is_waiting(); });
    return link;
  }
  Task<void> admit(Link& link, Request request) {
    const bool is_admitted = co_await link.requester.admit(link.permit, request);
    if (is_admitted) admitted_.push_back(&link);
  }
  void await_end_of_wait(const Link& link) {
    executor_.run_until([&] { return !link.requester.is_waiting(); });
  }
  void finish() {
    executor_.run_until([&] { return scope_.running() == 0; });
  }
  // It closes a stalled holder while this request waits, and returns the request's connection once that is served.
  Link& served_after_a_stall(bool only_reads) {
    Link& holder = holding(400);
    Link& link = waiting(holding(0), {.bytes = 400, .only_reads = only_reads});
    waiting(holding(0));
    EXPECT_EQ(sweep_at(10'000, holder, {.is_awaited = true}), Verdict::stalls);
    holder.permit.release();
    await_end_of_wait(link);
    EXPECT_EQ(sweep_at(10'000, link, {}), Verdict::goes_on);
    return link;
  }
  Verdict sweep_at(int time_ms, Link& link, const Requester::Peer& peer) const {
    return link.requester.sweep(begun_ + milliseconds(time_ms), peer);
  }

  const MonotonicTime begun_ = MonotonicClock::now();
  Gate gate_{{.bytes = 800, .wait_max = std::chrono::seconds(600)}};
  std::deque<Link> links_;
  std::vector<Link*> admitted_;
  test::TestExecutor executor_;
  TaskScope scope_{executor_};
};

TEST_F(RequesterTest, EachReleaseWakesTheNextWithoutASweep) {
  Link* holder = &holding(400);
  const std::vector<Link*> line{&waiting(holding(100)), &waiting(holding(100)), &waiting(holding(100))};
  for (Link* const next : line) {
    holder->permit.release();
    await_end_of_wait(*next);
    EXPECT_EQ(next->permit.held(), 400U);
    holder = next;
  }
  EXPECT_EQ(admitted_, line);
}

TEST_F(RequesterTest, WhatCanNeverFitIsRefusedWithTheLimitAndTheSetting) {
  Link& link = holding(0);
  EXPECT_FALSE(executor_.run(link.requester.admit(link.permit, {.bytes = 601})));
  EXPECT_EQ(link.permit.refusal().detail,
            "this needs at least 601 bytes of memory, but may have 600 (--memory-budget)");
}

TEST_F(RequesterTest, TheGateIsShortForAWhileAfterAFailure) {
  holding(600);
  EXPECT_FALSE(gate_.is_short(MonotonicClock::now()));
  EXPECT_FALSE(holding(0).permit.grow_to(300));
  EXPECT_TRUE(gate_.is_short(begun_));
  EXPECT_FALSE(gate_.is_short(MonotonicClock::now() + std::chrono::minutes(1)));
}

TEST_F(RequesterTest, AWaitEndsAtItsDeadlineOrWhenItsClientHasGone) {
  holding(400);
  Link& closed = waiting(holding(0));
  Link& late = waiting(holding(0), {.bytes = 400, .deadline = Deadline::after(begun_, std::chrono::minutes(1))});
  EXPECT_EQ(sweep_at(10'000, closed, {}), Verdict::goes_on);
  EXPECT_EQ(sweep_at(12'000, closed, {.has_closed = true}), Verdict::client_is_gone);
  EXPECT_EQ(sweep_at(60'000, late, {}), Verdict::goes_on);
  finish();
  EXPECT_TRUE(admitted_.empty());
  EXPECT_FALSE(gate_.has_waiters());
  EXPECT_FALSE(late.permit.can_never_fit());
}

TEST_F(RequesterTest, WhileAnybodyWaitsEachSilentHolderIsClosed) {
  holding(400);
  Link& holder = holding(100);
  Link& idle = holding(0);
  EXPECT_EQ(sweep_at(10'000, holder, {.is_awaited = true}), Verdict::goes_on) << "nobody waits";
  Link& waiter = waiting(holding(100));
  EXPECT_EQ(sweep_at(11'000, holder, {.is_awaited = true, .moved_bytes = 1}), Verdict::goes_on);
  EXPECT_EQ(sweep_at(15'999, holder, {.is_awaited = true, .moved_bytes = 1}), Verdict::goes_on);
  EXPECT_EQ(sweep_at(16'000, holder, {.is_awaited = true, .moved_bytes = 1}), Verdict::stalls);
  EXPECT_EQ(sweep_at(30'000, holder, {.moved_bytes = 1}), Verdict::goes_on) << "its command runs";
  EXPECT_EQ(sweep_at(30'000, idle, {.is_awaited = true}), Verdict::goes_on);
  EXPECT_EQ(sweep_at(30'000, waiter, {.is_awaited = true}), Verdict::goes_on);
}

TEST_F(RequesterTest, AClientThatMustRetryCountsAsAWaiter) {
  Link& holder = holding(100);
  gate_.note_retry(begun_ + milliseconds(10'000));
  EXPECT_EQ(sweep_at(10'500, holder, {.is_awaited = true}), Verdict::stalls);
  EXPECT_EQ(sweep_at(11'000, holder, {.is_awaited = true}), Verdict::goes_on);
}

TEST_F(RequesterTest, ASlowHolderOfTheOverdraftHasHalfOfTheOthersTime) {
  Link& holder = holding(400);
  waiting(holding(0));
  EXPECT_EQ(sweep_at(290'000, holder, {.is_awaited = true, .moved_bytes = 1}), Verdict::goes_on);
  EXPECT_EQ(sweep_at(360'000, holder, {.is_awaited = true, .moved_bytes = 2}), Verdict::stalls);
}

TEST_F(RequesterTest, AReaderThatHasWaitedBehindAStallMustReadAtOnce) {
  Link& reader = served_after_a_stall(true);
  EXPECT_EQ(sweep_at(10'099, reader, {.is_awaited = true, .leaves_answer_unread = true}), Verdict::goes_on);
  EXPECT_EQ(sweep_at(10'100, reader, {.is_awaited = true}), Verdict::goes_on) << "its link is slow";
  EXPECT_EQ(sweep_at(10'100, reader, {.is_awaited = true, .leaves_answer_unread = true}), Verdict::stalls);
  reader.requester.note_write();
  EXPECT_EQ(sweep_at(14'000, reader, {.is_awaited = true, .leaves_answer_unread = true}), Verdict::goes_on);
}

TEST_F(RequesterTest, AWriterKeepsItsWholeTime) {
  Link& writer = served_after_a_stall(false);
  EXPECT_EQ(sweep_at(14'000, writer, {.is_awaited = true, .leaves_answer_unread = true}), Verdict::goes_on);
}

}  // namespace
}  // namespace armazem::admission
