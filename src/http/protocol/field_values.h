// The values of the headers that we understand, each parsed strictly by its RFC, and the dates that we write.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/ascii.h"
#include "core/calendar.h"
#include "core/text.h"

namespace armazem::http {

using armazem::equal_ignoring_case;
using armazem::rfc3339;
using armazem::trim;

// RFC 9110, section 5.6.2: names and methods.
[[nodiscard]] bool is_token(std::string_view text) noexcept;
// Takes the first line off, without its CRLF.
[[nodiscard]] std::string_view take_line(std::string_view& lines) noexcept;
// `name;name=value;name="value"`
[[nodiscard]] bool are_parameters(std::string_view text) noexcept;

// The next parameter of a query, which it is removed from. Both parts are still percent-encoded.
struct QueryParameter {
  std::string_view name;
  std::optional<std::string_view> value;  // nullopt: there is no '='
};
[[nodiscard]] QueryParameter take_parameter(std::string_view& query) noexcept;
// Decodes the value of a parameter, in which '+' is a space, as in HTML forms. nullopt: a '%' lacks its two hex digits.
[[nodiscard]] std::optional<std::string> decode_parameter(std::string_view encoded);

// RFC 9110, section 8.8.3: an opaque tag, without its quotes.
struct EntityTag {
  std::string_view opaque;
  bool weak = false;
};
struct EntityTags {
  bool any = false;  // the single "*"
  std::vector<EntityTag> tags;
};
// If-Match and If-None-Match; nullopt when malformed.
[[nodiscard]] std::optional<EntityTags> parse_entity_tags(std::string_view value);

// The entity tag of a compressed answer is the version followed by this: another representation, another strong tag
// (RFC 9110, section 8.8.3.3). When a client sends the tag back, it means the version.
inline constexpr std::string_view gzip_tag_suffix = "-gzip";
[[nodiscard]] std::string_view without_gzip_suffix(std::string_view tag) noexcept;

// RFC 9110, section 8.3.1. Views into `value`.
struct MediaType {
  std::string_view type;
  std::string_view subtype;
  std::optional<std::string_view> charset;
};
[[nodiscard]] std::optional<MediaType> parse_media_type(std::string_view value);
[[nodiscard]] bool is_json_type(const MediaType& media) noexcept;  // application/json or …+json
[[nodiscard]] bool is_text_type(const MediaType& media) noexcept;  // text/…, JSON, XML and the like

// RFC 9110, section 12.5.1: true when JSON serves the client at least as well as any other type it names.
[[nodiscard]] bool accepts_json_first(std::string_view accept);
// True when the client names application/x-ndjson (or application/ndjson) and prefers JSON no more than that.
[[nodiscard]] bool accepts_json_lines(std::string_view accept);
// RFC 9110, section 12.5.3: true when the client names `coding`, or "*", and does not refuse it.
[[nodiscard]] bool accepts_coding(std::string_view accept_encoding, std::string_view coding);

// RFC 7240. Unknown preferences are ignored, as it asks.
struct Preferences {
  bool respond_async = false;
  bool progress = false;  // our own, for lists as lines
  bool omit_large = false;  // Our own: a page with values=base64 may lack the value of a large collection.
  std::optional<bool> minimal;  // return=minimal, not another return
  std::optional<int> wait_seconds;  // 0 .. 30, cut to that
};
[[nodiscard]] Preferences parse_prefer(std::string_view list);

// RFC 9111, section 5.2.1.4: the client wants an answer that does not come from a cache, by no-cache or max-age=0.
[[nodiscard]] bool asks_past_caches(std::string_view cache_control);
// RFC 9111, section 5.2.1.2: returns the age up to which the client accepts an answer that may be stale.
[[nodiscard]] std::optional<std::chrono::seconds> accepted_staleness(std::string_view cache_control);

// A range of bytes (RFC 9110, section 14).
struct ByteRange {
  enum class Kind {
    whole,          // nothing asked for, several ranges, another unit or a malformed header: the whole answer
    part,           // `count` bytes from `first`
    unsatisfiable,  // all of it lies beyond the end
  };
  Kind kind = Kind::whole;
  std::size_t first = 0;
  std::size_t count = 0;
};
[[nodiscard]] ByteRange find_range(std::string_view header, std::size_t size) noexcept;

// A whole number within [1, ttl_seconds_max].
[[nodiscard]] std::optional<std::int64_t> parse_ttl(std::string_view value);
// How messages describe a time to live.
[[nodiscard]] std::string ttl_rule();

[[nodiscard]] bool is_idempotency_key(std::string_view value) noexcept;

// IMF-fixdate (RFC 9110, section 5.6.7): "Mon, 23 Nov 2026 21:00:00 GMT". Always 29 characters up to the year 9999.
void append_http_date(std::string& out, std::uint64_t unix_seconds);
// That form, or one of the two obsolete ones. Returns seconds since 1970.
[[nodiscard]] std::optional<std::int64_t> parse_http_date(std::string_view text);

// Any time of RFC 3339, and the other spellings of `parse_time`.
[[nodiscard]] std::optional<std::uint64_t> parse_rfc3339(std::string_view text);

}  // namespace armazem::http
