#include "adapters/rocksdb/loop_time.h"

#include <gtest/gtest.h>

namespace armazem::rocks {
namespace {

struct SetClock {
  static inline MonotonicTime time;
  static MonotonicTime now() noexcept { return time; }
};

int lookups_of_256(std::size_t value_bytes, std::chrono::microseconds each) {
  int lookups = 0;
  for (LoopTime loop; lookups < 256 && !loop.is_over(); ++lookups) {
    SetClock::time += each;
    loop.add_lookup<SetClock>(value_bytes);
  }
  return lookups;
}

TEST(LoopTime, EndsOnlySlowReads) {
  EXPECT_EQ(lookups_of_256(100, std::chrono::microseconds(20)), 256);
  EXPECT_EQ(lookups_of_256(100, std::chrono::milliseconds(5)), 32);
  EXPECT_EQ(lookups_of_256(1'000'000, std::chrono::milliseconds(50)), 2);
}

}  // namespace
}  // namespace armazem::rocks
