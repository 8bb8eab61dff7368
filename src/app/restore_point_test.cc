#include "app/restore_point.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>

#include "core/calendar.h"

namespace armazem {
namespace {

// It is 15:00 on 29 December 2026 in UTC, and three hours earlier in the local zone.
std::string restore_point_of(std::string_view text) {
  ::setenv("TZ", "BRT3", 1);
  ::tzset();
  const Result<archive::RestorePoint> point = parse_restore_point(text, 1'798'556'400'000);
  if (!point) return "refused";
  return point->time_ms ? rfc3339(*point->time_ms) : "object " + std::to_string(point->number.value_or(0));
}

TEST(RestorePoint, HasManySpellings) {
  for (const char* const text :
       {"2026-12-29T12:03:00Z", "2026-12-29T12:03:00.000Z", "2026-12-29 13:03:00 +0100", "2026-12-29 12:03 UTC",
        "2026-12-29 09:03", " 9:03 ", "today 09:03:00", "12:03Z", "177m ago", "177 Minutes ago", "10620 secs ago",
        "1798545780", "@1798545780", "1798545780000"}) {
    EXPECT_EQ(restore_point_of(text), "2026-12-29T12:03:00.000Z") << text;
  }
  EXPECT_EQ(restore_point_of("yesterday 23:30"), "2026-12-29T02:30:00.000Z");
  EXPECT_EQ(restore_point_of("2026-12-28"), "2026-12-28T03:00:00.000Z");
  EXPECT_EQ(restore_point_of("12345"), "object 12345");
  EXPECT_EQ(restore_point_of("00000001/2345"), "object 12345");
}

TEST(RestorePoint, HasMilliseconds) {
  for (const char* const text : {"2026-12-29 09:03:07.412", "2026-12-29T13:03:07.412+01:00", "1798545787.412",
                                 "@1798545787.412999", "2026-12-29T12:03:07,412345678Z"}) {
    EXPECT_EQ(restore_point_of(text), "2026-12-29T12:03:07.412Z") << text;
  }
}

TEST(RestorePoint, IsNeverGuessed) {
  for (const char* const text : {"",
                                 "0",
                                 "ago",
                                 "10m",
                                 "1 month ago",
                                 "01/02/2026",
                                 "2026-02-30 10:00",
                                 "yesterday 13:03 am",
                                 "2026-12-29 09:03 CET",
                                 "14:00",
                                 "Dec 29 09:03:07",
                                 "14.03",
                                 "2026-12-28 25:00",
                                 "9999-12-28T10:00Z",
                                 "1969-12-28T10:00Z",
                                 "2027-01-01T00:00:00Z",
                                 "2026-12-28 14:03 07",
                                 "2026-12-28 14:03:99",
                                 "2026-12-28 14:3",
                                 "2026-12-28 14:03 +99"}) {
    EXPECT_EQ(restore_point_of(text), "refused") << text;
  }
}

}  // namespace
}  // namespace armazem
