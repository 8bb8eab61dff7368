#include "http/handlers/handlers.h"

#include <algorithm>
#include <array>
#include <utility>

#include "core/text.h"
#include "http/handlers/collections.h"
#include "http/protocol/charsets.h"
#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"
#include "http/server/access.h"
#include "http/server/no_room.h"

namespace armazem::http {
namespace {

// Of the representation that is sent.
void add_etag(const Version& version, Response& response, bool compressed = false) {
  char text[Version::text_size];
  version.write_text(text);
  response.headers.append("ETag: \"").append(text, sizeof text);
  response.headers.append(compressed ? gzip_tag_suffix : "").append("\"\r\n");
}

// ---- Reads

// Whether the header names this version. A weak tag does, too: a proxy that compresses has made it from ours.
bool matches(std::string_view entity_tags, const Version& version) {
  const auto parsed = parse_entity_tags(entity_tags);
  if (!parsed || parsed->any) return parsed.has_value();
  const std::string text = version.text();
  return std::ranges::any_of(parsed->tags, [&](const EntityTag& tag) { return version_in_tag(tag.opaque) == text; });
}

// `current`: nil if there is no value.
Problem condition_failed(std::string detail, const Version& current) {
  Problem problem{"precondition-failed", std::move(detail)};
  problem.current_etag = current.is_nil() ? "" : "\"" + current.text() + "\"";
  return problem;
}

bool wants_json(const Request& request) {
  if (request.raw) return false;
  const auto accept = request.head.header(Header::accept);
  return !accept || *accept == "*/*" || accepts_json_first(*accept);
}

// Where the answer came from and, from the cache, how old it is (RFC 9111, section 5.1).
void append_source(std::string& headers, const ReadAnswer& answer) {
  headers.append(answer.from_cache ? "Armazem-Source: cache\r\n" : "Armazem-Source: store\r\n");
  if (answer.from_cache) headers.append("Age: ").append(std::to_string(answer.age_ms / 1000)).append("\r\n");
}

// Only GET has ranges (RFC 9110, section 14.2), and only of the version that the client has a part of already.
ByteRange range_of(const RequestHead& head, const Record& record) {
  const auto range = head.header(Header::range);
  if (!range || head.method != Method::get) return {};
  const auto if_range = head.header(Header::if_range);
  if (if_range && *if_range != "\"" + record.version.text() + "\"") return {};
  return find_range(*range, record.value.bytes.size());
}

std::optional<Problem> answer_bytes(const Request& request, Record& record, Response& response) {
  const std::string size = std::to_string(record.value.bytes.size());
  const ByteRange range = range_of(request.head, record);
  if (range.kind == ByteRange::Kind::unsatisfiable) {
    Problem problem{"range-not-satisfiable", "the value has " + size + " bytes, and the range begins after them"};
    problem.size = record.value.bytes.size();
    problem.headers = "Content-Range: bytes */" + size + "\r\n";
    return problem;
  }
  response.body = std::move(record.value.bytes);
  if (range.kind == ByteRange::Kind::whole) return std::nullopt;
  response.status = 206;
  const std::string last = std::to_string(range.first + range.count - 1);
  response.add_header("Content-Range", "bytes " + std::to_string(range.first) + "-" + last + "/" + size);
  response.body = response.body.substr(range.first, range.count);  // a copy: no more is held than is counted
  return std::nullopt;
}

void add_record_headers(const ReadAnswer& answer, Response& response) {
  const Record& record = *answer.record;
  response.headers.append("Last-Modified: ");
  append_http_date(response.headers, record.version.ms() / 1000);
  response.headers.append("\r\n");
  append_source(response.headers, answer);
  response.headers.append("Cache-Control: no-cache\r\nVary: Accept, Accept-Encoding\r\n");
  if (record.expires_at_ms) response.add_header("Armazem-Expires", rfc3339(*record.expires_at_ms));
}

void add_content_headers(const Request& request, std::string_view type, const Version& version, Response& response) {
  // A part is never compressed: its bytes are counted in what is stored.
  const bool has_range = request.head.header(Header::range).has_value();
  response.add_header("Content-Type", type);
  add_etag(version, response, !has_range && compress(request.head, type, response));
}

std::optional<Problem> answer_record(const Request& request, ReadAnswer& answer, Response& response) {
  Record& record = *answer.record;
  if (wants_json(request)) {
    response.body.push_back('{');
    append_value_members(response.body, record.value);
    response.body.append("}\n");
    add_json_headers(request, answer, response);
    return std::nullopt;
  }
  add_record_headers(answer, response);
  // A stored page must not run scripts with the rights of this origin.
  response.headers.append("Content-Security-Policy: sandbox\r\nAccept-Ranges: bytes\r\n");
  Value& value = record.value;
  if (value.form != ValueForm::bytes) {
    if (auto type = relabelled_as_utf8(value.bytes, value.content_type)) value.content_type = std::move(*type);
  }
  if (auto problem = answer_bytes(request, record, response)) return problem;
  add_content_headers(request, value.content_type, record.version, response);
  return std::nullopt;
}

// RFC 9110, section 13.2.2: If-Match or If-Unmodified-Since first, then If-None-Match.
std::optional<Problem> check_unchanged(const RequestHead& head, const Version& version) {
  const auto if_match = head.header(Header::if_match);
  if (if_match && !matches(*if_match, version)) {
    return condition_failed("the current version is not one of those in If-Match", version);
  }
  const auto unmodified_since = if_match ? std::nullopt : head.header(Header::if_unmodified_since);
  if (unmodified_since && parse_http_date(*unmodified_since) < static_cast<std::int64_t>(version.ms() / 1000)) {
    return condition_failed("the value was written after the time in If-Unmodified-Since", version);
  }
  return std::nullopt;
}

// It has the version and the expiry, so that a client can still delete the key or wait for it to change.
Problem too_large_to_read(const Record& head, std::size_t limit) {
  Problem problem = collection_too_large(head, limit);
  problem.headers = "ETag: \"" + head.version.text() + "\"\r\n";
  if (head.expires_at_ms) problem.headers.append("Armazem-Expires: " + rfc3339(*head.expires_at_ms) + "\r\n");
  return problem;
}

Task<std::optional<Problem>> answer_later(const Services& services, Task<Result<ReadAnswer>> pending, Request& request,
                                          Response& response) {
  Result<ReadAnswer> found = co_await std::move(pending);
  if (has_head(found) && (found->from_cache || passes_conditions(request, found->record->version))) {
    const Deadline deadline = Deadline::after(request.begun, services.store_timeout);
    found = co_await assemble(services, request, *request.key, *found->record, deadline);
  }
  if (has_head(found) && passes_conditions(request, found->record->version)) {
    co_return too_large_to_read(*found->record, services.value_bytes_max);
  }
  if (found && found->from_cache) response.waited_for = "cache";
  const std::size_t size = found && found->record ? found->record->value.bytes.size() : 0;
  if (auto problem = co_await prepare_answer(request, size)) co_return problem;
  co_return answer_read(request, std::move(found), response);
}

// ---- Writes

Task<std::optional<Problem>> put_from_json(const Services& services, Request& request, StoreOperation& into) {
  const std::string_view type = request.head.header(Header::content_type).value_or("");
  if (auto problem = co_await parse_put_body(request.body, services.value_bytes_max, request.turn, into, type)) {
    co_return problem;
  }
  if (auto problem = Access::check(request, Right::write, into.key->text())) co_return problem;
  if (into.ttl_seconds != 0 && request.write.ttl_seconds != 0) {
    co_return Problem{"ttl-invalid", "the time to live stands both in the body and in Armazem-TTL; give it once"};
  }
  into.ttl_seconds += request.write.ttl_seconds;  // one of them is 0
  co_return std::nullopt;
}

}  // namespace

std::optional<Problem> answer_write(const Request& request, const std::string& key, const WriteResult& result,
                                    Response& response) {
  if (auto problem = problem_of(result, request.write.condition, key)) return problem;
  const WriteAnswer& answer = *result.answer;
  response.status = status_of(answer.kind);
  response.add_header("Armazem-Version", answer.version.text());
  if (answer.kind == WriteAnswer::Kind::deleted) return std::nullopt;
  response.add_header("Content-Type", "application/json");
  response.body.push_back('{');
  append_key_and_version(response.body, key, answer.version);
  if (answer.kind == WriteAnswer::Kind::accepted) {  // durable in the queue: its location shows what became of it
    response.body.append(",\"status\":\"pending\"");
    response.add_header("Location", operation_path(answer.version, key));
  } else {
    add_etag(answer.version, response);
  }
  if (answer.kind == WriteAnswer::Kind::created) response.add_header("Location", "/store/" + percent_encode_path(key));
  response.body.append("}\n");
  return std::nullopt;
}

std::optional<Problem> answer_read(const Request& request, Result<ReadAnswer> found, Response& response) {
  if (!found) return problem_of(found.error());
  const auto if_match = request.head.header(Header::if_match);
  if (!found->record) {
    Problem problem = nothing_stored();
    if (if_match) problem = condition_failed("no value is stored under this key, so If-Match cannot hold", {});
    append_source(problem.headers, *found);
    return problem;
  }
  const Version& version = found->record->version;
  if (auto problem = check_unchanged(request.head, version)) return problem;
  const auto if_none_match = request.head.header(Header::if_none_match);
  if (if_none_match && matches(*if_none_match, version)) {
    response.status = 304;
    // The client's copy is the one that it named.
    const bool compressed = if_none_match->find(version.text() + std::string(gzip_tag_suffix)) != std::string::npos;
    add_etag(version, response, compressed);
    response.headers.append("Cache-Control: no-cache\r\nVary: Accept, Accept-Encoding\r\n");
    return std::nullopt;
  }
  return answer_record(request, *found, response);
}

bool passes_conditions(const Request& request, const Version& version) {
  const auto if_none_match = request.head.header(Header::if_none_match);
  return !check_unchanged(request.head, version) && !(if_none_match && matches(*if_none_match, version));
}

void add_json_headers(const Request& request, const ReadAnswer& answer, Response& response) {
  add_record_headers(answer, response);
  add_content_headers(request, "application/json", answer.record->version, response);
}

Task<std::optional<Problem>> read_value(const Services& services, Request& request, Response& response) {
  if (request.has_collection_query) return read_members(services, request, response);
  const Deadline deadline = Deadline::after(request.begun, services.store_timeout);
  const ReadRequest how{request.read.strong, request.read.at_least, request.read.max_stale};
  Task<Result<ReadAnswer>> found = services.reader->read(*request.key, how, deadline);
  if (!found.ready()) return answer_later(services, std::move(found), request, response);
  Result<ReadAnswer> ready = found.take_ready();
  if (has_head(ready)) return answer_later(services, Task<Result<ReadAnswer>>(std::move(ready)), request, response);
  return Task<std::optional<Problem>>(answer_read(request, std::move(ready), response));
}

Task<std::optional<Problem>> write_value(const Services& services, Request& request, Response& response) {
  if (request.has_collection_query) co_return co_await upload_part(services, request, response);
  StoreOperation asked;
  if (request.route == Route::store) {
    if (auto problem = co_await put_from_json(services, request, asked)) co_return problem;
  } else {
    asked.kind = StoreOperation::Kind::remove;
    asked.key = std::move(request.key);
  }
  if (request.route == Route::store_key && request.head.method == Method::put) {
    asked.kind = StoreOperation::Kind::put;
    asked.ttl_seconds = request.write.ttl_seconds;
    asked.value.content_type = request.head.header(Header::content_type).value_or("application/octet-stream");
    asked.value.bytes = std::move(request.body);
    asked.value.form = co_await form_of(asked.value.bytes, asked.value.content_type, request.turn);
  }
  asked.condition = request.write.condition;
  if (asked.condition.kind != Condition::Kind::none && !request.write.after.is_nil()) {
    const DeclaredKey key{*asked.key, false};
    const Deadline deadline = Deadline::after(MonotonicClock::now(), services.store_timeout);
    const Result<void> arrived = co_await services.reader->wait_for({&key, 1}, request.write.after, deadline);
    if (!arrived) co_return problem_of(arrived.error());
  }
  WriteRequest write = make_write(request, asked, request.write.idempotency_key);
  const WriteResult result = co_await services.writer->write(std::move(write));
  if (result.by_queue) response.waited_for = "queue";
  co_return answer_write(request, asked.key->text(), result, response);
}

std::optional<Problem> decode_key(std::string_view encoded, std::optional<Key>& into) {
  auto decoded = percent_decode(encoded);
  if (!decoded) {
    return Problem{"percent-encoding-invalid", "a '%' in the key is not followed by two hex digits"};
  }
  return parse_key(std::move(*decoded), into);
}

std::optional<Problem> decode_key_parameter(std::string_view encoded, std::optional<Key>& into) {
  auto decoded = decode_parameter(encoded);
  if (decoded) return parse_key(std::move(*decoded), into);
  return Problem{"percent-encoding-invalid", "a '%' in the key is not followed by two hex digits"};
}

std::optional<Problem> parse_operation_query(std::string_view query, std::optional<Key>& into) {
  constexpr std::string_view parameter = "key=";
  if (query.starts_with(parameter) && query.find('&') == query.npos)
    return decode_key_parameter(query.substr(parameter.size()), into);
  return Problem{"query-invalid", "an operation is asked for with ?key=, the key percent-encoded"};
}

Task<std::optional<Problem>> show_operation(const Services& services, Request& request, Response& response) {
  const Deadline deadline = Deadline::after(request.begun, services.store_timeout);
  Result<OperationState> state = co_await services.operations->look_up(*request.key, request.operation, deadline);
  if (!state) co_return problem_of(state.error());
  response.headers.append("Content-Type: application/json\r\nCache-Control: no-store\r\n");
  if (state->status == OperationState::Status::pending) response.headers.append("Retry-After: 1\r\n");
  std::string& body = response.body;
  body.append("{\"operation\":\"").append(request.operation.text()).append("\"");
  append_json_member(body, "key", request.key->text());
  append_json_member(body, "status", to_string(state->status));
  if (state->status == OperationState::Status::applied) {
    constexpr std::array<std::string_view, 4> effects{"created", "replaced", "deleted", "nothing-to-delete"};
    append_json_member(body, "version", state->version.text());
    if (state->effect != Effect::created_or_replaced) {
      append_json_member(body, "effect", effects[static_cast<std::size_t>(state->effect)]);
    }
  }
  body.append("}\n");
  co_return std::nullopt;
}

WriteRequest make_write(const Request& request, StoreOperation& operation, std::string_view idempotency_key) {
  const bool removes = operation.kind == StoreOperation::Kind::remove;
  WriteRequest write{.kind = removes ? Mutation::Kind::remove : Mutation::Kind::put,
                     .key = *operation.key,
                     .value = std::move(operation.value),
                     .condition = operation.condition,
                     .ttl_seconds = operation.ttl_seconds,
                     .expires_at_ms = operation.expires_at_ms,
                     .respond_async = request.write.respond_async};
  write.after = request.write.after;
  write.client = request.client;
  if (request.write.wait_seconds) write.wait = std::chrono::seconds(*request.write.wait_seconds);
  if (!idempotency_key.empty()) {
    write.op = digest_op_id({idempotency_key, write.kind, write.key.text(), write.value.content_type, write.value.bytes,
                             write.ttl_seconds});
  }
  return write;
}

std::string operation_path(const Version& operation, const std::string& key) {
  return "/operations/" + operation.text() + "?key=" + percent_encode_path(key);
}

std::optional<Problem> problem_of(const WriteResult& result, const Condition& condition, const std::string& key) {
  if (!result.answer) {
    Problem problem = problem_of(result.answer.error());
    if (problem.type == "outcome-unknown") problem.operation = operation_path(result.operation, key);
    return problem;
  }
  const Version& version = result.answer->version;
  if (result.answer->kind == WriteAnswer::Kind::nothing_to_delete) {
    Problem problem{"not-found", "no value is stored under this key; nothing was deleted"};
    problem.headers = "Armazem-Version: " + version.text() + "\r\n";
    return problem;
  }
  if (result.answer->kind != WriteAnswer::Kind::condition_failed) return std::nullopt;
  return condition_problem(condition, version);
}

Problem condition_problem(const Condition& condition, const Version& current) {
  const bool create_only = condition.kind == Condition::Kind::if_absent;
  return condition_failed(create_only        ? "the key exists already"
                          : current.is_nil() ? "the key does not exist"
                                             : "the key holds another version",
                          current);
}

int status_of(WriteAnswer::Kind kind) noexcept {
  using Kind = WriteAnswer::Kind;
  return kind == Kind::created ? 201 : kind == Kind::replaced ? 200 : kind == Kind::deleted ? 204 : 202;
}

Problem nothing_stored() { return {"not-found", "no value is stored under this key"}; }

Problem respond_async_conditional() {
  return {"respond-async-conditional",
          "the outcome of a condition is only known when the write is done; drop respond-async"};
}

}  // namespace armazem::http
