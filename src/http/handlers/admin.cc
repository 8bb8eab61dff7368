#include "http/handlers/handlers.h"

#include <utility>

#include "core/text.h"
#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"
#include "io/build_info.h"
#include "monitoring/overview.h"
#include "web/assets.h"

namespace armazem::http {
namespace {

// Swagger UI draws with data: images; everything else only ever comes from here.
constexpr std::string_view page_policy =
    "Content-Security-Policy: default-src 'self'; img-src 'self' data:; object-src 'none'; form-action 'self'; "
    "frame-ancestors 'none'; base-uri 'none'\r\nReferrer-Policy: no-referrer\r\n";

void answer_json(Response& response, int status, std::string body) {
  response.status = status;
  response.headers.append("Content-Type: application/json\r\nCache-Control: no-store\r\n");
  response.body = std::move(body);
}

void append_check(std::string& body, std::string_view name, bool ok, std::optional<std::string_view> detail) {
  body.append("{\"name\":\"").append(name).append("\",\"status\":\"").append(ok ? "ok" : "failed").append("\"");
  if (detail) append_json_member(body, "detail", *detail);
  body.append("}");
}

bool asks_verbose(std::string_view query) noexcept {
  while (!query.empty()) {
    const auto [name, value] = take_parameter(query);
    if (name == "verbose") return parse_flag(value.value_or("")).value_or(false);
  }
  return false;
}

// Relative, so that it also holds below the path of a proxy. Empty: the path is a page.
std::string_view redirect_of(std::string_view path) noexcept {
  if (path == "/store/") return "../";
  if (path == "/swagger-ui") return "swagger-ui/index.html";
  if (path == "/swagger-ui/") return "index.html";
  return path == "/ui/guide" ? "guide/" : "";
}

std::optional<Problem> answer_figures(Response& response, std::string figures) {
  if (figures.empty()) return Problem{"overloaded", "the first figures are still being collected"};
  answer_json(response, 200, std::move(figures));
  return std::nullopt;
}

}  // namespace

std::optional<Problem> AdminHandlers::live(const Request&, Response& response) {
  answer_json(response, 200, "{\"status\":\"live\"}\n");
  return std::nullopt;
}

std::optional<Problem> AdminHandlers::metrics(const Request&, Response& response) {
  response.headers.append("Content-Type: text/plain; version=0.0.4; charset=utf-8\r\nCache-Control: no-store\r\n");
  response.body = metrics_.text();
  return std::nullopt;
}

std::optional<Problem> AdminHandlers::cluster(const Request&, Response& response) {
  return answer_figures(response, overview_->cluster());
}

std::optional<Problem> AdminHandlers::history(const Request& request, Response& response) {
  constexpr std::string_view since = "since=";
  std::uint64_t since_ms = 0;
  if (request.query.starts_with(since)) {
    const auto text = decode_parameter(request.query.substr(since.size()));
    const auto time = text ? parse_rfc3339(*text) : std::nullopt;
    if (!time) return Problem{"query-invalid", "'since' must be a time such as 2026-12-31T12:00:00Z"};
    since_ms = *time;
  }
  return answer_figures(response, overview_->history(since_ms));
}

std::optional<Problem> AdminHandlers::slow(const Request& request, Response& response) {
  return answer_figures(response, request.query == "local" ? overview_->slow_here() : overview_->slow());
}

Task<std::optional<Problem>> AdminHandlers::ready(Request& request, Response& response) {
  const std::vector<CheckResult> results = co_await health_.check();
  const bool stopping = health_.stopping();
  const bool ready = is_ready(results) && !stopping;
  std::string body = ready ? "{\"status\":\"ready\"" : "{\"status\":\"not-ready\"";
  if (asks_verbose(request.query)) {
    body.append(",\"checks\":[");
    for (const auto& [check, state] : results) {
      append_check(body, check.name, state.ok,
                   request.details ? std::optional<std::string_view>(state.detail) : std::nullopt);
      body.append(",");
    }
    append_check(body, "server", !stopping, stopping ? "shutting down" : "serving");
    body.append("]");
    if (request.details) {  // which also name paths, hosts and versions
      append_json_member(body, "version", build::version);
      body.append(",\"uptime_seconds\":").append(std::to_string(health_.uptime().count()));
    }
  }
  if (!ready) response.headers.append("Retry-After: 1\r\n");
  answer_json(response, ready ? 200 : 503, body + "}\n");
  co_return std::nullopt;
}

std::optional<Problem> AdminHandlers::asset(const Request& request, Response& response) {
  if (const std::string_view location = redirect_of(request.path); !location.empty()) {
    response.status = 308;
    response.add_header("Location", location);
    response.add_header("Vary", "Accept");
    return std::nullopt;
  }
  const web::Asset* found = web::find_asset(request.path == "/ui/guide/" ? "/ui/guide/README.html" : request.path);
  if (found == nullptr) return Problem{"route-not-found", "there is no such file here"};
  const auto if_none_match = request.head.header(Header::if_none_match);
  // Weak, because the gzip and the plain form share it (RFC 9110, section 8.8.3).
  response.headers.append("ETag: W/").append(found->etag).append("\r\n");
  response.headers.append("Cache-Control: no-cache\r\nVary: Accept-Encoding\r\n");
  if (if_none_match && if_none_match->find(found->etag) != if_none_match->npos) {
    response.status = 304;
    return std::nullopt;
  }
  response.add_header("Content-Type", found->content_type);
  response.headers.append(page_policy);
  if (accepts_gzip(request.head)) {
    response.headers.append("Content-Encoding: gzip\r\n");
    response.static_body = found->gzip;
  } else if (!found->plain.empty()) {
    response.static_body = found->plain;
  } else {  // unpacked at the first request: it takes 10 ms, and most browsers take the gzip form
    const MutexLock lock(mutex_);
    std::string& plain = unpacked_[found->etag];
    if (plain.empty()) plain = gunzip(found->gzip);
    response.static_body = plain;
  }
  return std::nullopt;
}

}  // namespace armazem::http
