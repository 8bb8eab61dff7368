#include "http/server/api.h"

#include <algorithm>
#include <initializer_list>
#include <string>
#include <vector>

#include "core/limits.h"
#include "core/text.h"
#include "http/protocol/charsets.h"
#include "http/protocol/digests.h"
#include "http/protocol/field_values.h"
#include "http/protocol/query_readings.h"
#include "http/protocol/spellings.h"
#include "http/server/refusals.h"

namespace armazem::http {
namespace {

constexpr std::string_view key_prefix = "/store/";
constexpr std::string_view operation_prefix = "/operations/";
// A JSON string may need six bytes for one (\u0041); names and blanks come on top.
constexpr std::size_t json_bytes_per_byte = 6;
constexpr std::size_t json_frame_bytes = 4096;
// Bodies that mean nothing are read and dropped up to this size.
constexpr std::size_t ignored_body_bytes_max = std::size_t{1} << 20;

Route route_of(std::string_view path) noexcept {
  if (path.starts_with(key_prefix)) return Route::store_key;
  if (path.starts_with(operation_prefix)) return Route::operation;
  if (path.starts_with("/swagger-ui/")) return Route::swagger_ui;
  if (path.starts_with("/ui/")) return Route::console;
  for (std::size_t i = 0; i < route_count; ++i) {  // the others have the names of their paths
    if (to_string(static_cast<Route>(i)) == path) return static_cast<Route>(i);
  }
  return Route::other;
}

bool is_read(Method method) noexcept { return method == Method::get || method == Method::head; }

// /store/?prefix=a is a list. Without such a query, a variable that should hold the key was probably empty.
bool is_list_with_slash(const Request& request) noexcept {
  return !request.query.empty() && request.path == key_prefix && request.head.method != Method::put &&
         !request.query.starts_with("raw");
}

bool is_one_of(Route route, std::initializer_list<Route> routes) noexcept {
  return std::ranges::find(routes, route) != routes.end();
}

bool answers(const Listener& listener, Route route) noexcept {
  if (is_one_of(route, {Route::health_live, Route::health_ready})) return true;
  if (!listener.pages) return route == Route::metrics;
  if (is_one_of(route, {Route::store, Route::store_key, Route::operation, Route::batch, Route::watch})) {
    return listener.store;
  }
  return listener.metrics ||
         !is_one_of(route, {Route::metrics, Route::swagger_ui, Route::cluster, Route::cluster_history, Route::slow});
}

std::optional<Problem> admit_operation(Request& request) {
  const Result<Version> operation = Version::parse(request.path.substr(operation_prefix.size()));
  if (!operation) return Problem{"version-invalid", operation.error().message};
  request.operation = *operation;
  QueryReadings readings = readings_of(request.query);
  if (auto problem = parse_operation_query(readings.likely, request.key)) return problem;
  const auto allowed = [&request](const Key& key) {
    return Access::still_allowed(request.identity, Right::read, key.text());
  };
  std::optional<Key> other;
  if (readings.other && !parse_operation_query(*readings.other, other) && allowed(*other)) {
    if (allowed(*request.key)) {
      request.other_query = std::move(*readings.other);
    } else {
      request.key = std::move(other);
    }
  }
  return Access::check(request, Right::read, request.key->text());
}

std::optional<Problem> check_raw(Request& request) {
  if (request.query.empty()) return std::nullopt;
  std::string_view rest = request.query;
  const auto [name, value] = take_parameter(rest);
  const auto raw = name == "raw" && rest.empty() ? parse_flag(value.value_or("")) : std::nullopt;
  request.raw = raw.value_or(false);
  if (raw && is_read(request.head.method)) return std::nullopt;
  return Problem{"query-invalid",
                 "only ?raw, ?raw=true and ?raw=false are understood, on GET and HEAD; a '?' in a key is written %3F"};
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

std::optional<Problem> check_prefix_delete(Request& request) {
  if (auto problem = admit_list(request, Right::remove)) return problem;
  if (auto problem = check_idempotency_key(request)) return problem;
  if (request.list.prefix.empty() || request.list.count || !has_only_prefix(request.list)) {
    return Problem{"query-invalid", "a delete of many keys needs a 'prefix', and understands 'after' besides"};
  }
  if (!request.head.header(Header::if_match) && !request.head.header(Header::if_none_match)) return std::nullopt;
  return Problem{"etag-invalid", "a delete of many keys has no condition"};
}

// A write that comes with a version its client has seen is stamped above it, unless this server's clock is far behind.
std::optional<Problem> check_token(const RequestHead& head, HybridClock& clock, Version& into) {
  const auto token = head.header(Header::armazem_min_version);
  if (!token) return std::nullopt;
  const Result<Version> version = Version::parse(version_in_tag(*token));
  if (!version) return Problem{"version-invalid", version.error().message};
  if (auto seen = clock.observe_token(*version); !seen) {
    return Problem{"version-too-far-ahead", seen.error().message};
  }
  into = *version;
  return std::nullopt;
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
  request.read.strong = asks_past_caches(request.head.header(Header::cache_control).value_or(""));
  return check_token(request.head, clock, request.read.at_least);
}

std::optional<Problem> check_condition(Request& request, HybridClock& clock) {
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
  // A condition only compares. A version that is far ahead, of a time when a clock was, does not move this clock.
  (void)clock.observe_token(*version);
  condition.version = *version;
  return std::nullopt;
}

std::optional<Problem> check_write(Request& request, HybridClock& clock) {
  if (auto problem = check_condition(request, clock)) return problem;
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

// What a header cannot say for many operations at once.
std::optional<Problem> check_batch(Request& request, HybridClock& clock) {
  if (request.head.header(Header::if_match) || request.head.header(Header::if_none_match)) {
    return Problem{"etag-invalid", "the conditions of a batch stand in its operations: if_match, if_none_match"};
  }
  if (request.head.header(Header::armazem_ttl)) {
    return Problem{"ttl-invalid", "the times to live of a batch stand in its operations: ttl"};
  }
  request.read.strong = asks_past_caches(request.head.header(Header::cache_control).value_or(""));
  // An API key that may only read sends no values.
  if (request.identity.key && !request.identity.key->allows_somewhere(Right::write) &&
      !request.identity.key->allows_somewhere(Right::admin)) {
    request.body_bytes_max = std::min(request.body_bytes_max, limits::batch_keys_bytes_max);
  }
  return check_write(request, clock);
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

void set_body_limit(Request& request, std::size_t value_bytes_max) noexcept {
  const bool batch = request.route == Route::batch && request.head.method == Method::post;
  request.drop_body = request.head.method != Method::put && !batch;
  if (request.drop_body) {
    request.body_bytes_max = ignored_body_bytes_max;
  } else if (batch) {
    request.body_bytes_max = std::max(limits::batch_body_bytes_min, 2 * value_bytes_max);
  } else if (request.route == Route::store) {
    request.body_bytes_max = json_bytes_per_byte * (value_bytes_max + limits::key_bytes_max) + json_frame_bytes;
  } else {
    request.body_bytes_max = value_bytes_max;
  }
}

Task<std::optional<Problem>> write_if_whole(const Services& services, Request& request, Response& response) {
  if (auto problem = co_await check_digests(request.head, request.body, request.turn)) co_return problem;
  const auto write = request.route == Route::batch ? run_batch : write_value;
  co_return co_await write(services, request, response);
}

// `{"prefix":"…","permissions":[…]}`. A scope has at least one permission.
void append_scope(std::string& out, const Scope& scope) {
  out.append("{\"prefix\":").append(json_string(scope.prefix)).append(",\"permissions\":[");
  for (const Right right : scope.rights) out.append("\"").append(to_string(right)).append("\",");
  out.back() = ']';
  out.push_back('}');
}

}  // namespace

std::string_view allowed_methods(Route route) noexcept {
  if (route == Route::batch) return "POST, OPTIONS";
  if (route == Route::store || route == Route::store_key) return "GET, HEAD, PUT, DELETE, OPTIONS";
  return "GET, HEAD, OPTIONS";
}

std::optional<Problem> Router::admit(Request& request) const {
  const std::string_view target = request.head.target;
  const auto mark = target.find('?');
  request.path = target.substr(0, mark);
  request.query = mark == target.npos ? std::string_view() : target.substr(mark + 1);
  request.route = is_list_with_slash(request) ? Route::store : route_of(request.path);
  if (!answers(listener, request.route)) request.route = Route::other;
  set_body_limit(request, value_bytes_max);
  if (hosts != nullptr) {
    if (auto problem = check_host(request.head, *hosts)) return problem;
  }
  if (access != nullptr) {
    if (auto problem = access->admit(request)) return problem;
  }
  if (request.head.target == "*") return std::nullopt;  // OPTIONS *
  if (request.route == Route::other) {
    return Problem{"route-not-found",
                   !listener.pages     ? "a worker has /health/live, /health/ready and /metrics"
                   : !listener.store   ? "here are health, metrics and pages; values are at --listen and --port"
                   : !listener.metrics ? "there is nothing at this path; metrics and Swagger UI are at --admin-listen"
                                       : "there is nothing at this path; /swagger-ui/index.html shows what there is"};
  }
  const std::string_view allowed = allowed_methods(request.route);
  const Method method = request.head.method;
  if (allowed.find(to_string(method)) == allowed.npos) {
    Problem problem{"method-not-allowed", "this path understands " + std::string(allowed)};
    problem.allow = allowed;
    return problem;
  }
  if (method == Method::options) return std::nullopt;
  const bool plain_read = is_read(method) && !request.head.has_rare_header;
  if (!plain_read && is_one_of(request.route, {Route::store_key, Route::store, Route::batch})) {
    if (auto problem = refuse_what_is_not_obeyed(request)) return problem;
  }
  switch (request.route) {
    case Route::store_key: {
      if (auto problem = decode_key(request.path.substr(key_prefix.size()), request.key)) return problem;
      const Right right = method == Method::put ? Right::write : method == Method::remove ? Right::remove : Right::read;
      if (auto problem = Access::check(request, right, request.key->text())) return problem;
      if (auto problem = check_raw(request)) return problem;
      return is_read(method) ? check_read(request, clock) : check_write(request, clock);
    }
    case Route::store:
      if (is_read(method)) return admit_list(request, Right::read);
      if (method == Method::remove) return check_prefix_delete(request);
      if (auto problem = Access::check_somewhere(request, Right::write)) return problem;  // the body names the key
      return check_write(request, clock);
    case Route::batch: return check_batch(request, clock);
    case Route::operation: return admit_operation(request);
    case Route::cluster:
    case Route::cluster_history:
    case Route::slow:
    case Route::metrics: return Access::check(request, Right::metrics, {});
    default: return std::nullopt;
  }
}

void Router::show_access(const Request& request, Response& response) const {
  const auto& [checks, key] = request.identity;
  const bool keys_required = checks != nullptr && checks->needs_keys();
  std::vector<Scope> scopes;
  if (key) {
    scopes = key->scopes;
  } else if (!keys_required) {
    scopes.push_back({Rights(all_rights.begin(), all_rights.end()), {}});
  }
  response.headers.append("Content-Type: application/json\r\nCache-Control: no-store\r\n");
  std::string& body = response.body;
  body.append("{\"keys_required\":").append(keys_required ? "true" : "false");
  if (key) {
    body.append(",\"key\":{\"id\":").append(json_string(key->id));
    append_json_member(body, "note", key->note);
    if (key->expires_at_ms) append_json_member(body, "expires_at", rfc3339(*key->expires_at_ms));
    body.push_back('}');
  }
  body.append(",\"scopes\":[");
  for (const Scope& scope : scopes) {
    if (&scope != &scopes.front()) body.push_back(',');
    append_scope(body, scope);
  }
  constexpr std::string_view both = R"("store","metrics")";
  const std::string_view serves = !listener.metrics ? R"("store")" : !listener.store ? R"("metrics")" : both;
  body.append("],\"serves\":[").append(serves).append("]");
  const unsigned other_port = listener.other_port == nullptr ? 0 : listener.other_port->load();
  if (other_port != 0) body.append(",\"other_port\":").append(std::to_string(other_port));
  body.append(",\"value_max_bytes\":").append(std::to_string(value_bytes_max)).append("}\n");
}

Task<std::optional<Problem>> Api::handle(Request& request, Response& response) {
  const Method method = request.head.method;
  if (method == Method::options) {
    response.status = 204;
    response.add_header("Allow", allowed_methods(request.route));
    return Task<std::optional<Problem>>(std::nullopt);
  }
  if (request.head.has_rare_header && !request.drop_body && has_digest(request.head)) {
    return write_if_whole(services, request, response);
  }
  const bool reads = is_read(method);
  switch (request.route) {
    case Route::store_key:
      return reads ? read_value(services, request, response) : write_value(services, request, response);
    case Route::store:
      if (method == Method::remove) return count_or_delete_keys(services, request, response);
      return reads ? list_keys(services, request, response) : write_value(services, request, response);
    case Route::batch: return run_batch(services, request, response);
    case Route::watch: return watch_changes(services, request, response);
    case Route::operation: return show_operation(services, request, response);
    case Route::access: router.show_access(request, response); return Task<std::optional<Problem>>(std::nullopt);
    default: return admin.handle(request, response);
  }
}

}  // namespace armazem::http
