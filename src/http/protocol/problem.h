// Problem details (RFC 9457): the one form of every error answer. docs/reference/problems.md lists them for users.
//
// Everything in http/ that can refuse a request returns std::optional<Problem>: nullopt means that it may go on.
// Results are written to the last parameter.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "access/request_id.h"
#include "core/result.h"
#include "http/protocol/message.h"

namespace armazem::http {

struct ProblemInfo {
  std::string_view slug;
  int status;
  std::string_view title;
  bool retryable;
};
inline constexpr auto problems = std::to_array<ProblemInfo>({
    {"batch-too-large", 413, "The batch is too large", false},
    {"body-invalid", 400, "The JSON body does not have the expected members", false},
    {"collection-too-large", 409, "The collection is too large for one answer", false},
    {"cursor-invalid", 400, "The cursor is not one of this list", false},
    {"data-damaged", 500, "Stored data failed its checks", false},
    {"digest-mismatch", 400, "The body does not have its digest", false},
    {"etag-invalid", 400, "A conditional header is malformed or not supported here", false},
    {"expectation-failed", 417, "The expectation cannot be met", false},
    {"forbidden", 403, "This is not allowed", false},
    {"header-unsupported", 400, "A header asks for something that is not supported", false},
    {"headers-too-large", 431, "The request headers are too large", false},
    {"host-not-allowed", 421, "This server does not answer to that host name", false},
    {"http-version-unsupported", 505, "Only HTTP/1.1 and HTTP/1.0 are spoken here", false},
    {"idempotency-key-invalid", 400, "The Idempotency-Key is malformed", false},
    {"internal", 500, "Internal error", false},
    {"json-invalid", 400, "The body is not valid JSON", false},
    {"key-invalid", 400, "The key is not acceptable", false},
    {"method-not-allowed", 405, "The method is not allowed for this path", false},
    {"not-a-collection", 409, "The value is not a collection", false},
    {"not-a-number", 409, "The value is not a whole number", false},
    {"not-found", 404, "The key does not exist", false},
    {"not-yet-visible", 503, "The requested version is not visible yet", true},
    {"out-of-range", 409, "The sum is outside of its bounds", false},
    {"outcome-unknown", 504, "The write may or may not have happened", false},
    {"overloaded", 503, "Too many requests are waiting", true},
    {"percent-encoding-invalid", 400, "The path is not correctly percent-encoded", false},
    {"precondition-failed", 412, "The condition of the request is not met", false},
    {"query-invalid", 400, "The query string is not understood", false},
    {"range-not-satisfiable", 416, "The range begins after the end of the value", false},
    {"request-invalid", 400, "The request is not valid HTTP/1.1", false},
    {"request-timeout", 408, "The request took too long to arrive", true},
    {"respond-async-conditional", 400, "A conditional write cannot be answered later", false},
    {"route-not-found", 404, "No such path", false},
    {"shutting-down", 503, "The server is shutting down", true},
    {"store-full", 503, "The store has no room left", true},
    {"store-unavailable", 503, "The store is not available", true},
    {"tls-on-plain-port", 400, "This port speaks HTTP, not TLS", false},
    {"too-many-connections", 503, "Too many connections", true},
    {"too-many-requests", 429, "Too many requests", true},
    {"transfer-encoding-unsupported", 501, "The transfer encoding is not supported", false},
    {"ttl-invalid", 400, "The time to live is not acceptable", false},
    {"unauthenticated", 401, "An API key is needed", false},
    {"unsupported-media-type", 415, "The content type is not acceptable", false},
    {"upload-broken", 409, "The part does not continue its upload", false},
    {"uri-too-long", 414, "The request target is too long", false},
    {"value-too-large", 413, "The value is too large", false},
    {"version-invalid", 400, "The version is malformed", false},
    {"version-too-far-ahead", 400, "The version lies too far in the future", false},
});

// One of them, by its slug. A slug that is not in the table does not compile.
class ProblemType {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor)
  consteval ProblemType(const char* slug)
      : info_(std::ranges::find(problems, std::string_view(slug), &ProblemInfo::slug)) {
    if (info_ == problems.end()) throw "no such problem";
  }
  friend bool operator==(ProblemType, ProblemType) noexcept = default;
  friend const ProblemInfo& info(ProblemType type) noexcept { return *type.info_; }

 private:
  const ProblemInfo* info_;
};

struct Problem {
  ProblemType type;
  std::string detail;  // what is wrong here, and what to do
  std::optional<std::uint64_t> limit = {};  // for sizes: what is allowed …
  std::optional<std::uint64_t> size = {};  // … and what came
  std::optional<std::uint64_t> count = {};  // A collection has this many members.
  std::optional<std::string> field = {};  // the member of the body that is wrong
  std::string allow = {};  // for 405
  std::string operation = {};  // for 504: where to ask what became of the write
  std::optional<std::string> current_etag = {};  // for 412; an empty string is shown as null
  std::int64_t retry_after_seconds = 1;  // for 429 and 503
  std::string headers = {};  // further lines of the answer, each ending in CRLF
  std::string request_id = {};  // of the line in the log about it, if there is one

  [[nodiscard]] Problem with_limit(std::uint64_t allowed, std::optional<std::uint64_t> given = {}) && {
    limit = allowed;
    size = given;
    return std::move(*this);
  }
  [[nodiscard]] Problem with_field(std::string_view name) && {
    field = std::string(name);
    return std::move(*this);
  }
};

[[nodiscard]] Problem problem_of(const Error& error);
[[nodiscard]] inline Problem timed_out(std::string_view what) {
  return {"request-timeout", std::string(what) + " did not arrive in time"};
}
// Fills `key`, unless `text` is none.
[[nodiscard]] std::optional<Problem> parse_key(std::string text, std::optional<Key>& key);
[[nodiscard]] Problem body_too_large(std::size_t limit, std::optional<std::uint64_t> size);
[[nodiscard]] Problem value_too_large(std::size_t limit, std::size_t size);

// The body alone, without a line break at its end.
void append_problem(std::string& out, const Problem& problem, std::string_view request_id);

// Replaces what `response` holds. Header and body name `request_id`, unless the problem has one.
void render(const Problem& problem, std::string_view request_id, Response& response);

// The client's X-Request-Id when it is well formed, else a fresh random one.
[[nodiscard]] std::string request_id_or_new(const RequestHead& head);
// For an answer that is no problem: adds the client's X-Request-Id when it is well formed.
void echo_request_id(const RequestHead& head, Response& response);

}  // namespace armazem::http
