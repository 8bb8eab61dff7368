#include "http/protocol/field_values.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <ctime>
#include <functional>
#include <initializer_list>
#include <limits>
#include <utility>

#include "core/limits.h"
#include "http/protocol/spellings.h"

namespace armazem::http {
namespace {

// The next piece up to `separator`, outside of quoted strings; removes it from `rest`.
std::string_view next_piece(std::string_view& rest, char separator, bool has_escapes = true) {
  bool quoted = false;
  std::size_t i = std::min(rest.find(separator), rest.size());
  if (rest.substr(0, i).find('"') != rest.npos) i = 0;  // the separator may be inside of quotes
  for (; i < rest.size(); ++i) {
    if (quoted && rest[i] == '\\' && has_escapes) {
      ++i;
    } else if (rest[i] == '"') {
      quoted = !quoted;
    } else if (rest[i] == separator && !quoted) {
      const std::string_view piece = trim(rest.substr(0, i));
      rest.remove_prefix(i + 1);
      return piece;
    }
  }
  return trim(std::exchange(rest, {}));
}

bool list_has(std::string_view list, std::string_view element) {
  while (!list.empty()) {
    if (equal_ignoring_case(next_piece(list, ','), element)) return true;
  }
  return false;
}

bool has_quotes(std::string_view text) noexcept {
  return text.size() >= 2 && text.front() == '"' && text.back() == '"';
}
std::string_view unquote(std::string_view text) noexcept {
  return has_quotes(text) ? text.substr(1, text.size() - 2) : text;
}

bool is_quoted_string(std::string_view text) noexcept {
  if (!has_quotes(text)) return false;
  text = unquote(text);
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '"') return false;
    if (text[i] != '\\') continue;
    if (++i == text.size()) return false;
  }
  return true;
}

// The q parameter, 1 when there is none or it is malformed.
double quality(std::string_view parameters) {
  while (!parameters.empty()) {
    const std::string_view parameter = next_piece(parameters, ';');
    if (!equal_ignoring_case(parameter.substr(0, 2), "q=")) continue;
    double number = 1;
    if (parameter.substr(2).starts_with('0')) {
      std::from_chars(&parameter[2], parameter.end(), number, std::chars_format::fixed);
    }
    return number;
  }
  return 1;
}

// The highest quality among the elements of a header of the Accept family that match; -1 if there are none.
template <class Matches>
double accepted(std::string_view list, Matches matches) {
  double best = -1;
  while (!list.empty()) {
    std::string_view element = next_piece(list, ',');
    const std::string_view name = next_piece(element, ';');
    if (!name.empty() && matches(name)) best = std::max(best, quality(element));
  }
  return best;
}

}  // namespace

bool is_token(std::string_view text) noexcept {
  static constexpr auto allowed = [] {
    std::array<bool, 256> set{};
    for (const char c :
         std::string_view("!#$%&'*+-.^_`|~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz")) {
      set[static_cast<std::uint8_t>(c)] = true;
    }
    return set;
  }();
  return !text.empty() && std::ranges::all_of(text, [](char c) { return allowed[static_cast<std::uint8_t>(c)]; });
}

std::string_view take_line(std::string_view& lines) noexcept {
  const std::string_view line = lines.substr(0, lines.find("\r\n"));
  lines.remove_prefix(std::min(lines.size(), line.size() + 2));
  return line;
}

bool are_parameters(std::string_view text) noexcept {
  do {
    const std::string_view parameter = next_piece(text, ';');
    const auto equals = std::min(parameter.find('='), parameter.size());
    const std::string_view value = trim(parameter.substr(std::min(equals + 1, parameter.size())));
    if (!is_token(trim(parameter.substr(0, equals)))) return false;
    if (equals < parameter.size() && !is_token(value) && !is_quoted_string(value)) return false;
  } while (!text.empty());
  return true;
}

QueryParameter take_parameter(std::string_view& query) noexcept {
  const std::string_view parameter = query.substr(0, query.find('&'));
  query.remove_prefix(std::min(query.size(), parameter.size() + 1));
  const auto equals = parameter.find('=');
  if (equals == parameter.npos) return {parameter, std::nullopt};
  return {parameter.substr(0, equals), parameter.substr(equals + 1)};
}

std::optional<std::string> decode_parameter(std::string_view encoded) {
  std::string spaced(encoded);
  std::ranges::replace(spaced, '+', ' ');
  return percent_decode(spaced);
}

