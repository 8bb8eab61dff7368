#include "http/protocol/spellings.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <string>

#include "core/text.h"
#include "http/protocol/field_values.h"

namespace armazem::http {
namespace {

constexpr std::int64_t last_ms_of_9999 = 253'402'300'799'999;

// Takes parts off the beginning of a text. After a part that is not there, it has failed for good.
class SpellingReader {
 public:
  explicit SpellingReader(std::string_view text) noexcept : rest_(text) {}

  [[nodiscard]] bool read_all() const noexcept { return !failed_ && rest_.empty(); }
  [[nodiscard]] std::string_view rest() const noexcept { return rest_; }

  // Takes the next character if it is one of these.
  bool skip(std::string_view characters) noexcept {
    if (rest_.empty() || !characters.contains(rest_.front())) return false;
    rest_.remove_prefix(1);
    return true;
  }
  void expect(std::string_view characters) noexcept { failed_ = !skip(characters) || failed_; }

  // One digit or more.
  std::string_view digits() noexcept {
    const std::string_view found = rest_.substr(0, rest_.find_first_not_of("0123456789"));
    rest_.remove_prefix(found.size());
    failed_ = failed_ || found.empty();
    return found;
  }
  // Exactly `width` digits.
  unsigned number(std::size_t width, unsigned most) noexcept {
    const auto found = rest_.size() < width ? std::nullopt : parse_digits<unsigned>(rest_.substr(0, width));
    if (!found || *found > most) {
      failed_ = true;
      return 0;
    }
    rest_.remove_prefix(width);
    return *found;
  }

 private:
  std::string_view rest_;
  bool failed_ = false;
};

std::optional<std::int64_t> parse_integer(std::string_view text) noexcept {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

std::chrono::milliseconds read_time_of_day(SpellingReader& reader) noexcept {
  std::chrono::milliseconds time = std::chrono::hours(reader.number(2, 23));
  reader.expect(":");
  time += std::chrono::minutes(reader.number(2, 59));
  if (!reader.skip(":")) return time;
  time += std::chrono::seconds(reader.number(2, 60));  // a leap second
  if (!reader.skip(".,")) return time;
  int unit = 100;
  for (const char digit : reader.digits().substr(0, 3)) {
    time += std::chrono::milliseconds((digit - '0') * unit);
    unit /= 10;
  }
  return time;
}

std::chrono::minutes read_zone_offset(SpellingReader& reader) noexcept {
  if (reader.skip("Zz")) return {};
  const bool west = reader.skip("-");
  if (!west) reader.expect("+");
  std::chrono::minutes offset = std::chrono::hours(reader.number(2, 23));
  if (reader.skip(":") || !reader.rest().empty()) offset += std::chrono::minutes(reader.number(2, 59));
  return west ? -offset : offset;
}

std::optional<std::int64_t> parse_iso_time(std::string_view text) noexcept {
  if (text.ends_with(']')) text = text.substr(0, text.find('['));  // RFC 9557: the offset before it decides
  SpellingReader reader(text);
  const std::chrono::year year(static_cast<int>(reader.number(4, 9999)));
  reader.expect("-");
  const std::chrono::month month(reader.number(2, 12));
  reader.expect("-");
  const std::chrono::year_month_day date(year, month, std::chrono::day(reader.number(2, 31)));
  reader.expect("Tt ");
  const std::chrono::milliseconds time = read_time_of_day(reader);
  const std::chrono::minutes offset = read_zone_offset(reader);
  if (!reader.read_all() || !date.ok()) return std::nullopt;
  return (std::chrono::sys_days(date) + time - offset).time_since_epoch().count();
}

// What is between "/Date(" and ")/". The number is in UTC, also if an offset follows.
std::optional<std::int64_t> parse_microsoft_time(std::string_view text) noexcept {
  SpellingReader reader(text);
  const auto ms = parse_integer(reader.digits());
  if (!reader.rest().empty()) (void)read_zone_offset(reader);
  return reader.read_all() ? ms : std::nullopt;
}

}  // namespace

bool is_spelling_of(std::string_view given, std::string_view name) noexcept {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c; };
  if (given == name) return true;
  while (!given.empty() && !name.empty()) {
    if (lower(given.front()) != lower(name.front())) return false;
    for (std::string_view* const rest : {&given, &name}) {
      const bool separated = rest->size() > 2 && ((*rest)[1] == '_' || (*rest)[1] == '-');
      rest->remove_prefix(separated ? 2 : 1);
    }
  }
  return given.empty() && name.empty();
}

std::optional<bool> parse_flag(std::string_view value) noexcept {
  if (value.empty() || value == "1" || equal_ignoring_case(value, "true")) return true;
  if (value == "0" || equal_ignoring_case(value, "false")) return false;
  return std::nullopt;
}

std::optional<std::int64_t> parse_whole_number(std::string_view text) {
  if (const auto plain = parse_integer(text)) return plain;
  SpellingReader reader(text);
  const bool negative = reader.skip("-");
  std::string digits(reader.digits());
  const std::string_view fraction = reader.skip(".") ? reader.digits() : "";
  auto zeros = -static_cast<std::int64_t>(fraction.size());  // that follow the digits
  if (reader.skip("eE")) {
    const bool smaller = reader.rest().starts_with('-');
    reader.skip("+-");
    const auto exponent = parse_digits<std::uint16_t>(reader.digits());
    if (!exponent) return std::nullopt;
    zeros += smaller ? -*exponent : *exponent;
  }
  if (!reader.read_all()) return std::nullopt;
  digits.append(fraction);
  for (; digits.ends_with('0'); ++zeros) digits.pop_back();
  if (digits.empty()) return 0;
  constexpr std::int64_t zeros_max = 18;
  if (zeros < 0 || zeros > zeros_max) return std::nullopt;
  digits.append(static_cast<std::size_t>(zeros), '0');
  return parse_integer(negative ? "-" + digits : digits);
}

std::optional<std::uint64_t> parse_time(std::string_view text) noexcept {
  constexpr std::string_view opening = "/Date(";
  constexpr std::string_view closing = ")/";
  const auto ms = text.starts_with(opening) && text.ends_with(closing)
                      ? parse_microsoft_time(text.substr(opening.size(), text.size() - opening.size() - closing.size()))
                      : parse_iso_time(text);
  if (!ms) return std::nullopt;
  return static_cast<std::uint64_t>(std::clamp<std::int64_t>(*ms, 0, last_ms_of_9999));
}

bool is_unset_time(std::string_view text) noexcept {
  return text == "0001-01-01T00:00:00Z" || text == "0001-01-01T00:00:00" || text == "0001-01-01T00:00:00+00:00";
}

std::string_view version_in_tag(std::string_view tag) noexcept {
  if (tag.starts_with("W/\"")) tag.remove_prefix(2);
  if (tag.size() >= 2 && tag.starts_with('"') && tag.ends_with('"')) tag = tag.substr(1, tag.size() - 2);
  constexpr std::array<std::string_view, 4> codings{gzip_tag_suffix, "-br", "-zstd", "-deflate"};
  for (const std::string_view coding : codings) {
    if (tag.ends_with(coding)) return tag.substr(0, tag.size() - coding.size());
  }
  return tag;
}

}  // namespace armazem::http
