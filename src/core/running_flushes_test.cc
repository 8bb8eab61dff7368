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

  RunningFlushes flushes_;
  const std::vector<KeyRange> narrow_{{"b", "c"}};
  const std::vector<KeyRange> wide_{{"a", "d"}};
};

TEST_F(RunningFlushesTest, TheNewestFlushOfARangeDoomsWhatIsNotNewer) {
  flushes_.add_or_renew(narrow_, Tick(20), 0);
  flushes_.add_or_renew(wide_, Tick(10), 0);
  EXPECT_EQ(doom("b", 5), Tick(20));
  EXPECT_EQ(doom("b", 20), Tick(20));
  EXPECT_EQ(doom("b", 21), std::nullopt);
  EXPECT_EQ(doom("c", 5), Tick(10));
  EXPECT_EQ(doom("d", 5), std::nullopt);
}

TEST_F(RunningFlushesTest, AnEarlierFlushNeitherWeakensNorEndsALaterOne) {
  flushes_.add_or_renew(narrow_, Tick(20), 0);
  flushes_.add_or_renew(narrow_, Tick(10), 0);
  flushes_.finish(narrow_, Tick(10));
  flushes_.finish(wide_, Tick(20));
  EXPECT_EQ(doom("b", 15), Tick(20));
  flushes_.finish(narrow_, Tick(20));
  EXPECT_TRUE(flushes_.empty());
}

TEST_F(RunningFlushesTest, AnEntryExpiresUnlessItIsRenewed) {
  flushes_.add_or_renew(narrow_, Tick(20), 0);
  EXPECT_EQ(doom("b", 5, RunningFlushes::lease_ms), std::nullopt);
  flushes_.add_or_renew(narrow_, Tick(20), 1);
  EXPECT_EQ(doom("b", 5, RunningFlushes::lease_ms), Tick(20));
}

TEST_F(RunningFlushesTest, ACutEntryDoomsNothing) {
  flushes_.add_or_renew(narrow_, Tick(20), 0);
  const std::string bytes = flushes_.encode();
  for (std::size_t size = 0; size < bytes.size(); ++size) EXPECT_TRUE(RunningFlushes(bytes.substr(0, size), 0).empty());
}

}  // namespace
}  // namespace armazem
