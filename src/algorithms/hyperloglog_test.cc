#include "algorithms/hyperloglog.h"

#include <gtest/gtest.h>

#include <limits>

namespace armazem {
namespace {

using Check = HyperLogLog::Check;

TEST(HyperLogLog, EstimatesTheSameInBothForms) {
  for (const int elements : {0, 1, 100, 1'000, 200'000}) {
    HyperLogLog counter;
    for (int i = 0; i < elements; ++i) counter.add(std::to_string(i));
    EXPECT_NEAR(static_cast<double>(counter.count()), elements, 0.03 * elements);
    const std::string stored = counter.encode();
    EXPECT_EQ(stored.size() == 12'304, elements > 1'000);
    HyperLogLog copy;
    ASSERT_EQ(copy.merge(stored), Check::valid);
    EXPECT_EQ(copy.count(), counter.count());
    EXPECT_EQ(copy.add("0"), elements == 0);
  }
}

TEST(HyperLogLog, ADenseValueGivesTheSameWithoutBeingUnpacked) {
  HyperLogLog unpacked;
  EXPECT_FALSE(DenseHyperLogLog::of(unpacked.encode()));
  std::string stored = std::string("HYLL\0", 5) + std::string(12'299, '\0');
  ASSERT_EQ(unpacked.merge(stored), Check::valid);
  for (int round = 0; round < 100; ++round) {
    std::optional<DenseHyperLogLog> dense = DenseHyperLogLog::of(stored);
    ASSERT_TRUE(dense);
    for (int i = 0; i < round * 20; ++i) {
      const std::string element = std::to_string(round * 1'000 + i);
      ASSERT_EQ(dense->add(element), unpacked.add(element));
    }
    ASSERT_EQ(dense->count(), unpacked.count());
    stored = dense->encode();
    ASSERT_EQ(stored, unpacked.encode());
  }
}

TEST(HyperLogLog, RunsMustCoverExactlyAllRegisters) {
  const std::string header = HyperLogLog().encode().substr(0, 16);
  EXPECT_EQ(HyperLogLog().merge(header + "\x7f\xfe\x80"), Check::valid);
  for (const char* const runs : {"", "\x7f", "\x7f\xfe", "\x7f\xfe\x81", "\x7f\xff\x80", "\x7f\xff\x7f\xff"}) {
    EXPECT_EQ(HyperLogLog().merge(header + runs), Check::malformed);
  }
}

TEST(HyperLogLog, ADenseValueMayHaveAnyRegistersButOnlyOneSize) {
  std::string stored = std::string("HYLL\0", 5) + std::string(12'299, '\xff');
  HyperLogLog full;
  ASSERT_EQ(full.merge(stored), Check::valid);
  EXPECT_EQ(full.count(), std::numeric_limits<std::int64_t>::max());
  stored.pop_back();
  EXPECT_EQ(full.merge(stored), Check::other_value);
  EXPECT_EQ(full.merge("HYLL"), Check::other_value);
}

}  // namespace
}  // namespace armazem
