// What a request and an answer are between the connection and the handlers.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "access/addresses.h"
#include "async/task.h"
#include "core/key.h"
#include "core/mutation.h"
#include "core/result.h"
#include "core/time.h"

namespace armazem {
class Access;
struct ApiKey;
class Line;
class Turn;
}  // namespace armazem

namespace armazem::admission {
class Permit;
}

namespace armazem::http {

struct Problem;

enum class Method : std::uint8_t { get, head, put, remove, post, patch, options, other };
inline constexpr std::size_t method_count = 8;
inline constexpr std::array<std::string_view, method_count> method_names{"GET",  "HEAD",  "PUT",     "DELETE",
                                                                         "POST", "PATCH", "OPTIONS", "other"};
[[nodiscard]] constexpr std::string_view to_string(Method method) noexcept {
  return method_names[static_cast<std::size_t>(method)];
}

// The headers that mean something to us. All others are checked for form and dropped.
enum class Header : std::uint8_t {
  accept,
  accept_encoding,
  armazem_min_version,
  armazem_ttl,
  authorization,
  cache_control,
  content_encoding,
  content_type,
  expect,
  host,
  idempotency_key,
  if_match,
  if_none_match,
  if_range,
  last_event_id,
  origin,
  prefer,
  range,
  sec_fetch_dest,
  traceparent,
  x_forwarded_for,
  x_request_id,
  // Rare ones come last, because names are looked for in this order.
  content_digest,
  content_md5,
  content_range,
  digest,
  if_unmodified_since,
  repr_digest,
  x_http_method,
  x_http_method_override,
  x_method_override,
};
inline constexpr std::size_t header_count = 31;

// Views point into the connection's buffer and stay valid until the answer has been written.
struct RequestHead {
  Method method = Method::other;
  std::string_view target;  // origin form, as it came
  std::array<std::optional<std::string_view>, header_count> headers;
  std::optional<std::uint64_t> content_length;
  bool chunked = false;
  bool keep_alive = true;
  bool asks_keep_alive = false;  // as HTTP/1.0 must
  bool http_1_0 = false;
  bool has_rare_header = false;  // content_digest or a later one; most requests need not look for each
  // Values of list headers that came in several lines, joined by commas; their views point here.
  std::unique_ptr<std::array<std::string, header_count>> joined;

  [[nodiscard]] std::optional<std::string_view> header(Header name) const noexcept {
    return headers[static_cast<std::size_t>(name)];
  }
  [[nodiscard]] bool has_body() const noexcept { return chunked || content_length.value_or(0) > 0; }
};

// The rows of http/server/routes.cc, in their order.
enum class Route : std::uint8_t {
  store,
  store_key,
  operation,
  batch,
  watch,
  queue_lengths,
  queue_waiting,
  queue_groups,
  queue_pending,
  access,
  cluster,
  cluster_history,
  slow,
  health_live,
  health_ready,
  metrics,
  openapi,
  swagger_ui,
  console,
  other,
};
inline constexpr std::size_t route_count = 20;

struct ReadHeaders {
  bool strong = false;  // Cache-Control: no-cache
  Version at_least;     // Armazem-Min-Version; nil: none given
  std::optional<std::chrono::seconds> max_stale;  // Cache-Control: max-stale
};

struct ListQuery {
  std::string prefix;
  std::optional<std::string> after;  // the list begins after this key
  std::optional<std::size_t> limit;  // entries
  bool keys_only = false;
  bool base64 = false;  // all values in base64
  bool parts = false;  // and collections above --value-max in parts
  std::string delimiter;  // empty: none given
  bool prefixes_only = false;
  bool count = false;
  std::optional<std::string> match = {};  // Only keys that match this pattern are listed.
  unsigned shapes = 0;  // Only these types are listed, with one bit for each Shape. 0: all.

