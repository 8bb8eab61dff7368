#include "core/running_flushes.h"

#include <gtest/gtest.h>

namespace armazem {
namespace {

class RunningFlushesTest : public testing::Test {
 protected:
  // Asks the stored form about a value that was written at this tick.
  [[nodiscard]] std::optional<Tick> doom(std::string_view key, std::uint64_t tick, std::uint64_t now_ms = 0) const {
    Record record;
    record.version = Version::make(Tick(tick), OpId(1));
    return RunningFlushes(flushes_.encode(), now_ms).doom_of(key, record);
  }

  void begin(const std::vector<KeyRange>& ranges, std::uint64_t tick) {
    flushes_.hold({ranges, Tick(1)});
    EXPECT_TRUE(flushes_.begin({ranges, Tick(1)}, Tick(tick)));
  }
  void set_time(std::uint64_t now_ms) { flushes_ = RunningFlushes(flushes_.encode(), now_ms); }
  [[nodiscard]] std::vector<KeyRange> orphaned() const {
    return flushes_.orphan().value_or(RunningFlushes::Flush()).ranges;
  }

  RunningFlushes flushes_;
  const std::vector<KeyRange> narrow_{{"b", "c"}};
  const std::vector<KeyRange> wide_{{"a", "d"}};
};

TEST_F(RunningFlushesTest, TheNewestFlushOfARangeDoomsWhatIsNotNewer) {
  begin(narrow_, 20);
  begin(wide_, 10);
  EXPECT_EQ(doom("b", 5), Tick(20));
  EXPECT_EQ(doom("b", 20), Tick(20));
  EXPECT_EQ(doom("b", 21), std::nullopt);
  EXPECT_EQ(doom("c", 5), Tick(10));
  EXPECT_EQ(doom("d", 5), std::nullopt);
}

TEST_F(RunningFlushesTest, AnEarlierFlushNeitherWeakensNorEndsALaterOne) {
  begin(narrow_, 20);
  begin(narrow_, 10);
  flushes_.finish({narrow_, Tick(10)});
  flushes_.finish({wide_, Tick(20)});
  EXPECT_EQ(doom("b", 15), Tick(20));
  flushes_.finish({narrow_, Tick(20)});
  EXPECT_TRUE(flushes_.empty());
}

TEST_F(RunningFlushesTest, AnEntryExpiresUnlessItIsRenewed) {
  begin(narrow_, 20);
  EXPECT_EQ(doom("b", 5, RunningFlushes::lease_ms), std::nullopt);
  set_time(1);
  flushes_.renew({narrow_, Tick(20)});
  EXPECT_EQ(doom("b", 5, RunningFlushes::lease_ms), Tick(20));
}

TEST_F(RunningFlushesTest, ARenewalBringsNoFinishedFlushBack) {
  begin(narrow_, 10);
  begin(narrow_, 20);
  flushes_.finish({narrow_, Tick(20)});
  flushes_.renew({narrow_, Tick(10)});
  EXPECT_TRUE(flushes_.empty());
}

TEST_F(RunningFlushesTest, AHoldDoomsNothingAndOutlivesOtherFlushes) {
  flushes_.hold({narrow_, Tick(10)});
  begin(narrow_, 20);
  flushes_.finish({narrow_, Tick(20)});
  set_time(RunningFlushes::hold_ms - 1);
  EXPECT_TRUE(flushes_.holds("b"));
  EXPECT_FALSE(flushes_.holds("c"));
  EXPECT_EQ(doom("b", 5), std::nullopt);
}

TEST_F(RunningFlushesTest, NoFlushBeginsAfterItsHoldHasEnded) {
  flushes_.hold({narrow_, Tick(10)});
  set_time(RunningFlushes::hold_ms);
  EXPECT_FALSE(flushes_.begin({narrow_, Tick(10)}, Tick(20)));
  EXPECT_TRUE(flushes_.empty());
}

TEST_F(RunningFlushesTest, SilentFlushesAreTakenOverInTurns) {
  begin(narrow_, 10);
  begin(wide_, 20);
  EXPECT_FALSE(flushes_.orphan());
  set_time(RunningFlushes::silence_ms);
  EXPECT_EQ(orphaned(), narrow_);
  flushes_.renew({narrow_, Tick(10)});
  set_time(3 * RunningFlushes::silence_ms);
  EXPECT_EQ(orphaned(), wide_);
}

TEST_F(RunningFlushesTest, ACutEntryDoomsNothing) {
  begin(narrow_, 20);
  const std::string bytes = flushes_.encode();
  for (std::size_t size = 0; size < bytes.size(); ++size) EXPECT_TRUE(RunningFlushes(bytes.substr(0, size), 0).empty());
}

}  // namespace
}  // namespace armazem
