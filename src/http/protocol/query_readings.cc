#include "http/protocol/query_readings.h"

#include <utility>

#include "core/text.h"

namespace armazem::http {
namespace {

bool encodes_one_of(std::string_view query, std::string_view characters) noexcept {
  for (std::size_t at = query.find('%'); at != query.npos && at + 2 < query.size(); at = query.find('%', at + 1)) {
    const int high = hex_value(query[at + 1]);
    const int low = hex_value(query[at + 2]);
    if (high >= 0 && low >= 0 && characters.contains(static_cast<char>(high * 16 + low))) return true;
  }
  return false;
}

std::string with_spaces(std::string_view query) {
  std::string spaced;
  for (const char c : query) {
    if (c == '+') {
      spaced.append("%20");
    } else {
      spaced.push_back(c);
    }
  }
  return spaced;
}

}  // namespace

QueryReadings readings_of(std::string_view query) {
  std::string literal(query);
  if (!query.contains('+') || encodes_one_of(query, " ")) return {std::move(literal), std::nullopt};
  if (encodes_one_of(query, "+")) return {with_spaces(query), std::nullopt};
  if (encodes_one_of(query, "/:@,;")) return {with_spaces(query), std::move(literal)};
  return {std::move(literal), with_spaces(query), !query.contains('/')};
}

}  // namespace armazem::http