std::optional<EntityTags> parse_entity_tags(std::string_view value) {
  const auto is_etagc = [](char c) { return c == '!' || (c > '"' && c != 0x7F) || c < 0; };
  std::string_view rest = trim(value);
  EntityTags result{rest == "*", {}};
  while (!result.any && !rest.empty()) {
    // A tag looks like a quoted string but has no escapes (RFC 9110, section 8.8.3).
    std::string_view tag = next_piece(rest, ',', false);
    if (tag.empty()) continue;
    const bool weak = tag.starts_with("W/");
    if (weak) tag.remove_prefix(2);
    if (!has_quotes(tag) || !std::ranges::all_of(unquote(tag), is_etagc)) return std::nullopt;
    result.tags.push_back({unquote(tag), weak});
  }
  if (!result.any && result.tags.empty()) return std::nullopt;
  return result;
}

std::string_view without_gzip_suffix(std::string_view tag) noexcept {
  if (tag.ends_with(gzip_tag_suffix)) tag.remove_suffix(gzip_tag_suffix.size());
  return tag;
}

std::optional<MediaType> parse_media_type(std::string_view value) {
  const auto is_printable = [](char c) { return c == '\t' || (c >= 0x20 && c < 0x7F); };
  if (value.size() > limits::content_type_bytes_max) return std::nullopt;
  // Outside of quotes, only tokens are accepted anyway.
  if (value.find('"') != value.npos && !std::ranges::all_of(value, is_printable)) return std::nullopt;
  std::string_view rest = value;
  const std::string_view name = next_piece(rest, ';');
  const auto slash = name.find('/');
  if (slash == name.npos) return std::nullopt;
  MediaType media{name.substr(0, slash), name.substr(slash + 1), std::nullopt};
  if (!is_token(media.type) || !is_token(media.subtype)) return std::nullopt;
  while (!rest.empty()) {
    const std::string_view parameter = next_piece(rest, ';');
    if (parameter.empty()) continue;
    const auto equals = parameter.find('=');
    if (equals == parameter.npos || !is_token(parameter.substr(0, equals))) return std::nullopt;
    const std::string_view setting = parameter.substr(equals + 1);
    if (!is_token(setting) && !is_quoted_string(setting)) return std::nullopt;
    if (equal_ignoring_case(parameter.substr(0, equals), "charset")) media.charset = unquote(setting);
  }
  return media;
}

bool is_json_type(const MediaType& media) noexcept {
  const std::string_view subtype = media.subtype;
  const bool suffix = subtype.size() > 5 && equal_ignoring_case(subtype.substr(subtype.size() - 5), "+json");
  return suffix || (equal_ignoring_case(media.type, "application") && equal_ignoring_case(subtype, "json"));
}

bool is_text_type(const MediaType& media) noexcept {
  if (equal_ignoring_case(media.type, "text") || is_json_type(media)) return true;
  const std::string_view subtype = media.subtype;
  if (equal_ignoring_case(subtype.substr(subtype.rfind('+') + 1), "xml")) return true;  // and image/svg+xml
  constexpr std::array<std::string_view, 4> known{"javascript", "x-ndjson", "yaml", "sql"};
  return equal_ignoring_case(media.type, "application") &&
         std::ranges::any_of(known, [&](std::string_view name) { return equal_ignoring_case(subtype, name); });
}

bool accepts_json_first(std::string_view accept) {
  const auto is_json = [](std::string_view name) {
    return name == "*/*" || equal_ignoring_case(name, "application/*") || equal_ignoring_case(name, "application/json");
  };
  const double json = accepted(accept, is_json);
  const double other = accepted(accept, std::not_fn(is_json));
  return json < 0 ? other <= 0 : json >= other;  // JSON is also the default, when nothing usable is named at all
}

bool accepts_json_lines(std::string_view accept) {
  const double lines = accepted(accept, [](std::string_view name) {
    return equal_ignoring_case(name, "application/x-ndjson") || equal_ignoring_case(name, "application/ndjson");
  });
  const auto is_json = [](std::string_view name) { return equal_ignoring_case(name, "application/json"); };
  return lines > 0 && lines >= accepted(accept, is_json);
}

bool accepts_coding(std::string_view accept_encoding, std::string_view coding) {
  const auto is_named = [coding](std::string_view name) { return equal_ignoring_case(name, coding); };
  const double named = accepted(accept_encoding, is_named);
  return (named < 0 ? accepted(accept_encoding, [](std::string_view name) { return name == "*"; }) : named) > 0;
}