  [[nodiscard]] bool has_filter() const noexcept { return match || shapes != 0; }
  friend bool operator==(const ListQuery&, const ListQuery&) = default;
};

// What the headers of a write say; checked before its body is read.
struct WriteHeaders {
  Condition condition;
  std::int64_t ttl_seconds = 0;      // 0: none given
  std::string_view idempotency_key;  // empty: none given
  std::optional<int> wait_seconds;   // Prefer: wait=N
  bool respond_async = false;        // Prefer: respond-async
  bool minimal = false;              // Prefer: return=minimal
  Version after;                     // Armazem-Min-Version; nil: none given
};

// Who sent the request (http/server/access.h).
struct Identity {
  armazem::Access* access = nullptr;  // nullptr: nothing is counted or refused
  std::shared_ptr<const ApiKey> key;  // nullptr while keys are off, and on routes that need none: all is allowed
};

struct Request {
  RequestHead head;
  MonotonicTime begun;  // when the headers were complete
  PeerAddress peer{};   // the client, or a proxy that is not trusted
  Identity identity;
  Turn* turn = nullptr;  // of the client on this loop: long work calls `others_first` between its pieces
  admission::Permit* answer_permit = nullptr;  // counts what a handler gathers (http/server/no_room.h)
  ClientTag client = ClientTag::none;
  Line* batch_writes = nullptr;  // of the client: a batch that writes waits there for its place
  Line* list_pages = nullptr;  // and each page of a list
  Route route = Route::other;
  std::optional<Key> key;  // of store_key and operation
  Version operation;  // of operation
  std::string_view query;  // without the '?'
  std::string_view path;  // without the query
  bool raw = false;  // ?raw
  bool has_collection_query = false;  // See http/handlers/collection_query.h.
  bool details = true;  // of /health/ready?verbose: whether the client may see them
  ReadHeaders read;  // of GET and HEAD
  ListQuery list;  // of GET and HEAD of store
  WriteHeaders write;  // of PUT and DELETE
  // Set by Api::admit: a longer body is refused; with `drop_body` it is read and nothing is kept.
  std::size_t body_bytes_max = 0;
  bool drop_body = false;
  std::string body;

  // For the next request of the same connection. Only the buffer of the body stays.
  void clear() {
    std::string buffer = std::move(body);
    buffer.clear();
    *this = Request();
    body = std::move(buffer);
  }
};

// Content that is made while it is sent, in chunks: a long list, the events of a watch. The connection asks for the
// next piece when the last one has left, so memory is one piece per reader, however slow it is.
//
// Thread rule: the connection's loop. The stream is destroyed there, too, never while `next` runs.
class BodyStream {
 public:
  virtual ~BodyStream() = default;

  // The next piece; an empty one is the end. An error cuts the connection, so that its client sees that content is
  // missing. May wait without limit, until `stop`.
  virtual Task<Result<std::string>> next() = 0;

  // There is no memory for the piece that `next` returned: it is dropped, and this is sent in its place. An error cuts
  // the connection at once. Either way `next` returns an error from then on.
  virtual Result<std::string> cut_short(const Problem&) {
    return fail(ErrorCode::overloaded, "no memory for the next piece");
  }

  // The client is gone or the server stops: a stream without an end of its own ends, and a `next` that waits for an
  // event returns soon. Must not resume a coroutine before it returns.
  virtual void stop() noexcept = 0;
};

struct Response {
  int status = 200;
  std::string headers;  // complete lines, each ending in CRLF
  std::string body;
  std::string_view static_body;  // used instead of `body` when not empty; outlives the connection
  std::unique_ptr<BodyStream> stream;  // if set, used instead of both
  std::string_view waited_for = "store";  // the tier that took the time, for /slow
  std::string_view problem;  // its type, for the log; empty: a success

  // Keeps the buffers.
  void clear() {
    status = 200;
    headers.clear();
    body.clear();
    static_body = {};
    stream.reset();
    waited_for = "store";
    problem = {};
  }
  void add_header(std::string_view name, std::string_view value) {
    headers.append(name).append(": ").append(value).append("\r\n");
  }
  [[nodiscard]] std::string_view content() const noexcept { return static_body.empty() ? body : static_body; }
};

// Every status that the server sends. The last entry is for any other, which would be a defect.
struct StatusLine {
  int status;
  std::string_view text;
};
inline constexpr auto status_lines = std::to_array<StatusLine>({
    {200, "200 OK"},
    {201, "201 Created"},
    {202, "202 Accepted"},
    {204, "204 No Content"},
    {206, "206 Partial Content"},
    {304, "304 Not Modified"},
    {308, "308 Permanent Redirect"},
    {400, "400 Bad Request"},
    {401, "401 Unauthorized"},
    {403, "403 Forbidden"},
    {404, "404 Not Found"},
    {405, "405 Method Not Allowed"},
    {408, "408 Request Timeout"},
    {409, "409 Conflict"},
    {412, "412 Precondition Failed"},
    {413, "413 Content Too Large"},
    {414, "414 URI Too Long"},
    {415, "415 Unsupported Media Type"},
    {416, "416 Range Not Satisfiable"},
    {417, "417 Expectation Failed"},
    {421, "421 Misdirected Request"},
    {428, "428 Precondition Required"},
    {429, "429 Too Many Requests"},
    {431, "431 Request Header Fields Too Large"},
    {500, "500 Internal Server Error"},
    {501, "501 Not Implemented"},
    {503, "503 Service Unavailable"},
    {504, "504 Gateway Timeout"},
    {505, "505 HTTP Version Not Supported"},
    {0, "500 Internal Server Error"},
});
// The place of a status in this table.
[[nodiscard]] inline std::size_t status_slot(int status) noexcept {
  const auto* const found = std::ranges::find(status_lines, status, &StatusLine::status);
  return std::min(static_cast<std::size_t>(found - status_lines.begin()), status_lines.size() - 1);
}

}  // namespace armazem::http
