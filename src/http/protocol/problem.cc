#include "http/protocol/problem.h"

#include "core/limits.h"
#include "core/text.h"

namespace armazem::http {

Problem problem_of(const Error& error) {
  switch (error.code) {
    case ErrorCode::invalid_argument: return {"request-invalid", error.message};
    case ErrorCode::overloaded: return {"overloaded", error.message};
    // The database's rights or schema: an administrator must correct them. Nothing was done.
    case ErrorCode::precondition:
    case ErrorCode::unavailable: return {"store-unavailable", error.message};
    case ErrorCode::storage_full: return {"store-full", error.message};
    case ErrorCode::deadline_exceeded: return {"overloaded", error.message};
    case ErrorCode::outcome_unknown: return {"outcome-unknown", error.message};
    case ErrorCode::not_yet_visible: return {"not-yet-visible", error.message};
    case ErrorCode::data_damaged: return {"data-damaged", error.message};
    case ErrorCode::internal: return {"internal", error.message};
  }
  return {"internal", error.message};
}

std::optional<Problem> parse_key(std::string text, std::optional<Key>& key) {
  const std::size_t size = text.size();
  Result<Key> parsed = Key::parse(std::move(text));
  if (parsed) {
    key = std::move(*parsed);
    return std::nullopt;
  }
  Problem problem{"key-invalid", parsed.error().message};
  return size > limits::key_bytes_max ? std::move(problem).with_limit(limits::key_bytes_max, size) : problem;
}

Problem body_too_large(std::size_t limit, std::optional<std::uint64_t> size) {
  return Problem{"value-too-large", "the body is larger than the " + std::to_string(limit) + " bytes allowed here"}
      .with_limit(limit, size);
}

Problem value_too_large(std::size_t limit, std::size_t size) {
  return Problem{"value-too-large",
                 "the value has " + std::to_string(size) + " bytes; at most " + std::to_string(limit) + " are allowed"}
      .with_limit(limit, size);
}

void append_problem(std::string& out, const Problem& problem, std::string_view request_id) {
  const ProblemInfo& about = info(problem.type);
  out.append("{\"type\":\"urn:armazem:problem:").append(about.slug).append("\",\"title\":");
  append_json_string(out, about.title);
  out.append(",\"status\":").append(std::to_string(about.status));
  append_json_member(out, "detail", problem.detail);
  out.append(",\"retryable\":").append(about.retryable ? "true" : "false");
  append_json_member(out, "request_id", request_id);
  if (problem.limit) out.append(",\"limit\":").append(std::to_string(*problem.limit));
  if (problem.size) out.append(",\"size\":").append(std::to_string(*problem.size));
  if (problem.count) out.append(",\"count\":").append(std::to_string(*problem.count));
  if (problem.field) append_json_member(out, "field", *problem.field);
  if (!problem.allow.empty()) append_json_member(out, "allow", problem.allow);
  if (!problem.operation.empty()) append_json_member(out, "operation", problem.operation);
  if (problem.current_etag == "") {
    out.append(",\"current_etag\":null");
  } else if (problem.current_etag) {
    append_json_member(out, "current_etag", *problem.current_etag);
  }
  out.push_back('}');
}

void render(const Problem& problem, std::string_view request_id, Response& response) {
  const ProblemInfo& about = info(problem.type);
  if (!problem.request_id.empty()) request_id = problem.request_id;
  response.clear();
  response.status = about.status;
  response.problem = about.slug;
  response.add_header("Content-Type", "application/problem+json");
  response.add_header("X-Request-Id", request_id);
  if (about.status == 429 || about.status == 503) {
    response.add_header("Retry-After", std::to_string(problem.retry_after_seconds));
  }
  if (about.status == 401) response.add_header("WWW-Authenticate", "Bearer realm=\"armazem\"");
  if (!problem.allow.empty()) response.add_header("Allow", problem.allow);
  if (problem.current_etag && !problem.current_etag->empty()) response.add_header("ETag", *problem.current_etag);
  response.headers.append(problem.headers);
  append_problem(response.body, problem, request_id);
  response.body.push_back('\n');
}

std::string request_id_or_new(const RequestHead& head) {
  return given_or_new_request_id(head.header(Header::x_request_id).value_or(""));
}

void echo_request_id(const RequestHead& head, Response& response) {
  const auto id = head.header(Header::x_request_id);
  if (id && is_request_id(*id)) response.add_header("X-Request-Id", *id);
}

}  // namespace armazem::http
