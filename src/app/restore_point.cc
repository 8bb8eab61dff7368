#include "app/restore_point.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <string>
#include <utility>
#include <vector>

#include "core/calendar.h"
#include "core/text.h"
#include "core/units.h"
#include "http/protocol/spellings.h"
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

// `ms` was read as if the local zone were UTC. The name of the `zone`, if there is one, tells summer from winter.
std::uint64_t from_local_time(std::uint64_t ms, const std::string& zone) {
  const auto seconds = static_cast<std::time_t>(ms / 1000);
  std::tm fields{};
  ::gmtime_r(&seconds, &fields);
  fields.tm_isdst = zone.empty() ? -1 : zone == ::tzname[0] ? 0 : 1;
  return 1000 * static_cast<std::uint64_t>(std::max<std::time_t>(std::mktime(&fields), 0)) + ms % 1000;
}

// Returns its place from 1 on, or 0. `names` has three letters and a blank for each.
std::size_t place_of_name(std::string_view names, std::string_view word) {
  const std::size_t at = word.size() == 3 ? names.find(word) : names.npos;
  return at == names.npos ? 0 : at / 4 + 1;
}

std::string with_two_digits(std::string_view number) { return (number.size() == 1 ? "0" : "") + std::string(number); }

// Rewrites "02:03:07 pm" as "14:03:07". Any other text stays as it is.
std::string with_24_hours(std::string text) {
  const std::size_t colon = text.find(':');
  const std::size_t end = text.find(' ', colon);
  if (end == text.npos) return text;
  const std::string half = text.substr(end, text.find(' ', end + 1) - end);
  const std::size_t begin = text.rfind(' ', colon) + 1;
  const unsigned hour = parse_digits<unsigned>(text.substr(begin, colon - begin)).value_or(0);
  if ((half != " am" && half != " pm") || hour < 1 || hour > 12) return text;
  text.erase(end, half.size());
  return text.replace(begin, colon - begin, with_two_digits(std::to_string(hour % 12 + (half == " pm" ? 12 : 0))));
}

// Rewrites the times of syslog, date, systemd, Redis, Go, nginx and HTTP as "2026-12-29 14:03:07 ZONE".
std::string with_numeric_date(std::string_view text, std::uint64_t now_ms) {
  std::string year;
  std::string month;
  std::string day;
  std::string rest;
  bool follows_offset = false;
  for (std::string_view word : split(text, ' ')) {
    if (word.ends_with(',')) word.remove_suffix(1);
    if (word.empty() || place_of_name("mon tue wed thu fri sat sun", word) != 0) continue;
    const bool is_number = parse_digits<unsigned>(word).has_value();
    const std::size_t named = place_of_name("jan feb mar apr may jun jul aug sep oct nov dec", word);
    if (named != 0 && month.empty()) {
      month = with_two_digits(std::to_string(named));
    } else if (is_number && word.size() == 4 && year.empty()) {
      year = word;
    } else if (is_number && word.size() <= 2 && day.empty()) {
      day = with_two_digits(word);
    } else if (!std::exchange(follows_offset, word.find_first_of("+-") == 0) || word.size() < 3) {
      rest.append(" ").append(word);  // Go repeats an offset as the name of its zone, which is left out.
    }
  }
  std::ranges::replace(rest, '/', '-');
  std::ranges::replace(rest, ',', '.');
  // A weekday with only a time could mean any week.
  if ((year + month + day).empty()) return rest.find('-') == 5 ? rest.substr(1) : std::string(text);
  const std::string date = "-" + month + "-" + day;
  if (!year.empty()) return year + date + rest;
  // In January, "Dec 29" is of last year. A date of the next month stays in the future, and is refused.
  const std::string soon = local_date(now_ms, -31);
  const bool is_past = soon.substr(0, 4) + date <= soon;
  return std::to_string(std::stoi(soon) - (is_past ? 0 : 1)) + date + rest;
}

// It reads "1798552980.412".
std::optional<std::uint64_t> unix_time_with_fraction(std::string_view text) {
  const std::vector<std::string_view> parts = split(text, '.');
  if (parts.size() != 2 || !parse_digits<std::uint64_t>(parts[1])) return std::nullopt;
  const auto ms = parse_digits<std::uint64_t>(std::string(parts[0]) + (std::string(parts[1]) + "00").substr(0, 3));
  return ms >= unix_ms_min ? ms : std::nullopt;
}

// Removes the name of the local zone from the end, and returns it. Other names are ambiguous.
std::string take_local_zone(std::string& text) {
  ::tzset();
  const std::size_t blank = std::min(text.rfind(' '), text.size());
  for (const char* const name : ::tzname) {
    if (text.substr(blank) != " " + io::lower_case(name)) continue;
    text.resize(blank);
    return name;
  }
  return "";
}

std::optional<std::uint64_t> time_on_calendar(std::string text, std::uint64_t now_ms) {
  if (text.find(':') <= 2) text.insert(0, "today ");
  for (const auto& [word, days_back] : {std::pair<std::string_view, int>{"today", 0}, {"yesterday", 1}}) {
    if (text.starts_with(word)) text.replace(0, word.size(), local_date(now_ms, days_back));
  }
  if (text.size() == date_chars) text += " 00:00";
  if (text.find(':') == date_chars + 2) text.insert(date_chars + 1, "0");
  if (text.ends_with("utc") || text.ends_with("gmt")) text.replace(text.size() - 3, 3, "z");
  const std::string zone = text.find_last_of("+-") < date_chars ? take_local_zone(text) : "";
  if (const std::size_t blank = text.find(' ', date_chars + 1); blank != text.npos) text.erase(blank, 1);
  if (const auto ms = http::parse_time(text)) return ms;
  const auto local = http::parse_time(text + "z");
  return local ? std::optional(from_local_time(*local, zone)) : std::nullopt;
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
    if (!ms) ms = time_on_calendar(with_numeric_date(with_24_hours(words), now_ms), now_ms);
  }
  if (ms && *ms <= now_ms + future_ms_max) return archive::RestorePoint{.time_ms = ms};
  const std::string why = ms ? "is in the future; it is now " + rfc3339(now_ms)
                             : "is not a time; write 2026-12-29T14:03:00Z, '2026-12-29 14:03' or '10 minutes ago'";
  return fail(ErrorCode::invalid_argument, "'" + std::string(text) + "' " + why);
}

}  // namespace armazem
