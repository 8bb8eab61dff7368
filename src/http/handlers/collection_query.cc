#include "http/handlers/collection_query.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <string>
#include <utility>

#include "core/collection.h"
#include "core/text.h"
#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"
#include "http/server/access.h"

namespace armazem::http {
namespace {

constexpr std::size_t page_members_default = 100;
constexpr std::size_t page_members_max = 10'000;
constexpr std::size_t upload_id_bytes_max = 64;
constexpr std::uint32_t upload_parts_max = 1'000'000'000;
// An export of a server with another --value-max has parts of this size or less, unless one member is larger.
constexpr std::size_t upload_part_bytes_min = std::size_t{1} << 20;
// One field of a hash has a name and a value of --value-max each, and their lengths.
constexpr std::size_t field_lengths_bytes = 16;

using Parameters = std::map<std::string_view, std::string_view>;

Problem wrong_query(std::string detail) { return {"query-invalid", std::move(detail)}; }

// Returns nullopt if a parameter is unknown or appears twice.
std::optional<Parameters> parameters_in(std::string_view query, std::initializer_list<std::string_view> known) {
  Parameters given;
  while (!query.empty()) {
    const auto [name, value] = take_parameter(query);
    const bool is_known = std::ranges::find(known, name) != known.end();
    if (!is_known || !given.emplace(name, value.value_or("")).second) return std::nullopt;
  }
  return given;
}

std::optional<bool> flag_in(const Parameters& given, std::string_view name) {
  const auto found = given.find(name);
  return found == given.end() ? std::optional(false) : parse_flag(found->second);
}

bool is_upload_id(std::string_view id) noexcept {
  constexpr std::string_view allowed = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-";
  return !id.empty() && id.size() <= upload_id_bytes_max && id.find_first_not_of(allowed) == std::string_view::npos;
}

std::optional<Problem> admit_upload(Request& request) {
  UploadQuery query;
  if (auto problem = parse_upload_query(request.query, query)) return problem;
  if (shape_of(request.head.header(Header::content_type).value_or("")) == Shape::string) {
    return Problem{"unsupported-media-type",
                   "an upload needs the Content-Type of a collection, such as " + std::string(list_content_type)};
  }
  const WriteHeaders& write = request.write;
  if (write.respond_async) {
    return Problem{"respond-async-conditional", "a part is only stored while you wait; drop respond-async"};
  }
  if (write.ttl_seconds != 0 && query.expires_at_ms) {
    return Problem{"ttl-invalid", "use either Armazem-TTL or 'expires_at'"};
  }
  if (!query.is_last && (write.ttl_seconds != 0 || query.expires_at_ms || write.condition != Condition())) {
    return wrong_query("a condition or an expiry belongs to the part with 'last'");
  }
  if (query.version) {
    if (!query.is_last || write.condition != Condition()) {
      return wrong_query("'version' belongs to the part with 'last', and takes no condition");
    }
    if (auto problem = Access::check(request, Right::admin, {})) return problem;
  }
  request.body_bytes_max = std::max(upload_part_bytes_min, 2 * request.body_bytes_max + field_lengths_bytes);
  return std::nullopt;
}

}  // namespace

bool is_collection_query(std::string_view query) noexcept {
  while (!query.empty()) {
    const std::string_view name = take_parameter(query).name;
    if (name == "members_after" || name == "upload") return true;
  }
  return false;
}

std::optional<Problem> parse_members_query(std::string_view query, MembersQuery& into) {
  std::optional<Parameters> given = parameters_in(query, {"members_after", "limit", "reverse", "raw"});
  if (!given || flag_in(*given, "raw") != false) {
    return wrong_query("a page of members understands members_after, limit and reverse, each once");
  }
  const std::string_view after = (*given)["members_after"];
  const std::optional<std::uint64_t> cursor = after.empty() ? 0 : parse_digits<std::uint64_t>(after);
  if (!cursor) return Problem{"cursor-invalid", "'members_after' is empty, or the 'next' of a page as it came"};
  const auto limit = given->contains("limit") ? parse_digits<std::size_t>((*given)["limit"]) : page_members_default;
  if (!limit || *limit < 1 || *limit > page_members_max) {
    return wrong_query("'limit' is a number from 1 to " + std::to_string(page_members_max));
  }
  const std::optional<bool> reverse = flag_in(*given, "reverse");
  if (!reverse) return wrong_query("'reverse' is true or false");
  into = {*cursor, *limit, *reverse};
  return std::nullopt;
}

std::optional<Problem> parse_upload_query(std::string_view query, UploadQuery& into) {
  std::optional<Parameters> given = parameters_in(query, {"upload", "part", "last", "expires_at", "version"});
  if (!given) return wrong_query("an upload understands upload, part, last, expires_at and version, each once");
  into.id = (*given)["upload"];
  if (!is_upload_id(into.id)) {
    return wrong_query("'upload' has 1 to " + std::to_string(upload_id_bytes_max) + " letters, digits, '_' or '-'");
  }
  const std::optional<std::uint32_t> part = parse_digits<std::uint32_t>((*given)["part"]);
  if (!part || *part >= upload_parts_max) return wrong_query("'part' counts the parts of an upload, from 0");
  into.part = *part;
  const std::optional<bool> is_last = flag_in(*given, "last");
  if (!is_last) return wrong_query("'last' is true or false");
  into.is_last = *is_last;
  if (given->contains("version")) {
    const Result<Version> version = Version::parse((*given)["version"]);
    if (!version) return Problem{"version-invalid", version.error().message};
    into.version = *version;
  }
  if (!given->contains("expires_at")) return std::nullopt;
  into.expires_at_ms = parse_time(decode_parameter((*given)["expires_at"]).value_or(""));
  if (into.expires_at_ms) return std::nullopt;
  return Problem{"ttl-invalid", "'expires_at' is a time like 2026-11-23T21:00:00.123Z"};
}

std::optional<Problem> admit_collection_query(Request& request) {
  if (request.head.method == Method::put) return admit_upload(request);
  if (request.head.method == Method::remove) return wrong_query("a delete has no query; a '?' in a key is written %3F");
  MembersQuery query;
  return parse_members_query(request.query, query);
}

}  // namespace armazem::http