// Of several instances, the first counts (RFC 7240, section 2).
Preferences parse_prefer(std::string_view list) {
  Preferences preferences;
  while (!list.empty()) {
    std::string_view piece = next_piece(list, ',');
    const std::string_view preference = next_piece(piece, ';');
    const auto equals = std::min(preference.find('='), preference.size());
    const std::string_view name = trim(preference.substr(0, equals));
    const std::string_view value = unquote(trim(preference.substr(std::min(equals + 1, preference.size()))));
    if (equal_ignoring_case(name, "respond-async")) preferences.respond_async = true;
    if (equal_ignoring_case(name, "progress")) preferences.progress = true;
    if (equal_ignoring_case(name, "omit-large")) preferences.omit_large = true;
    if (equal_ignoring_case(name, "return") && !preferences.minimal) preferences.minimal = value == "minimal";
    if (!equal_ignoring_case(name, "wait") || preferences.wait_seconds) continue;
    const auto seconds = parse_digits<unsigned>(value);
    if (seconds) preferences.wait_seconds = static_cast<int>(std::min(*seconds, 30U));
  }
  return preferences;
}

bool asks_past_caches(std::string_view cache_control) {
  return list_has(cache_control, "no-cache") || list_has(cache_control, "max-age=0");
}

std::optional<std::chrono::seconds> accepted_staleness(std::string_view cache_control) {
  constexpr std::string_view directive = "max-stale=";
  while (!cache_control.empty()) {
    const std::string_view piece = next_piece(cache_control, ',');
    if (equal_ignoring_case(piece, "max-stale")) return std::chrono::seconds::max();
    if (!equal_ignoring_case(piece.substr(0, directive.size()), directive)) continue;
    const auto seconds = parse_digits<std::uint32_t>(unquote(piece.substr(directive.size())));
    if (seconds) return std::chrono::seconds(*seconds);
  }
  return std::nullopt;
}

ByteRange find_range(std::string_view header, std::size_t size) noexcept {
  using Kind = ByteRange::Kind;
  constexpr std::string_view unit = "bytes=";
  if (!equal_ignoring_case(header.substr(0, unit.size()), unit)) return {};
  const std::string_view range = header.substr(unit.size());
  const auto dash = range.find('-');
  if (dash == range.npos) return {};
  // Digits only; a number that is too large lies beyond every end.
  const auto position = [](std::string_view text) -> std::optional<std::size_t> {
    if (text.empty() || text.find_first_not_of("0123456789") != text.npos) return std::nullopt;
    return parse_digits<std::size_t>(text).value_or(std::numeric_limits<std::size_t>::max());
  };
  const std::string_view to = range.substr(dash + 1);
  const auto first = position(range.substr(0, dash));
  const auto last = position(to);
  if (dash == 0) {  // the last bytes
    if (!last) return {};
    if (*last == 0) return {Kind::unsatisfiable};
    if (size == 0) return {};  // an empty value has no last bytes
    const std::size_t count = std::min(*last, size);
    return {Kind::part, size - count, count};
  }
  if (!first || (!to.empty() && (!last || *last < *first))) return {};
  if (*first >= size) return {Kind::unsatisfiable};
  const std::size_t end = to.empty() || *last >= size ? size : *last + 1;
  return {Kind::part, *first, end - *first};
}

std::optional<std::int64_t> parse_ttl(std::string_view value) {
  const auto seconds = parse_whole_number(value);
  if (!seconds || *seconds < 1 || *seconds > limits::ttl_seconds_max) return std::nullopt;
  return seconds;
}

std::string ttl_rule() { return "a whole number of seconds from 1 to " + std::to_string(limits::ttl_seconds_max); }

bool is_idempotency_key(std::string_view value) noexcept {
  return !value.empty() && value.size() <= limits::idempotency_key_bytes_max &&
         std::ranges::all_of(value, [](char c) { return c > 0x20 && c < 0x7F; });
}

void append_http_date(std::string& out, std::uint64_t unix_seconds) {
  constexpr std::string_view days = "SunMonTueWedThuFriSat";
  constexpr std::string_view months = "JanFebMarAprMayJunJulAugSepOctNovDec";
  const CalendarTime time = calendar_time(unix_seconds);
  char text[] = "Sun, 01 Jan 1970 00:00:00 GMT";
  days.copy(text, 3, time.weekday * 3);
  months.copy(text + 8, 3, (time.month - 1) * 3);
  put_numbers(text, {time.day, time.year, time.hour, time.minute, time.second});
  out.append(text, sizeof text - 1);
}

std::optional<std::int64_t> parse_http_date(std::string_view text) {
  const std::string whole(text);
  for (const char* format : {"%a, %d %b %Y %H:%M:%S GMT", "%A, %d-%b-%y %H:%M:%S GMT", "%a %b %d %H:%M:%S %Y"}) {
    std::tm time{};
    if (::strptime(whole.c_str(), format, &time) == whole.c_str() + whole.size()) return ::timegm(&time);
  }
  return std::nullopt;
}

std::optional<std::uint64_t> parse_rfc3339(std::string_view text) { return parse_time(text); }

}  // namespace armazem::http
