#include "resp/commands/call.h"

#include <algorithm>
#include <utility>

#include "core/counter_text.h"
#include "core/limits.h"
#include "core/redis_names.h"
#include "core/text.h"
#include "resp/commands/options.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

constexpr std::int64_t end_of_year_9999_ms = 253'402'300'799'999;  // HTTP writes times with four digits for the year
constexpr std::size_t member_work = 32;
constexpr std::size_t compared_bytes_per_work = 4;  // Comparing is faster than copying.

}  // namespace

std::optional<std::int64_t> Call::integer(std::size_t argument) {
  const std::optional<std::int64_t> number = parse_counter(arguments[argument]);
  if (!number) reply.error(not_an_integer);
  return number;
}

std::optional<Call::Entry> Call::entry_of(Shape shape, std::size_t i) {
  const Entry found = entry(i);
  if (!found.live || shape_of(found.content_type) == shape) return found;
  reply.error("WRONGTYPE Operation against a key holding the wrong kind of value");
  return std::nullopt;
}

std::optional<Collection> Call::collection(Shape shape, std::size_t i) {
  const std::optional<Entry> found = entry_of(shape, i);
  if (!found || !spend()) return std::nullopt;
  if (!found->live) return Collection();
  std::optional<Collection> members = decode_collection(found->bytes, shape);
  allowance.work += members ? work_of(*members) : found->bytes.size();
  if (!members) reply.error("WRONGTYPE The value was stored through HTTP with the type of a collection, but is none");
  return members;
}

bool Call::fits(std::size_t value_bytes) {
  allowance.work += value_bytes;
  if (value_bytes <= allowance.value_bytes_max) return true;
  allowance.work -= value_bytes;
  reply.error("ERR the value would have " + std::to_string(value_bytes) + " bytes, but --value-max allows " +
              std::to_string(allowance.value_bytes_max));
  return false;
}

bool Call::store(const Collection& members, Shape shape, std::size_t i) {
  if (members.empty()) {
    if (entry(i).live) view.remove(key(i), Write::edit);
    return true;
  }
  Value value = encode_collection(members, shape);
  if (!fits(value.bytes.size())) return false;
  view.put(key(i), std::move(value), entry(i).expires_at_ms, Write::edit);
  return true;
}

std::optional<std::int64_t> Call::expiry(std::size_t argument, TimeUnit unit, bool must_be_positive) {
  const std::optional<std::int64_t> given = integer(argument);
  if (!given) return std::nullopt;
  std::int64_t time_ms = 0;
  const bool overflows = __builtin_mul_overflow(*given, unit.ms, &time_ms) ||
                         __builtin_add_overflow(time_ms, unit.from_now ? view.now_ms() : 0, &time_ms);
  if (!overflows && time_ms <= end_of_year_9999_ms && (*given > 0 || !must_be_positive)) return time_ms;
  reply.error("ERR invalid expire time in '" + in_lower_case(arguments[0]) + "' command");
  return std::nullopt;
}

bool Call::has_passed(std::int64_t time_ms) const noexcept { return std::cmp_less_equal(time_ms, view.now_ms()); }

void Call::reply_value(const Entry& found) { found.live ? reply.bulk(found.bytes) : reply.null(); }

std::size_t work_of(const Collection& members) noexcept {
  std::size_t name_bytes = 0;
  for (const CollectionMember& member : members) name_bytes += member.name.size();
  return std::max(members.size() * member_work, name_bytes / compared_bytes_per_work);
}

Value string_value(std::string bytes) {
  if (is_utf8(bytes)) return {std::move(bytes), "text/plain; charset=utf-8", ValueForm::text};
  return {std::move(bytes), "application/octet-stream", ValueForm::bytes};
}

std::optional<std::uint64_t> parse_cursor(std::string_view argument, Reply& reply) {
  const auto cursor = parse_digits<std::uint64_t>(argument);
  if (!cursor) reply.error("ERR invalid cursor");
  return cursor;
}

std::optional<ScanOptions> parse_scan_options(Arguments arguments, bool allows_type, Reply& reply) {
  const auto refuse = [&reply](std::string_view error) {
    reply.error(error);
    return std::nullopt;
  };
  ScanOptions options;
  for (Options given(arguments, 0); given.has_more();) {
    if (const auto pattern = given.take_value("match")) {
      options.pattern = *pattern;
    } else if (const auto type = allows_type ? given.take_value("type") : std::nullopt) {
      options.type = in_lower_case(*type);
    } else if (const auto hint = given.take_value("count")) {
      const std::optional<std::int64_t> count = parse_counter(*hint);
      if (!count || *count < 1) return refuse(count ? syntax_error : not_an_integer);
    } else {
      return refuse(syntax_error);
    }
  }
  if (!is_usable_pattern(options.pattern, reply)) return std::nullopt;
  return options;
}

bool is_usable_pattern(std::string_view pattern, Reply& reply) {
  if (pattern.size() <= limits::key_bytes_max) return true;
  reply.error("ERR a pattern may have " + std::to_string(limits::key_bytes_max) + " bytes");
  return false;
}

std::string_view type_name(Shape shape) noexcept {
  if (shape == Shape::string) return "string";
  return shape == Shape::hash ? "hash" : "set";
}

std::optional<int> parse_database(std::string_view argument, Reply& reply) {
  const std::optional<std::int64_t> number = parse_counter(argument);
  if (number && *number >= 0 && *number < redis_databases) return static_cast<int>(*number);
  if (number && !std::in_range<std::int32_t>(*number)) {
    reply.error("ERR value is out of range, value must between -2147483648 and 2147483647");
  } else {
    reply.error(number ? "ERR DB index is out of range" : not_an_integer);
  }
  return std::nullopt;
}

}  // namespace armazem::resp
