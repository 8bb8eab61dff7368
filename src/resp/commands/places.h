// What the geo commands have in common. A place is a member of a sorted set (algorithms/geo.h).
#pragma once

#include <optional>
#include <string_view>

#include "algorithms/geo.h"
#include "resp/commands/call.h"

namespace armazem::resp {

// These two have answered with an error if they return nullopt.
[[nodiscard]] std::optional<geo::Point> parse_point(Reply& reply, std::string_view longitude,
                                                    std::string_view latitude);
// Returns the metres of the unit.
[[nodiscard]] std::optional<double> parse_distance_unit(Reply& reply, std::string_view name);

void reply_point(Reply& reply, geo::Point point);
void reply_distance(Reply& reply, double distance);

}  // namespace armazem::resp
