// The query of a list, a count or a delete of many keys.
#include <algorithm>
#include <map>
#include <utility>

#include "core/collection.h"
#include "core/list_cursor.h"
#include "core/text.h"
#include "http/handlers/handlers.h"
#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"
#include "http/server/access.h"

namespace armazem::http {
namespace {

std::optional<Problem> decode_prefix(std::string_view name, std::string_view encoded, std::string& into) {
  auto decoded = decode_parameter(encoded);
  if (!decoded) {
    return Problem{"percent-encoding-invalid",
                   "a '%' in the " + std::string(name) + " is not followed by two hex digits"};
  }
  if (decoded->size() > limits::key_bytes_max) {
    return Problem{"query-invalid", "the " + std::string(name) + " is longer than a key may be"};
  }
  into = std::move(*decoded);
  return std::nullopt;
}

std::optional<Problem> parse_types(std::string_view encoded, unsigned& into) {
  const std::string names = decode_parameter(encoded).value_or("");
  Problem unknown{"query-invalid", "'type' is string, hash, set, list, zset or stream, or several with commas"};
  for (const std::string_view name : split(names, ',')) {
    const auto* const row = std::ranges::find(shape_rows, name, &ShapeRow::name);
    if (row == shape_rows.end()) return unknown;
    into |= 1U << static_cast<unsigned>(row->shape);
  }
  return into == 0 ? std::optional(unknown) : std::nullopt;
}

std::optional<Problem> parse_filter(std::optional<std::string_view> match, std::optional<std::string_view> types,
                                    ListQuery& into) {
  if (auto problem = match ? decode_prefix("pattern", *match, into.match.emplace()) : std::nullopt) return problem;
  if (auto problem = types ? parse_types(*types, into.shapes) : std::nullopt) return problem;
  if (!into.has_filter() || (into.keys_only && into.delimiter.empty())) return std::nullopt;
  return Problem{"query-invalid", "'match' and 'type' need 'keys_only', and do not go with 'delimiter' or 'count'"};
}

}  // namespace

bool has_only_prefix(const ListQuery& query) {
  return query ==
         ListQuery{.prefix = query.prefix, .after = query.after, .limit = {}, .delimiter = {}, .count = query.count};
}

std::optional<Problem> parse_list_query(std::string_view query, ListQuery& into) {
  const auto invalid = [](std::string detail) { return Problem{"query-invalid", std::move(detail)}; };
  std::map<std::string_view, std::optional<std::string_view>> given{
      {"prefix", {}},    {"after", {}},         {"limit", {}}, {"values", {}}, {"delimiter", {}},
      {"keys_only", {}}, {"prefixes_only", {}}, {"count", {}}, {"match", {}},  {"type", {}}};
  while (!query.empty()) {
    const auto [name, value] = take_parameter(query);
    const auto parameter = given.find(name);
    if (parameter == given.end()) {
      return invalid(
          "a list understands prefix, after, limit, keys_only, values, delimiter, prefixes_only, count, match and type, "
          "joined by '&'");
    }
    if (parameter->second) return invalid("the parameter '" + std::string(name) + "' appears twice");
    parameter->second = value.value_or("");
    const bool is_flag = name.ends_with("_only") || name == "count";
    if (is_flag && !parse_flag(value.value_or(""))) return invalid("'" + std::string(name) + "' is true or false");
  }
  const auto is_set = [&given](std::string_view flag) { return parse_flag(given[flag].value_or("false")) == true; };
  into.keys_only = is_set("keys_only");
  into.prefixes_only = is_set("prefixes_only");
  into.count = is_set("count");
  if (auto problem = decode_prefix("prefix", given["prefix"].value_or(""), into.prefix)) return problem;
  if (auto problem = decode_prefix("delimiter", given["delimiter"].value_or(""), into.delimiter)) return problem;
  if (given["delimiter"] && (into.delimiter.empty() || !is_utf8(into.delimiter))) {
    return invalid("'delimiter' is one character or more of UTF-8");
  }
  if (const std::string_view after = given["after"].value_or(""); !after.empty()) {
    into.after = decode_list_cursor(into.prefix, after);
    if (!into.after) {
      return Problem{"cursor-invalid", "'after' takes the 'next' of a page of the same prefix, as it came"};
    }
  }
  if (const auto limit = given["limit"]) {
    const std::int64_t entries = parse_whole_number(*limit).value_or(0);
    into.limit = static_cast<std::size_t>(entries);
    if (entries < 1 || std::cmp_greater(entries, limits::scan_entries_max)) {
      return invalid("'limit' is a number from 1 to " + std::to_string(limits::scan_entries_max));
    }
  }
  if (into.prefixes_only && into.delimiter.empty()) return invalid("'prefixes_only' needs a 'delimiter'");
  const std::string_view values = given["values"].value_or("readable");
  into.parts = values == "parts";
  into.base64 = values == "base64" || into.parts;
  if (!into.base64 && values != "readable") return invalid("'values' is readable, base64 or parts");
  if (auto problem = parse_filter(given["match"], given["type"], into)) return problem;
  if (into.count && !has_only_prefix(into)) return invalid("'count' goes with 'prefix' and 'after' only");
  return std::nullopt;
}

std::optional<Problem> admit_list(Request& request, Right right) {
  if (auto problem = parse_list_query(request.query, request.list)) return problem;
  return Access::check(request, right, request.list.prefix);
}

}  // namespace armazem::http
