#include "http/server/connection.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

#include "core/text.h"
#include "http/protocol/field_values.h"
#include "http/server/access.h"
#include "http/server/api.h"
#include "http/server/no_room.h"
#include "http/server/routes.h"
#include "io/log.h"
#include "server/handshake.h"
#include "server/limit_refusals.h"
#include "server/socket_queues.h"

namespace armazem::http {
namespace {

// Answers gather in memory up to this size before they are written.
constexpr std::size_t gather_bytes_max = 64 * 1024;
// Content above this size is sent from where it is instead of being copied after its headers.
constexpr std::size_t copy_bytes_max = 16 * 1024;
// No budget counts the buffers of an idle connection.
constexpr std::size_t idle_buffer_bytes_max = 4096;
// About what a request that waits for the store costs the loop: measuring would cost as much.
constexpr std::chrono::microseconds waiting_request_cost{10};
constexpr std::size_t linger_bytes_max = 1 << 20;
constexpr std::chrono::milliseconds linger_timeout{1'000};
constexpr std::size_t body_read_bytes = 16 * 1024;
constexpr std::size_t body_first_bytes = 64 * 1024;  // then twice what has come
// Of a client that sends as fast as it is read; then others go first.
constexpr std::size_t body_turn_bytes = 256 * 1024;
// A refused body up to this size is read and dropped, so that the connection stays usable.
constexpr std::size_t skip_bytes_max = std::size_t{16} << 20;

// A refused body up to this size is dropped while the connection lingers. A client that sends its whole body before it
// reads then gets the reason instead of a broken pipe.
std::size_t unread_bytes_max(const LoopContext& context) noexcept {
  return std::max(skip_bytes_max, 2 * context.api.router.value_bytes_max);
}

// As a slow request. A watch lasts as long as its client likes. And a client that was not let in, or has no API key
// where others need one, must not choose what others read.
bool may_be_noted(const Request& request, const Response& response, const armazem::Access* access) noexcept {
  if (request.route == Route::watch || response.status == 421) return false;
  return request.identity.key != nullptr || access == nullptr || !access->needs_keys();
}

// A handler may have taken the key, but the path is still there.
std::string key_or_prefix_of(const Request& request) {
  if (request.route != Route::store_key) return request.list.prefix;
  return percent_decode(path_below(request)).value_or("");
}

// The details of other problems may name a key.
void note_limit(const Problem& problem) {
  const std::string_view slug = info(problem.type).slug;
  if (slug == "overloaded") note_refusal(problem.detail);
  if (slug == "value-too-large" || slug == "collection-too-large") note_refusal(std::string(slug) + " (--value-max)");
  if (slug == "batch-too-large") note_refusal(std::string(slug));
}

constexpr std::string_view answer_to_redis_client =
    "-ERR this is the HTTP listener of Armazem. Start the server with --redis-port 6379 or --redis-socket PATH, and "
    "connect there\r\n";

// The first line of a Redis client has the number of its words, like "*3".
bool is_redis_request(std::string_view bytes) noexcept {
  const std::string_view line = bytes.substr(0, bytes.find("\r\n"));
  return line == "PING" || (line.starts_with('*') && parse_digits<std::uint32_t>(line.substr(1)));
}

}  // namespace

Connection::Connection(io::FileDescriptor socket, const PeerAddress& peer, const ListenerLoop& on, LoopContext& context)
    : socket_(std::move(socket), on.loop), on_(on), context_(context), peer_(peer) {
  socket_.on_hang_up([this] { look_at_close(MonotonicClock::now()); });
  belong_to(network_of(peer_));
  context_.metrics.connections.add();
  context_.metrics.accepted.add();
}

Connection::~Connection() { context_.metrics.connections.subtract(); }

Task<void> Connection::shake_hands(std::optional<Problem>& refusal) {
  enter(Phase::handshake, context_.options.header_timeout);
  const Handshake handshake = co_await accept_tls(socket_, *context_.options.certificate, timed_out_);
  if (handshake == Handshake::secure) co_return;
  context_.metrics.reject(Rejection::tls_handshake);
  refusal.reset();
  if (handshake == Handshake::plain_http) {
    refusal = Problem{"request-invalid", "this port speaks TLS; use https:// for it"};
  }
  lost_ = handshake == Handshake::lost;
  keep_alive_ = false;
}

Task<void> Connection::run(std::optional<NoRoom> no_place) {
  std::optional<Problem> refusal;
  if (no_place) refusal = no_room_problem("too-many-connections", std::move(*no_place));
  if (context_.options.certificate != nullptr) co_await shake_hands(refusal);
  if (refusal && !lost_) {
    malformed_ = true;  // there is no request that the answer could refer to
    answer_problem(*refusal);
    (void)append_answer();  // a problem is short
  }
  while (keep_alive_ && !lost_) {
    std::optional<Problem> problem = scan_head(in_.unread(), scan_);
    if (!scan_.size && !problem) {
      if (!out_.empty()) {  // without a coroutine of its own, because most requests come here
        enter(Phase::writing, context_.options.write_timeout);
        io::WriteAll write(socket_, out_, {});
        end_write(co_await write);
      }
      if (lost_ || !prepare_to_read()) break;
      io::ReadSome read(socket_, in_.prepare());
      const io::IoResult received = co_await read;
      in_.commit(received.bytes);
      if (received.error == 0) continue;
      if (!timed_out_ || in_.unread().empty()) break;
      problem = timed_out("the request's headers");
    }
    if (problem && is_redis_request(in_.unread())) {
      out_.append(answer_to_redis_client);
      keep_alive_ = false;
      break;
    }
    if (turn_->over()) {
      enter(Phase::handling);  // the request is here: its client is not late
      co_await others_first(turn_);
    }
    problem = begin_request(std::move(problem));
    is_write_ = !problem && begin_write();
    if (!problem && request_.head.has_body()) problem = co_await read_body();
    if (lost_) break;
    if (is_write_ && !problem) requester_.note_write();
    if (is_write_ && !problem && requester_.place.must_wait()) problem = co_await await_closed_clients();
    const bool skips_body = problem && !body_read_ && request_.head.has_body();
    // A client that waits for a 100 may never send the body.
    const bool comes_late = request_.head.header(Header::expect).has_value();
    if (skips_body && (comes_late || request_.head.content_length > skip_bytes_max)) keep_alive_ = false;
    if (!problem) {
      Task<std::optional<Problem>> handled = context_.api.handle(request_, response_);
      if (handled.ready()) {
        problem = handled.take_ready();
      } else {
        waited_ = true;
        if (!out_.empty()) co_await send();  // answers to earlier requests do not wait for a slow one
        enter(Phase::handling);
        problem = co_await std::move(handled);
        times_.handled = MonotonicClock::now();
      }
    }
    if (std::exchange(is_write_, false) && socket_.hung_up()) requester_.place.note_write(MonotonicClock::now());
    if (problem) {
      answer_problem(*problem);
    } else {
      echo_request_id(request_.head, response_);
    }
    bound_answer();
    const std::string_view large_content = append_answer();
    if (response_.stream && sends_content()) {
      co_await send_stream();
    } else if (!large_content.empty() || out_.size() > gather_bytes_max) {
      co_await send(large_content);
    }
    if (skips_body && keep_alive_ && !lost_) {  // the next request comes after it
      request_.drop_body = true;
      request_.body_bytes_max = skip_bytes_max;
      problem = co_await read_body();
      if (problem) keep_alive_ = false;
    }
    const bool may_send_more = skips_body && !body_read_ && !malformed_ && !timed_out_;
    if (may_send_more && request_.head.content_length <= unread_bytes_max(context_)) {
      unread_body_bytes_ = request_.head.content_length.value_or(unread_bytes_max(context_));
    }
    finish_request();
  }
  requester_.place.leave();
  if (!lost_ && !out_.empty()) co_await send();
  if (!lost_ && !keep_alive_) co_await linger();
  socket_.close();
}

// False when there is nothing to wait for: the server stops and no request has begun.
bool Connection::prepare_to_read() {
  if (!in_.unread().empty()) {
    if (phase_ != Phase::header) enter(Phase::header, context_.options.header_timeout);
    return true;
  }
  if (on_.stopping) return false;
  in_.shrink_when_empty();
  enter(Phase::idle, context_.options.idle_timeout);
  return true;
}

std::optional<Problem> Connection::begin_request(std::optional<Problem> problem) {
  const HeadScan scan = std::exchange(scan_, {});
  in_.consume(scan.skip);
  request_.begun = MonotonicClock::now();
  malformed_ = true;
  if (problem) return problem;
  used_ = *scan.size;
  problem = parse_head(in_.unread().substr(0, used_), request_.head);
  if (problem) return problem;
  malformed_ = false;
  keep_alive_ = request_.head.keep_alive && !on_.draining;
  const auto expect = request_.head.header(Header::expect);
  if (expect && !equal_ignoring_case(*expect, "100-continue")) {
    return Problem{"expectation-failed", "only 'Expect: 100-continue' is understood"};
  }
  const auto forwarded = request_.head.header(Header::x_forwarded_for);
  request_.peer = forwarded ? context_.options.trusted_proxies.client_behind(peer_, *forwarded) : peer_;
  problem = context_.api.router.admit(request_);
  if (problem) return problem;
  if (exemptible_place != nullptr && request_.identity.key) exemptible_place->leave_account();
  belong_to(client_of(request_));
  request_.turn = turn_;
  request_.answer_permit = &answer_permit_;
  request_.client = tag_of(client_.get());
  request_.batch_writes = &client_->batch_writes;
  request_.list_pages = &client_->list_pages;
  // What does not fit when the client has nothing else will never fit.
  request_.body_bytes_max = std::min(request_.body_bytes_max, body_permit_.guaranteed());
  const std::uint64_t length = request_.head.content_length.value_or(0);
  if (length > request_.body_bytes_max) return body_too_large(request_.body_bytes_max, length);
  if (expect && request_.head.has_body() && in_.unread().size() == used_) {
    out_.append("HTTP/1.1 100 Continue\r\n\r\n");
  }
  return std::nullopt;
}

void Connection::belong_to(const ClientId& id) {
  if (client_ && id == client_id_) return;
  client_id_ = id;
  client_ = context_.clients.find(id);
  turn_ = &client_->turns[on_.index];
  body_permit_.belong_to(client_);
  answer_permit_.belong_to(client_);
}

// There is no room for the body of the request, or for its answer.
Problem Connection::refuse(Rejection reason) {
  context_.metrics.reject(reason);
  if (reason == Rejection::answer_bytes) return no_room_for_answer(answer_permit_);
  return no_room_problem("overloaded", body_permit_.refusal());
}

Task<std::optional<Problem>> Connection::read_body() {
  if (!out_.empty()) co_await send();
  if (lost_) co_return std::nullopt;
  enter(Phase::body, context_.options.body_timeout);
  Task<std::optional<Problem>> reading = request_.head.chunked ? read_chunked_body() : read_sized_body();
  co_return co_await std::move(reading);
}

// The wait is not the client's delay, so the body's time begins anew.
Task<bool> Connection::wait_for_body_memory(std::size_t size) {
  enter(Phase::handling);
  const bool has_memory = co_await requester_.admit(body_permit_, {.bytes = size});
  enter(Phase::body, context_.options.body_timeout);
  co_return has_memory;
}

// Memory is taken for what has come, not for what was announced: announcing costs a client nothing. A body that is
// refused on the way is dropped, so that the client can read the reason.
Task<std::optional<Problem>> Connection::read_sized_body() {
  const std::size_t size = *request_.head.content_length;
  std::string_view here = in_.unread().substr(used_, size);  // came with the headers
  used_ += here.size();
  std::optional<Problem> problem;
  std::string dropped(request_.drop_body ? body_read_bytes : 0, '\0');
  for (std::size_t got = 0; got < size;) {
    bool has_memory = true;
    if (dropped.empty() && got == request_.body.size()) {
      const std::size_t room = std::min(size, std::max(2 * got, body_first_bytes));
      const bool is_counted = room > body_permit_.allowance(uncounted_bytes_max);
      if (is_counted && !body_permit_.grow_to(room)) has_memory = co_await wait_for_body_memory(room);
      if (has_memory) request_.body.resize(room);
    }
    if (!has_memory) {
      problem = refuse(Rejection::body_bytes);
      free_buffer(request_.body);
      body_permit_.release();
      keep_alive_ = keep_alive_ && size - got <= skip_bytes_max;
      if (!keep_alive_) co_return problem;
      dropped.resize(body_read_bytes);
      continue;
    }
    const std::span<char> to = dropped.empty() ? std::span(request_.body).subspan(got)
                                               : std::span(dropped).first(std::min(size - got, dropped.size()));
    if (!here.empty()) {
      const std::size_t copied = here.copy(to.data(), to.size());
      here.remove_prefix(copied);
      got += copied;
      continue;
    }
    const std::size_t received = co_await receive(to);
    if (received == 0) co_return timed_out("the request's body");
    got += received;
    if (dropped.empty()) note_body_progress(received);
  }
  body_read_ = true;
  co_return problem;
}

Task<std::optional<Problem>> Connection::read_chunked_body() {
  ChunkedBody chunks(request_.drop_body ? 0 : request_.body_bytes_max,
                     std::max(request_.body_bytes_max, skip_bytes_max));
  std::string raw(in_.unread().substr(used_));
  used_ = in_.unread().size();
  while (true) {
    const std::size_t decoded = request_.body.size();
    ChunkedBody::Progress progress = chunks.feed(raw, request_.body);
    if (request_.body.size() > decoded) note_body_progress(request_.body.size() - decoded);
    raw.erase(0, progress.used);
    if (progress.problem || progress.over_read_limit) {
      keep_alive_ = false;  // where the next request begins is unknown
      co_return progress.problem ? std::move(*progress.problem) : body_too_large(request_.body_bytes_max, std::nullopt);
    }
    if (progress.done) break;
    // What is read next may be the end of the largest body that is allowed.
    const std::size_t held = std::min(request_.body.size() + raw.size() + body_read_bytes, body_permit_.guaranteed());
    bool has_memory = body_permit_.grow_to(held);
    if (!has_memory) has_memory = co_await wait_for_body_memory(held);
    if (!has_memory) {
      keep_alive_ = false;
      co_return refuse(Rejection::body_bytes);
    }
    const std::size_t had = raw.size();
    raw.resize(had + body_read_bytes);
    const std::span<char> room = std::span(raw).subspan(had);
    const std::size_t received = co_await receive(room);
    if (received == 0) co_return timed_out("the request's body");
    raw.resize(had + received);
  }
  after_chunks_ = std::move(raw);
  body_read_ = true;
  if (chunks.too_large() && !request_.drop_body) co_return body_too_large(request_.body_bytes_max, std::nullopt);
  co_return std::nullopt;
}

void Connection::note_body_progress(std::size_t bytes) {
  if (body_pace_.advances_by(bytes) && !context_.gate.is_short(on_.coarse_now)) {
    enter(Phase::body, context_.options.body_timeout);
  }
}

Task<std::size_t> Connection::receive(std::span<char> to) {
  io::ReadSome read(socket_, to);
  const io::IoResult received = co_await read;
  if (received.error) {
    if (!timed_out_) lost_ = true;
    co_return 0;
  }
  times_.body_came = MonotonicClock::now();
  received_body_bytes_ += received.bytes;
  read_in_a_row_bytes_ += received.bytes;
  if (read_in_a_row_bytes_ >= body_turn_bytes) {
    read_in_a_row_bytes_ = 0;
    co_await others_first(turn_);
    if (timed_out_) co_return 0;  // meanwhile there was no read that could be cancelled
  }
  co_return received.bytes;
}

void Connection::answer_problem(const Problem& problem) {
  if (timed_out_) {
    context_.metrics.reject(phase_ == Phase::body ? Rejection::body_timeout : Rejection::header_timeout);
  } else if (malformed_) {
    context_.metrics.reject(Rejection::malformed);
  }
  if (malformed_ || timed_out_) keep_alive_ = false;
  if (problem.limit && !malformed_) note_limit(problem);
  if (problem.limit && answer_permit_.may_wait() && info(problem.type).slug == "overloaded")
    context_.gate.note_retry(MonotonicClock::now());
  render(problem, malformed_ ? new_request_id() : request_id_or_new(request_.head), response_);
}

// An answer to HEAD has the headers of what GET would send, and no content.
bool Connection::sends_content() const noexcept {
  return response_.status != 204 && response_.status != 304 && (malformed_ || request_.head.method != Method::head);
}

void Connection::bound_answer() {
  const std::size_t size = response_.body.size();
  if (size <= uncounted_bytes_max || !sends_content() || malformed_) return;
  if (answer_permit_.grow({.bytes = size, .can_wait = false})) return;
  // The outcome of a write must be answered, and metrics are needed most when there is no room.
  if (request_.head.method != Method::get || request_.route == Route::metrics) return;
  free_buffer(response_.body);
  answer_problem(refuse(Rejection::answer_bytes));
}

std::string_view Connection::append_answer() {
  const std::string_view content = response_.content();
  if (!context_.options.cors_origins.empty()) allow_origin();
  keep_alive_ = keep_alive_ && !on_.draining;
  out_.append("HTTP/1.1 ").append(status_lines[status_slot(response_.status)].text);
  out_.append(context_.common_headers).append(response_.headers);
  const bool http_1_0 = request_.head.http_1_0;
  if (response_.stream != nullptr && http_1_0) {
    keep_alive_ = false;  // without chunks, only the end of the connection can end it
  } else if (response_.stream != nullptr) {
    out_.append("Transfer-Encoding: chunked\r\n");
  } else if (response_.status != 204 && response_.status != 304) {
    out_.append("Content-Length: ").append(std::to_string(content.size())).append("\r\n");
  }
  if (!keep_alive_) out_.append("Connection: close\r\n");
  if (keep_alive_ && http_1_0) out_.append("Connection: keep-alive\r\n");
  out_.append("\r\n");
  if (!sends_content()) return {};
  if (content.size() > copy_bytes_max) return content;
  out_.append(content);
  return {};
}

// One piece at a time: the next is asked for when the last has left, so a slow reader holds one piece of memory. A
// stream that fails ends the connection without the last chunk, and the client knows that something is missing. With
// HTTP/1.0 only the content tells: a list has a last line.
Task<void> Connection::send_stream() {
  if (on_.stopping) stop_stream();
  const bool chunked = !request_.head.http_1_0;
  std::string piece;
  for (bool more = true; more && !lost_;) {
    co_await write_in_steps(piece);
    if (lost_) break;
    enter(Phase::handling);
    free_buffer(piece);
    answer_permit_.release();
    Result<std::string> next = co_await response_.stream->next();
    if (next && count_answer(request_, next->size())) {
      next = response_.stream->cut_short(refuse(Rejection::answer_bytes));
    }
    if (!next) {
      lost_ = true;
      break;
    }
    piece = std::move(*next);
    more = !piece.empty();
    if (more && chunked) {
      char size[2 * sizeof(std::size_t)];
      const auto digits = std::to_chars(size, std::end(size), piece.size(), 16);
      out_.append(size, digits.ptr).append("\r\n");
      piece.append("\r\n");
    }
  }
  if (!lost_ && chunked) out_.append("0\r\n\r\n");
}

void Connection::finish_request() {
  times_.answered = MonotonicClock::now();
  const auto spent = times_.answered - request_.begun;
  turn_->spend(std::exchange(waited_, false) ? std::chrono::nanoseconds(waiting_request_cost) : spent);
  const Method method = malformed_ ? Method::other : request_.head.method;
  context_.metrics.count(request_.route, method, response_.status, static_cast<std::uint64_t>(spent.count()));
  if (response_.status >= 500 || log::enabled(log::Level::debug)) log_request(spent);
  SlowRequests* const slow = context_.options.slow_requests;
  if (slow != nullptr && spent >= slow->limit() && may_be_noted(request_, response_, context_.api.router.access)) {
    const SlowRequest entry{.method = to_string(request_.head.method),
                            .route = to_string(request_.route),
                            .prefix = folder_of_key(key_or_prefix_of(request_)),
                            .status = response_.status,
                            .request_id = request_id(),
                            .trace = request_.head.header(Header::traceparent).value_or(""),
                            .waited_for = response_.waited_for,
                            .begun = request_.begun,
                            .times = times_};
    slow->add(entry, !std::exchange(context_.slow_logged, true));
  }
  times_ = {};
  if (after_chunks_) {
    in_.assign(*after_chunks_);
    after_chunks_.reset();
  } else if (!malformed_) {
    in_.consume(used_);
  }
  used_ = 0;
  body_permit_.release();
  answer_permit_.release();
  requester_.end_request();
  if (request_.body.capacity() > idle_buffer_bytes_max) free_buffer(request_.body);
  request_.clear();
  body_read_ = false;
  if (response_.body.capacity() > idle_buffer_bytes_max) free_buffer(response_.body);
  response_.clear();
  enter(Phase::idle);
}

std::string_view Connection::request_id() const noexcept {
  constexpr std::string_view name = "X-Request-Id: ";
  const std::string_view headers = response_.headers;
  const auto at = headers.find(name);
  return at == headers.npos ? "" : headers.substr(at + name.size(), headers.find('\r', at) - at - name.size());
}

// Neither keys nor values: the request id connects a line with a client's request.
void Connection::log_request(std::chrono::nanoseconds spent) const {
  const bool first_failure = response_.status >= 500 && !std::exchange(context_.failure_logged, true);
  log::write(first_failure ? log::Level::warn : log::Level::debug, first_failure ? "request failed" : "request",
             {{"status", response_.status},
              {"problem", response_.problem},
              {"method", to_string(request_.head.method)},
              {"route", to_string(request_.route)},
              {"request_id", request_id()},
              {"microseconds", spent.count() / 1000}});
}

// https://fetch.spec.whatwg.org/#http-cors-protocol
void Connection::allow_origin() {
  const std::vector<std::string>& origins = context_.options.cors_origins;
  const auto origin = malformed_ ? std::nullopt : request_.head.header(Header::origin);
  const bool any = origins.front() == "*";
  if (!any) response_.add_header("Vary", "Origin");  // also where the origin is not allowed: caches keep the answer
  if (!origin) return;
  if (!any && std::ranges::find(origins, *origin) == origins.end()) return;
  response_.add_header("Access-Control-Allow-Origin", any ? "*" : *origin);
  if (request_.head.method == Method::options) {
    response_.headers.append(
        "Access-Control-Allow-Methods: GET, HEAD, PUT, POST, DELETE\r\n"
        "Access-Control-Allow-Headers: Authorization, Content-Type, Cache-Control, If-Match, If-None-Match, Range, "
        "If-Range, If-Unmodified-Since, Content-Digest, Repr-Digest, Digest, Content-MD5, "
        "Prefer, Idempotency-Key, Last-Event-ID, X-Request-Id, traceparent, Armazem-TTL, Armazem-Min-Version\r\n"
        "Access-Control-Max-Age: 7200\r\n");
  } else {
    response_.headers.append(
        "Access-Control-Expose-Headers: ETag, Location, Retry-After, Content-Range, Date, Age, X-Request-Id, "
        "Preference-Applied, Armazem-Version, Armazem-Source, Armazem-Expires\r\n");
  }
}

Task<void> Connection::send(std::string_view large_content) {
  if (!large_content.empty()) {
    // The client may take long to read it, so its cost counts now; sending moves about 4 bytes a nanosecond.
    const auto spent = waited_ ? std::chrono::nanoseconds(0) : MonotonicClock::now() - request_.begun;
    turn_->spend(spent + std::chrono::nanoseconds(large_content.size() / 4));
    waited_ = true;
  }
  return write_in_steps(large_content);
}

Task<void> Connection::write_in_steps(std::string_view content) {
  enter(Phase::writing, context_.options.write_timeout);
  do {
    const std::string_view step = content.substr(0, Pace::step_bytes);
    content.remove_prefix(step.size());
    io::WriteAll write(socket_, out_, step);
    write_ = &write;
    end_write(co_await write);
    if (content.empty()) break;
    lost_ = lost_ || timed_out_;  // The sweep may have found no write to cancel.
    if (!context_.gate.is_short(on_.coarse_now)) enter(Phase::writing, context_.options.write_timeout);
  } while (!lost_);
}

void Connection::end_write(const io::IoResult& result) {
  write_ = nullptr;
  written_bytes_ += result.bytes;
  if (result.error) lost_ = true;
  out_.clear();
  if (out_.capacity() > idle_buffer_bytes_max) free_buffer(out_);
}

// Lets the client read the last answer: closing at once while it still sends would reset the connection and drop it.
// A proxy would also count this server as dead, so it may send any amount, whatever was wrong with the request.
Task<void> Connection::linger() {
  if (context_.options.trusted_proxies.contains(peer_)) unread_body_bytes_ = SIZE_MAX - linger_bytes_max;
  socket_.shutdown_send();
  timed_out_ = false;
  enter(Phase::lingering, linger_timeout);
  const MonotonicTime body_end = on_.coarse_now + context_.options.body_timeout;
  char dropped[4096];
  for (std::size_t got = 0; got < unread_body_bytes_ + linger_bytes_max && !lost_;) {
    const std::size_t received = co_await receive(dropped);
    if (received == 0) break;
    got += received;
    const bool waits_for_more = got < unread_body_bytes_ && on_.coarse_now < body_end && !on_.stopping;
    if (waits_for_more) enter(Phase::lingering, linger_timeout);
  }
}

void Connection::enter(Phase phase, std::chrono::milliseconds limit) {
  phase_ = phase;
  phase_end_ = on_.coarse_now + limit;
}

std::uint64_t Connection::moved_bytes() const noexcept {
  if (write_ == nullptr) return received_body_bytes_;
  return received_body_bytes_ + arrived_position(socket_.descriptor(), written_bytes_ + write_->await_resume().bytes);
}

void Connection::sweep(MonotonicTime now) {
  if (socket_.hung_up()) look_at_close(now);
  if (response_.stream && phase_ == Phase::handling && socket_.hung_up()) {
    lost_ = true;
    stop_stream();
  }
  const admission::Requester::Peer peer{.has_closed = socket_.hung_up(),
                                        .is_awaited = phase_ == Phase::body || write_ != nullptr,
                                        .moved_bytes = moved_bytes()};
  if (requester_.sweep(now, peer) != admission::Requester::Verdict::stalls && now < phase_end_) return;
  phase_end_ = MonotonicTime::max();
  timed_out_ = true;
  if (phase_ == Phase::idle) context_.metrics.reject(Rejection::idle_timeout);
  if (phase_ == Phase::writing) context_.metrics.reject(Rejection::write_timeout);
  socket_.cancel();
}

void Connection::begin_stop() {
  stop_stream();
  if (phase_ == Phase::handshake || (phase_ == Phase::idle && in_.unread().empty())) socket_.cancel();
}

void Connection::abort() {
  lost_ = true;
  requester_.cancel();
  stop_stream();
  socket_.cancel();
}

}  // namespace armazem::http
