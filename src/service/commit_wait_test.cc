// When a writer with a shared time answers (docs/design/versions.md).
#include "core/time_bounds.h"
#include "service/cluster_fixture.h"

namespace armazem::test {
namespace {

class CommitWaitTest : public ClusterTest {
 protected:
  // The answer of the store takes this long, so its time is uncertain by as much.
  void read_store(milliseconds round_trip, std::uint64_t store_ahead_ms = 0) {
    const MonotonicTime asked = time_.now();
    const std::uint64_t shown_us = (time_.wall_ms() + store_ahead_ms) * 1000;
    executor_.pass(round_trip);
    bounds_.observe(shown_us, asked);
  }
  // It notes in `took_` how long the write has waited.
  WriteAnswer write(WriteRequest request) {
    const MonotonicTime begun = time_.now();
    const WriteResult result = executor_.run(writer_.write(std::move(request)));
    took_ = std::chrono::round<milliseconds>(time_.now() - begun);
    return result.answer.value();
  }
  static WriteRequest without_waiting() {
    WriteRequest request = put_request("k", "v");
    request.respond_async = true;
    return request;
  }

  TimeBounds bounds_{time_};
  HybridClock clock_{time_, &bounds_};
  MemoryQueue broker_{{}, time_};
  TestServer server_{store_, nullptr, broker_, executor_, time_};
  Writer writer_{server_.batcher, &server_.enqueuer, clock_, server_.ops, time_};
  milliseconds took_{0};
};

TEST_F(CommitWaitTest, AnAcceptedWriteWaitsOutTheUncertainty) {
  read_store(milliseconds(40));
  const WriteAnswer answer = write(without_waiting());
  EXPECT_EQ(answer.kind, WriteAnswer::Kind::accepted);
  EXPECT_EQ(took_, milliseconds(40));
  EXPECT_EQ(clock_.wait_to_answer(answer.version.tick()), std::nullopt);
}

TEST_F(CommitWaitTest, ACallerWithSeveralWritesWaitsOnlyForAVersionThatTheStoreGave) {
  read_store(milliseconds(40));
  WriteRequest request = put_request("k", "v");
  request.caller_waits_for_time = true;
  request.condition.kind = Condition::Kind::if_absent;
  EXPECT_EQ(write(request).kind, WriteAnswer::Kind::created);
  EXPECT_EQ(took_, milliseconds(0));

  Mutation ahead = put("k", "of another server", 1);
  ahead.version = Version::make(Tick::from_ms(time_.wall_ms() + 300), OpId(77));
  given({ahead});
  request.condition.kind = Condition::Kind::if_present;
  EXPECT_GT(write(request).version, ahead.version);
  EXPECT_GE(took_, milliseconds(300));
}

TEST_F(CommitWaitTest, WritesBypassTheQueueWhileTheTimeIsDisputed) {
  read_store(milliseconds(1));
  read_store(milliseconds(1), 60'000);
  EXPECT_EQ(write(without_waiting()).kind, WriteAnswer::Kind::created);
  read_store(milliseconds(1));
  EXPECT_EQ(write(without_waiting()).kind, WriteAnswer::Kind::accepted);
}

}  // namespace
}  // namespace armazem::test
