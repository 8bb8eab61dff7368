#include "resp/tracking/tracker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "adapters/common/feed_events.h"
#include "resp/resp_fixture.h"
#include "resp/tracking/session_tracking.h"
#include "resp/tracking/tracking_hub.h"

namespace armazem::resp {
namespace {

class FeedThatStalls final : public FeedWithListeners {
 public:
  using FeedWithListeners::tell_listeners;
  Task<Result<void>> ready(Deadline /*deadline*/) override { return Task<Result<void>>(Result<void>()); }
  [[nodiscard]] bool is_stalled() const noexcept override { return stalls; }

  bool stalls = false;

 private:
  void add_demand() noexcept override {}
  void remove_demand() noexcept override {}
};

constexpr std::string_view invalidation_of_k = ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n";
constexpr std::string_view invalidation_of_all = ">2\r\n$10\r\ninvalidate\r\n_\r\n";

// Each helper returns what the client gets because of it.
class TrackerTest : public RespTest {
 protected:
  TrackerTest() {
    services_.tracking = &hub_;
    session_.dialect = Dialect::resp3;
  }
  ~TrackerTest() override {
    on_loop([this] { end_tracking(session_); });
  }

  static Version version_at(std::uint64_t ms) { return Version::make(Tick::from_ms(ms), OpId(1)); }

  std::string on_loop(const std::function<void()>& function) {
    io::run_to_end(loops_[0], call_and_settle(function));
    return std::exchange(session_.outlet->push_buffer(), {});
  }
  void track(const TrackingOptions& options) {
    on_loop([&] { EXPECT_EQ(start_tracker(session_, session_.tracker, options, inbox_of(session_)), std::nullopt); });
  }
  void begin_run(bool writes = false) {
    on_loop([&] { session_.tracker->begin_run(writes); });
  }
  std::string end_run(Lines reads, std::vector<KeyLog::Write> writes = {}) {
    KeyLog log{resp::Run()};
    log.reads = std::move(reads);
    log.writes = std::move(writes);
    return on_loop([&] { session_.tracker->end_run(log); });
  }
  std::string read_k() {
    begin_run();
    return end_run({"k"});
  }
  std::string change_k(std::uint64_t ms = 1) {
    const FeedEvent event{.name = "k", .version = version_at(ms)};
    return on_loop([&] { feed_.tell_listeners({&event, 1}); });
  }

  FeedThatStalls feed_;
  TrackingHub hub_{loops_, feed_, transactor_, introspection_.connections};
  Session& session_ = client_.session;

 private:
  // A change needs at most four rounds of the loop, even if each of its steps ends a turn.
  static Task<void> call_and_settle(const std::function<void()>& function) {
    function();
    for (int round = 0; round < 16; ++round) co_await yield_now();
  }
};

TEST_F(TrackerTest, AChangeDuringAReadIsInvalidatedAfterTheAnswer) {
  track({});
  begin_run();
  EXPECT_EQ(change_k(), "");
  EXPECT_EQ(end_run({"k"}), invalidation_of_k);
  EXPECT_EQ(read_k(), "");
}

TEST_F(TrackerTest, ABroadcastThatOvertakesAnAnswerIsRepeated) {
  track({.is_broadcast = true});
  begin_run();
  EXPECT_EQ(change_k(), invalidation_of_k);
  EXPECT_EQ(end_run({"k"}), invalidation_of_k);
}

TEST_F(TrackerTest, AGapInvalidatesEverythingAndTheReadThatIsUnderWay) {
  track({});
  read_k();
  begin_run();
  EXPECT_EQ(on_loop([this] { feed_.report_gap(FeedGap::loss); }), invalidation_of_all);
  EXPECT_EQ(end_run({"k"}), invalidation_of_k);
  EXPECT_EQ(hub_.totals.bytes, 0U);
}

TEST_F(TrackerTest, AStalledFeedInvalidatesEverythingOnceASecond) {
  track({});
  TaskScope scope(loops_[0]);
  const auto tick_at = [&](int ms) {
    return on_loop([&] { hub_.tick(scope, MonotonicTime(std::chrono::milliseconds(ms)), false); });
  };
  EXPECT_EQ(tick_at(0), "");
  feed_.stalls = true;
  EXPECT_EQ(tick_at(1000), invalidation_of_all);
  EXPECT_EQ(tick_at(1200), "");
  EXPECT_EQ(tick_at(2000), invalidation_of_all);
}

TEST_F(TrackerTest, ALoopThatFallsBehindInvalidatesEverything) {
  track({});
  const std::vector<FeedEvent> half(queued_changes_bytes_max / sizeof(ChangedKey) / 2, {.name = "other"});
  const auto overflow = [&] {
    feed_.tell_listeners(half);
    feed_.tell_listeners(half);
  };
  EXPECT_EQ(on_loop(overflow), invalidation_of_all);
}

TEST_F(TrackerTest, AFullInboxInvalidatesEverything) {
  track({});
  const std::string name(1000, 'x');
  const auto overflow = [&] {
    for (std::size_t i = 0; i <= waiting_invalidations_bytes_max / name.size(); ++i) session_.inbox->add(name);
  };
  EXPECT_EQ(on_loop(overflow), invalidation_of_all);
  EXPECT_EQ(gate_.used(admission::MemoryUse::answers), 0U);
}

TEST_F(TrackerTest, NoLoopSkipsOwnWritesWheneverTheirEventsCome) {
  track({.skips_own_writes = true});
  read_k();
  begin_run(true);
  EXPECT_EQ(change_k(1), "");
  EXPECT_EQ(end_run({}, {{"k", version_at(1)}, {"k", version_at(2)}}), "");
  EXPECT_EQ(change_k(2), "");
  EXPECT_EQ(change_k(3), invalidation_of_k);
}

TEST_F(TrackerTest, NoLoopDoesNotSkipAnotherWriteOfTheSameBatch) {
  track({.skips_own_writes = true});
  read_k();
  begin_run(true);
  change_k(1);
  change_k(2);
  EXPECT_EQ(end_run({}, {{"k", version_at(2)}}), invalidation_of_k);
}

TEST_F(TrackerTest, AWriteThatHangsDoesNotHoldInvalidationsBack) {
  track({.skips_own_writes = true});
  read_k();
  begin_run(true);
  change_k();
  EXPECT_EQ(on_loop([this] { sweep_tracking(session_, MonotonicClock::now() + std::chrono::seconds(1)); }),
            invalidation_of_k);
}

TEST(PrefixesTest, AShorterPrefixReplacesLongerOnes) {
  Prefixes prefixes;
  for (const char* const prefix : {"ab", "ac", "bc", "a", "ad"}) prefixes.add(prefix);
  EXPECT_THAT(prefixes.all(), testing::ElementsAre("a", "bc"));
  EXPECT_EQ(prefixes.match("az"), "a");
  EXPECT_EQ(prefixes.match("b"), std::nullopt);
  EXPECT_EQ(prefixes.overlap("b"), "bc");
}

}  // namespace
}  // namespace armazem::resp
