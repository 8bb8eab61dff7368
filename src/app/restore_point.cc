#include "app/restore_point.h"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <regex>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "core/calendar.h"
#include "core/text.h"
#include "core/units.h"
#include "io/saved_text.h"

namespace armazem {
namespace {

// Smaller numbers are those of objects. Both bounds are in the year 2001.
constexpr std::uint64_t unix_seconds_min = 1'000'000'000;
constexpr std::uint64_t unix_ms_min = 1000 * unix_seconds_min;
constexpr std::uint64_t future_ms_max = 60'000;  // The server's clock may be a little ahead.
constexpr std::size_t date_chars = 10;

// It reads "10m", "10 min" and "2 hours".
std::optional<std::uint64_t> time_before(std::string text, std::uint64_t now_ms) {
  std::erase(text, ' ');
  const std::size_t unit_at = std::min(text.find_first_not_of("0123456789"), text.size());
  const std::string unit = text.substr(unit_at);
  for (const std::string word : {"sec", "second", "min", "minute", "hour", "day", "week"}) {
    if (unit == word || unit == word + "s") text.resize(unit_at + 1);
  }
  const Result<std::chrono::milliseconds> span = parse_duration(text);
  if (!span) return std::nullopt;
  return now_ms - std::min(now_ms, static_cast<std::uint64_t>(span->count()));
}

std::string local_date(std::uint64_t now_ms, int days_back) {
  const auto now = static_cast<std::time_t>(now_ms / 1000);
  std::tm fields{};
  ::localtime_r(&now, &fields);
  fields.tm_mday -= days_back;
  return rfc3339(1000 * static_cast<std::uint64_t>(::timegm(&fields))).substr(0, date_chars);
}

// `ms` was read as if the local zone were UTC.
std::uint64_t from_local_time(std::uint64_t ms) {
  const auto seconds = static_cast<std::time_t>(ms / 1000);
  std::tm fields{};
  ::gmtime_r(&seconds, &fields);
  fields.tm_isdst = -1;
  return 1000 * static_cast<std::uint64_t>(std::max<std::time_t>(std::mktime(&fields), 0)) + ms % 1000;
}

// It reads "1798552980.412".
std::optional<std::uint64_t> unix_time_with_fraction(std::string_view text) {
  const std::vector<std::string_view> parts = split(text, '.');
  if (parts.size() != 2 || !parse_digits<std::uint64_t>(parts[1])) return std::nullopt;
  const auto ms = parse_digits<std::uint64_t>(std::string(parts[0]) + (std::string(parts[1]) + "00").substr(0, 3));
  return ms >= unix_ms_min ? ms : std::nullopt;
}

// It reads "2026-12-29 14:03", with optional seconds and offset. A time without an offset is local.
std::optional<std::uint64_t> date_and_time(const std::string& text) {
  // The library alone would also take "14:03 07" for a time with an offset, and 99 seconds.
  static const std::regex shape(R"([-\d]{10} +\d?\d:[0-5]\d(:[0-5]\d(\.\d+)?)?( ?[+-](0\d|1[0-4])(:?[0-5]\d)?)?)");
  if (!std::regex_match(text, shape)) return std::nullopt;
  for (const std::string format : {" %R", " %T", " %R %z", " %T %z", " %R %Ez", " %T %Ez"}) {
    std::chrono::sys_days day;
    std::chrono::nanoseconds clock{};
    std::chrono::minutes offset{};
    std::istringstream in(text);
    in >> std::chrono::parse("%F", day) >> std::chrono::parse(format, clock, offset);
    if (in.fail() || in.peek() != std::istringstream::traits_type::eof() || clock >= std::chrono::days(1)) continue;
    const auto ms = (day.time_since_epoch() + std::chrono::floor<std::chrono::milliseconds>(clock) - offset).count();
    if (ms < 0) return std::nullopt;
    return format.ends_with('z') ? static_cast<std::uint64_t>(ms) : from_local_time(static_cast<std::uint64_t>(ms));
  }
  return std::nullopt;
}

std::optional<std::uint64_t> time_on_calendar(std::string text, std::uint64_t now_ms) {
  if (text.find(':') <= 2) text.insert(0, "today ");
  for (const auto& [word, days_back] : {std::pair<std::string_view, int>{"today", 0}, {"yesterday", 1}}) {
    if (text.starts_with(word)) text.replace(0, word.size(), local_date(now_ms, days_back));
  }
  if (text.size() == date_chars) text += " 00:00";
  if (text.find('t') == date_chars) text[date_chars] = ' ';
  std::ranges::replace(text, ',', '.');
  for (const std::string_view utc : {"z", "utc"}) {
    if (text.ends_with(utc)) text.replace(text.size() - utc.size(), utc.size(), "+00");
  }
  return date_and_time(text);
}

}  // namespace

Result<archive::RestorePoint> parse_restore_point(std::string_view text, std::uint64_t now_ms) {
  const std::string words = io::lower_case(io::without_blanks(text));
  if (words == "now" || words == "latest") return archive::RestorePoint();
  if (const auto number = object_number(words)) return archive::RestorePoint{.number = number};
  std::optional<std::uint64_t> ms;
  const bool is_marked = words.starts_with('@');
  if (const auto number = parse_digits<std::uint64_t>(words.substr(is_marked ? 1 : 0)); number > 0U) {
    if (*number < unix_seconds_min && !is_marked) return archive::RestorePoint{.number = number};
    ms = *number < unix_ms_min ? 1000 * *number : *number;
  } else if (constexpr std::string_view ago = " ago"; words.ends_with(ago)) {
    ms = time_before(words.substr(0, words.size() - ago.size()), now_ms);
  } else {
    ms = unix_time_with_fraction(words.substr(is_marked ? 1 : 0));
    if (!ms) ms = time_on_calendar(words, now_ms);
  }
  if (ms && *ms <= now_ms + future_ms_max) return archive::RestorePoint{.time_ms = ms};
  const std::string why = ms ? "is in the future; it is now " + rfc3339(now_ms)
                             : "is not a time; write 2026-12-29T14:03:00Z, '2026-12-29 14:03' or '10 minutes ago'";
  return fail(ErrorCode::invalid_argument, "'" + std::string(text) + "' " + why);
}

}  // namespace armazem
