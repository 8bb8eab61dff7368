#include "algorithms/geo.h"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <string_view>

namespace armazem::geo {
namespace {

constexpr double longitude_max = 180;
constexpr double latitude_max = 85.05112878;
constexpr double pole_latitude = 90;
constexpr double earth_radius = 6372797.560856;  // It is in metres.
constexpr double radians_in_degree = std::numbers::pi / 180;
constexpr double right_angle = std::numbers::pi / 2;

constexpr unsigned step_bits = 26;
constexpr std::int64_t steps = std::int64_t{1} << step_bits;
// The greatest longitude and the greatest latitude are one step beyond the grid.
constexpr ScoreRange edge_scores{std::uint64_t{1} << (2 * step_bits), std::uint64_t{4} << (2 * step_bits)};
constexpr std::int64_t squares_max = 16;

std::int64_t step_of(double degrees, double max) noexcept {
  return static_cast<std::int64_t>(std::floor((degrees + max) / (2 * max) * steps));
}

double middle_of(std::uint64_t step, double max) noexcept {
  const auto border = [max](std::uint64_t at) { return -max + static_cast<double>(at) / steps * (2 * max); };
  return std::clamp((border(step) + border(step + 1)) / 2, -max, max);
}

std::uint64_t interleaved(std::int64_t east, std::int64_t north) noexcept {
  std::uint64_t score = 0;
  for (unsigned bit = 0; bit <= step_bits; ++bit) {
    score |= (static_cast<std::uint64_t>(north) >> bit & 1U) << (2 * bit);
    score |= (static_cast<std::uint64_t>(east) >> bit & 1U) << (2 * bit + 1);
  }
  return score;
}

std::uint64_t even_bits_of(std::uint64_t word) noexcept {
  std::uint64_t bits = 0;
  for (unsigned bit = 0; bit < 32; ++bit) bits |= (word >> (2 * bit) & 1U) << bit;
  return bits;
}

double metres_between_latitudes(Point a, Point b) noexcept {
  return earth_radius * std::fabs(b.latitude * radians_in_degree - a.latitude * radians_in_degree);
}

// Returns how many degrees the area reaches from its centre, at most.
Point reach_of(const Area& area) noexcept {
  const double latitude = std::fabs(area.centre.latitude) * radians_in_degree;
  const double north = std::min((area.is_box ? area.height / 2 : area.radius) / earth_radius, std::numbers::pi);
  double east = std::numbers::pi;
  if (area.is_box) {
    const double furthest = std::min(latitude + north, latitude_max * radians_in_degree);
    const double sine = std::sin(std::min(area.width / 4 / earth_radius, right_angle)) / std::cos(furthest);
    east = 2 * std::asin(std::min(sine, 1.0));
  } else if (latitude + north < right_angle) {
    east = std::asin(std::min(std::sin(north) / std::cos(latitude), 1.0));
  }
  return {east / radians_in_degree, north / radians_in_degree};
}

// These steps of one axis include `last`.
struct Steps {
  std::int64_t first = 0;
  std::int64_t last = 0;

  [[nodiscard]] std::int64_t count() const noexcept { return last - first + 1; }
  [[nodiscard]] Steps coarser() const noexcept { return {first >> 1, last >> 1}; }
};

// One more step on each side makes up for rounding.
Steps steps_around(double centre, double reach, double max) noexcept {
  return {step_of(centre - reach, max) - 1, step_of(centre + reach, max) + 1};
}

}  // namespace

bool is_valid(Point point) noexcept {
  return std::fabs(point.longitude) <= longitude_max && std::fabs(point.latitude) <= latitude_max;
}

std::uint64_t score_of(Point point) noexcept {
  return interleaved(step_of(point.longitude, longitude_max), step_of(point.latitude, latitude_max));
}

Point point_of(double score) noexcept {
  const auto bits = static_cast<std::uint64_t>(std::clamp(score, 0.0, 0x1p63));
  return {middle_of(even_bits_of(bits >> 1U), longitude_max), middle_of(even_bits_of(bits), latitude_max)};
}

std::string geohash_of(Point point) {
  constexpr std::string_view digits = "0123456789bcdefghjkmnpqrstuvwxyz";
  constexpr unsigned digit_bits = 5;
  const auto bits = interleaved(step_of(point.longitude, longitude_max), step_of(point.latitude, pole_latitude));
  std::string text;
  for (unsigned left = 2 * step_bits; left >= digit_bits; left -= digit_bits) {
    text.push_back(digits[(bits >> (left - digit_bits)) % digits.size()]);
  }
  return text + '0';
}

// This is the haversine formula.
double metres_between(Point a, Point b) noexcept {
  const double east = std::sin((b.longitude * radians_in_degree - a.longitude * radians_in_degree) / 2);
  if (east == 0) return metres_between_latitudes(a, b);
  const double from = a.latitude * radians_in_degree;
  const double to = b.latitude * radians_in_degree;
  const double north = std::sin((to - from) / 2);
  const double haversine = north * north + std::cos(from) * std::cos(to) * east * east;
  return 2 * earth_radius * std::asin(std::sqrt(std::min(haversine, 1.0)));
}

std::optional<double> Area::metres_to(Point point) const noexcept {
  if (is_box && (metres_between_latitudes(centre, point) > height / 2 ||
                 metres_between(point, {centre.longitude, point.latitude}) > width / 2)) {
    return std::nullopt;
  }
  const double metres = metres_between(centre, point);
  return is_box || metres <= radius ? std::optional(metres) : std::nullopt;
}

std::vector<ScoreRange> Area::cover() const {
  const Point reach = reach_of(*this);
  Steps east = steps_around(centre.longitude, reach.longitude, longitude_max);
  Steps north = steps_around(centre.latitude, reach.latitude, latitude_max);
  north = {std::max<std::int64_t>(north.first, 0), std::min(north.last, steps - 1)};
  unsigned level = 0;
  for (; east.count() * north.count() > squares_max; ++level) {
    east = east.coarser();
    north = north.coarser();
  }
  std::vector<std::uint64_t> squares;
  for (std::int64_t x = east.first; x <= east.last; ++x) {
    const std::int64_t around_the_earth = x & ((steps >> level) - 1);
    for (std::int64_t y = north.first; y <= north.last; ++y) squares.push_back(interleaved(around_the_earth, y));
  }
  std::ranges::sort(squares);
  std::vector<ScoreRange> ranges;
  for (const std::uint64_t square : squares) {
    const ScoreRange range{square << (2 * level), (square + 1) << (2 * level)};
    if (!ranges.empty() && ranges.back().end >= range.begin) ranges.back().end = range.end;
    else ranges.push_back(range);
  }
  ranges.push_back(edge_scores);
  return ranges;
}

}  // namespace armazem::geo
