#include "resp/commands/scan_options.h"

#include "algorithms/pattern.h"
#include "core/counter_text.h"
#include "core/limits.h"
#include "core/redis_names.h"
#include "core/text.h"
#include "resp/commands/call.h"
#include "resp/commands/options.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

std::string long_pattern_error() {
  return "ERR a pattern may have " + std::to_string(limits::key_bytes_max) + " bytes";
}

}  // namespace

std::optional<std::uint64_t> parse_cursor(std::string_view argument, Reply& reply) {
  const auto cursor = parse_digits<std::uint64_t>(argument);
  if (!cursor) reply.error("ERR invalid cursor");
  return cursor;
}

std::optional<ScanOptions> parse_scan_options(Arguments arguments, Scanned scanned, Reply& reply) {
  const auto refuse = [&reply](std::string_view error) {
    reply.error(error);
    return std::nullopt;
  };
  ScanOptions options;
  for (Options given(arguments, 0); given.has_more();) {
    if (const auto pattern = given.take_value("match")) {
      options.pattern = *pattern;
    } else if (const auto type = scanned == Scanned::keys ? given.take_value("type") : std::nullopt) {
      options.type = in_lower_case(*type);
    } else if (const auto hint = given.take_value("count")) {
      const std::optional<std::int64_t> count = parse_counter(*hint);
      if (!count || *count < 1) return refuse(count ? syntax_error : not_an_integer);
      options.count = static_cast<std::size_t>(*count);
    } else if (scanned != Scanned::fields || !given.take_flag("novalues", options.omits_values)) {
      return refuse(syntax_error);
    }
  }
  return options;
}

bool is_usable_pattern(std::string_view pattern, Reply& reply) {
  if (pattern.size() <= limits::key_bytes_max) return true;
  reply.error(note_refusal(long_pattern_error()));
  return false;
}

bool is_usable_pattern(std::string_view pattern, Call& call) {
  if (pattern.size() <= limits::key_bytes_max) return true;
  call.refuse(long_pattern_error());
  return false;
}

Match match_key(std::string_view pattern, std::string_view name, std::string_view key) {
  const std::optional<std::string_view> kept_of_key = kept_part_of_long_name(key);
  if (!kept_of_key) return matches_pattern(pattern, name) ? Match::yes : Match::no;
  if (pattern == name) return Match::yes;
  return match_by_beginning(pattern, name.substr(0, name.size() - (key.size() - kept_of_key->size())));
}

}  // namespace armazem::resp
