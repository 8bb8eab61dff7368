// What a '+' in a query means. Most libraries write a space so (as HTML forms do), but by RFC 3986 it is a plus sign.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace armazem::http {

// Queries for percent_decode, in which '+' is a plus sign.
struct QueryReadings {
  std::string likely;
  std::optional<std::string> other;  // nullopt: the query has one meaning
  bool even = false;                 // nothing in the query speaks for one of the two; `likely` has the plus sign
};

// The rest of the query shows how its writer encodes. Who writes %20 does not write '+' for a space, and who writes %2B
// does not write it for a plus sign. Who encodes '/' or ':' probably encodes a plus sign, too.
[[nodiscard]] QueryReadings readings_of(std::string_view query);

}  // namespace armazem::http
