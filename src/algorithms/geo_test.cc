#include "algorithms/geo.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <limits>

namespace armazem::geo {
namespace {

TEST(Geo, HasTheNumbersOfTheDocumentationOfRedis) {
  EXPECT_EQ(score_of({13.361389, 38.115556}), 3479099956230698U);
  const Point palermo = point_of(3479099956230698);
  EXPECT_EQ(geohash_of(palermo), "sqc8b49rny0");
  EXPECT_NEAR(metres_between(palermo, point_of(3479447370796909)), 166274.1516, 1e-4);
}

TEST(Geo, AnyScoreIsAPoint) {
  constexpr double infinity = std::numeric_limits<double>::infinity();
  for (const double score : {-infinity, -1.0, 0.5, 1e17, infinity}) EXPECT_TRUE(is_valid(point_of(score)));
}

// Returns how many points of a grid around the area lie inside.
int check_cover(const Area& area, double degrees) {
  const std::vector<ScoreRange> ranges = area.cover();
  EXPECT_LE(ranges.size(), 17U);
  int inside = 0;
  for (int x = -12; x <= 12; ++x) {
    for (int y = -6; y <= 6; ++y) {
      const Point point{std::remainder(area.centre.longitude + x * std::abs(x) * degrees, 360),
                        std::clamp(area.centre.latitude + y * degrees, -85.05112878, 85.05112878)};
      const std::uint64_t score = score_of(point);
      if (!area.metres_to(point_of(static_cast<double>(score)))) continue;
      ++inside;
      const auto has_it = [score](ScoreRange range) { return range.begin <= score && score < range.end; };
      EXPECT_EQ(std::ranges::count_if(ranges, has_it), 1) << point.longitude << " " << point.latitude;
    }
  }
  return inside;
}

TEST(Geo, TheCoverHasEachPointOnceAlsoAtThePolesAndTheDateLine) {
  for (const double longitude : {-180.0, -0.0001, 77.7, 179.9, 180.0}) {
    for (const double latitude : {-85.05112878, -60.0, 0.0, 45.0, 84.0}) {
      for (const double metres : {2.0, 900.0, 7e4, 7e5, 6e6, 3e7, std::numeric_limits<double>::infinity()}) {
        const double degrees = std::min(metres / 5e5, 15.0);
        EXPECT_GT(check_cover({{longitude, latitude}, false, metres}, degrees), 0);
        EXPECT_GT(check_cover({{longitude, latitude}, true, 0, 2 * metres, metres}, degrees), 0);
      }
    }
  }
}

}  // namespace
}  // namespace armazem::geo
