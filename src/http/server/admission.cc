#include "http/server/admission.h"

#include <algorithm>
#include <string>

#include "core/limits.h"
#include "core/text.h"
#include "http/handlers/collection_query.h"
#include "http/handlers/handlers.h"
#include "http/protocol/charsets.h"
#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"
#include "http/server/access.h"
#include "http/server/routes.h"

namespace armazem::http {
namespace {

bool is_read(Method method) noexcept { return method == Method::get || method == Method::head; }

std::optional<Problem> check_raw(Request& request) {
  if (request.query.empty()) return std::nullopt;
  std::string_view rest = request.query;
  const auto [name, value] = take_parameter(rest);
  const auto raw = name == "raw" && rest.empty() ? parse_flag(value.value_or("")) : std::nullopt;
  request.raw = raw.value_or(false);
  if (raw && is_read(request.head.method)) return std::nullopt;
  return Problem{"query-invalid",
                 "GET and HEAD understand ?raw or ?members_after=, and PUT ?upload=; a '?' in a key is written %3F"};
}

// Whether the body of PUT /store or POST /batch is read as JSON. Libraries send no type, plain text or a form when
// they are given a string. But web pages of any origin can POST with these types, so a batch must name JSON.
bool may_be_json(const std::optional<MediaType>& media, Method method) noexcept {
  if (!media) return method == Method::put;
  if (is_json_type(*media)) return true;
  const auto is = [&media](std::string_view type, std::string_view subtype) {
    return equal_ignoring_case(media->type, type) && equal_ignoring_case(media->subtype, subtype);
  };
  if (is("text", "json")) return true;
  return method == Method::put && (is("text", "plain") || is("application", "x-www-form-urlencoded"));
}

std::optional<Problem> check_media_type(const Request& request) {
  const auto encoding = request.head.header(Header::content_encoding);
  if (encoding && !equal_ignoring_case(*encoding, "identity")) {
    return Problem{"unsupported-media-type", "a Content-Encoding is not accepted; send the plain bytes"};
  }
  const auto type = request.head.header(Header::content_type);
  if (request.route == Route::store_key) {
    if (!type || parse_media_type(*type)) return std::nullopt;
    return Problem{"unsupported-media-type", "the Content-Type is malformed; expected something like text/plain"};
  }
  const auto media = type ? parse_media_type(*type) : std::nullopt;
  if ((type && !media) || !may_be_json(media, request.head.method)) {
    return Problem{"unsupported-media-type", "this path needs Content-Type: application/json"};
  }
  if (media && media->charset && !is_known_charset(*media->charset)) {
    return Problem{"unsupported-media-type", "the charset of the Content-Type is unknown here; send UTF-8"};
  }
  return std::nullopt;
}

std::optional<Problem> check_idempotency_key(Request& request) {
  const auto given = request.head.header(Header::idempotency_key);
  if (!given) return std::nullopt;
  if (!is_idempotency_key(*given)) {
    return Problem{"idempotency-key-invalid", "the Idempotency-Key must be 1 to " +
                                                  std::to_string(limits::idempotency_key_bytes_max) +
                                                  " visible ASCII characters"};
  }
  request.write.idempotency_key = *given;
  return std::nullopt;
}

// A write that comes with a version its client has seen is stamped above it. It waits for that; the clock stays.
std::optional<Problem> check_token(const RequestHead& head, HybridClock& clock, Version& into) {
  const auto token = head.header(Header::armazem_min_version);
  if (!token) return std::nullopt;
  const Result<Version> version = Version::parse(version_in_tag(*token));
  if (!version) return Problem{"version-invalid", version.error().message};
  if (auto seen = clock.check(*version); !seen) {
    return Problem{"version-too-far-ahead", seen.error().message};
  }
  into = *version;
  return std::nullopt;
}

void read_cache_control(Request& request) {
  const std::string_view directives = request.head.header(Header::cache_control).value_or("");
  request.read.strong = asks_past_caches(directives);
  request.read.max_stale = accepted_staleness(directives);
}

std::optional<Problem> check_read(Request& request, HybridClock& clock) {
  // The server's pages may run scripts of their own origin, and stored values have the same origin.
  const std::string_view use = request.head.header(Header::sec_fetch_dest).value_or("");
  if (use == "script" || use.ends_with("worker") || use.ends_with("worklet")) {
    return Problem{"forbidden", "a browser must not run stored values as scripts"};
  }
  for (const Header name : {Header::if_match, Header::if_none_match}) {
    const auto value = request.head.header(name);
    if (value && !parse_entity_tags(*value)) {
      return Problem{"etag-invalid", "a conditional header needs entity tags in double quotes, or *"};
    }
  }
  const auto unmodified_since = request.head.header(Header::if_unmodified_since);
  if (unmodified_since && !parse_http_date(*unmodified_since)) {
    return Problem{"etag-invalid", "If-Unmodified-Since needs a date as Last-Modified has it"};
  }
  read_cache_control(request);
  return check_token(request.head, clock, request.read.at_least);
}

std::optional<Problem> check_condition(Request& request) {
  const auto if_match = request.head.header(Header::if_match);
  const auto if_none_match = request.head.header(Header::if_none_match);
  if (!if_match && !if_none_match) return std::nullopt;
  const auto tags = parse_entity_tags(if_match ? *if_match : *if_none_match);
  if (!tags || (if_match && if_none_match) || tags->tags.size() > 1) {
    return Problem{"etag-invalid",
                   "a write takes one condition: If-None-Match: *, If-Match: * or If-Match: \"version\""};
  }
  Condition& condition = request.write.condition;
  if (if_none_match) {
    if (!tags->any) return Problem{"etag-invalid", "a write understands If-None-Match only with *"};
    condition.kind = Condition::Kind::if_absent;
    return std::nullopt;
  }
  condition.kind = tags->any ? Condition::Kind::if_present : Condition::Kind::if_version;
  if (tags->any) return std::nullopt;
  const Result<Version> version = Version::parse(version_in_tag(tags->tags.front().opaque));
  if (!version) return std::nullopt;  // no version of ours: cannot match
  condition.version = *version;
  return std::nullopt;
}

std::optional<Problem> check_write(Request& request, HybridClock& clock) {
  if (auto problem = check_condition(request)) return problem;
  if (auto problem = check_token(request.head, clock, request.write.after)) return problem;
  if (const auto ttl = request.head.header(Header::armazem_ttl)) {
    const auto seconds = parse_ttl(*ttl);
    if (!seconds) return Problem{"ttl-invalid", "Armazem-TTL must be " + ttl_rule()};
    request.write.ttl_seconds = *seconds;
  }
  if (auto problem = check_idempotency_key(request)) return problem;
  if (const auto prefer = request.head.header(Header::prefer)) {
    const Preferences preferences = parse_prefer(*prefer);
    request.write.wait_seconds = preferences.wait_seconds;
    request.write.respond_async = preferences.respond_async;
    request.write.minimal = preferences.minimal.value_or(false);
    if (preferences.respond_async && request.write.condition.kind != Condition::Kind::none) {
      return respond_async_conditional();
    }
  }
  return request.head.method == Method::remove ? std::nullopt : check_media_type(request);
}

}  // namespace

std::optional<Problem> admit_key(Request& request, Right right, HybridClock& clock) {
  if (auto problem = decode_key(path_below(request), request.key)) return problem;
  if (auto problem = Access::check(request, right, request.key->text())) return problem;
  request.has_collection_query = is_collection_query(request.query);
  if (auto problem = request.has_collection_query ? std::nullopt : check_raw(request)) return problem;
  auto problem = is_read(request.head.method) ? check_read(request, clock) : check_write(request, clock);
  if (problem || !request.has_collection_query) return problem;
  return admit_collection_query(request);
}

std::optional<Problem> admit_key_in_body(Request& request, Right right, HybridClock& clock) {
  if (auto problem = Access::check_somewhere(request, right)) return problem;
  return check_write(request, clock);
}

std::optional<Problem> admit_prefix(Request& request, Right right, HybridClock&) { return admit_list(request, right); }

std::optional<Problem> admit_prefix_delete(Request& request, Right right, HybridClock&) {
  if (auto problem = admit_list(request, right)) return problem;
  if (auto problem = check_idempotency_key(request)) return problem;
  if (request.list.prefix.empty() || request.list.count || !has_only_prefix(request.list)) {
    return Problem{"query-invalid", "a delete of many keys needs a 'prefix', and understands 'after' besides"};
  }
  if (!request.head.header(Header::if_match) && !request.head.header(Header::if_none_match)) return std::nullopt;
  return Problem{"etag-invalid", "a delete of many keys has no condition"};
}

std::optional<Problem> admit_operation(Request& request, Right right, HybridClock&) {
  const Result<Version> operation = Version::parse(path_below(request));
  if (!operation) return Problem{"version-invalid", operation.error().message};
  request.operation = *operation;
  if (auto problem = parse_operation_query(request.query, request.key)) return problem;
  return Access::check(request, right, request.key->text());
}

// What a header cannot say for many operations at once.
std::optional<Problem> admit_batch(Request& request, Right, HybridClock& clock) {
  if (request.head.header(Header::if_match) || request.head.header(Header::if_none_match)) {
    return Problem{"etag-invalid", "the conditions of a batch stand in its operations: if_match, if_none_match"};
  }
  if (request.head.header(Header::armazem_ttl)) {
    return Problem{"ttl-invalid", "the times to live of a batch stand in its operations: ttl"};
  }
  read_cache_control(request);
  // An API key that may only read sends no values.
  if (request.identity.key && !request.identity.key->allows_somewhere(Right::write) &&
      !request.identity.key->allows_somewhere(Right::admin)) {
    request.body_bytes_max = std::min(request.body_bytes_max, limits::batch_keys_bytes_max);
  }
  return check_write(request, clock);
}

std::optional<Problem> admit_to_server(Request& request, Right right, HybridClock&) {
  return Access::check(request, right, {});
}

std::optional<Problem> check_host(const RequestHead& head, const HostNames& names) {
  if (!head.header(Header::host)) return std::nullopt;  // HTTP/1.0, and no browser: these always send it
  const std::string_view host = head.header(Header::host).value_or(std::string_view());
  if (names.contain(host)) return std::nullopt;
  const std::string name(host.substr(0, host.find(':')));
  return Problem{"host-not-allowed",
                 is_host_name(name) ? "this server does not answer to the host name '" + name +
                                          "'; use its IP address or localhost, or start it with --hosts and its names"
                                    : "the Host header has no host name; use the server's IP address or localhost"};
}

}  // namespace armazem::http
