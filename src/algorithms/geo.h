// Places on a spherical Earth as the scores of a sorted set, with the same numbers as in Redis.
//
// Longitude and latitude are each divided into 2^26 steps, and a score has their bits in turns. So each square of a
// coarser grid is one range of scores.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace armazem::geo {

// Both are in degrees.
struct Point {
  double longitude = 0;
  double latitude = 0;
};

// Latitudes end at about 85 degrees, as in the Web Mercator projection.
[[nodiscard]] bool is_valid(Point point) noexcept;
// The point must be valid.
[[nodiscard]] std::uint64_t score_of(Point point) noexcept;
// Returns a valid point for any score. It is less than half a metre from the one that gave the score.
[[nodiscard]] Point point_of(double score) noexcept;
// Returns the standard geohash with eleven characters, of which the last is always 0.
[[nodiscard]] std::string geohash_of(Point point);
[[nodiscard]] double metres_between(Point a, Point b) noexcept;

struct ScoreRange {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;  // It is not included.
};

// A circle, or a box whose width is measured at the latitude of each point. Lengths are in metres, and may be infinite.
struct Area {
  Point centre;
  bool is_box = false;
  double radius = 0;
  double width = 0;
  double height = 0;

  // Returns the point's distance from the centre, or nullopt if it lies outside.
  [[nodiscard]] std::optional<double> metres_to(Point point) const noexcept;
  // Returns up to 17 ascending ranges with the scores of all points inside, and of some outside.
  [[nodiscard]] std::vector<ScoreRange> cover() const;
};

}  // namespace armazem::geo
