#include "client/http_client.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <limits>
#include <system_error>
#include <utility>

#include "async/scope.h"
#include "http/protocol/field_values.h"
#include "http/protocol/request_parser.h"
#include "io/io_loop.h"
#include "io/passwords.h"

namespace armazem {
namespace {

// A connection that was idle for longer is checked before it is used: servers close idle ones.
constexpr std::chrono::seconds idle_unchecked{1};
constexpr std::size_t head_bytes_max = 64 * 1024;

std::unexpected<Error> malformed(std::string what) {
  return fail(ErrorCode::internal, "malformed answer: " + std::move(what));
}

std::unexpected<Error> too_large() { return fail(ErrorCode::internal, "the answer is too large"); }

// Takes the first header off: its name and its value.
std::pair<std::string_view, std::string_view> take_field(std::string_view& lines) noexcept {
  const std::string_view line = http::take_line(lines);
  const auto colon = std::min(line.find(':'), line.size());
  return {line.substr(0, colon), http::trim(line.substr(std::min(colon + 1, line.size())))};
}

// "HTTP/1.1 200 OK": the status; 0 when it is no status line of HTTP/1.
int status_of(std::string_view line) noexcept {
  if (!line.starts_with("HTTP/1.") || line.size() < 12 || line[8] != ' ') return 0;
  if (line.size() > 12 && line[12] != ' ') return 0;
  const auto status = parse_digits<unsigned>(line.substr(9, 3)).value_or(0);
  return status >= 100 ? static_cast<int>(status) : 0;
}

}  // namespace

std::optional<std::string_view> HttpAnswer::header(std::string_view name) const noexcept {
  for (std::string_view lines = head; !lines.empty();) {
    const auto [field, value] = take_field(lines);
    if (http::equal_ignoring_case(field, name)) return value;
  }
  return std::nullopt;
}

Result<Endpoint> endpoint_of(std::string_view url, const std::string& ca_file) {
  std::string_view place = url;
  std::string_view path;
  const bool secure = url.starts_with("https://");
  if (secure || url.starts_with("http://")) {
    place.remove_prefix(url.find("//") + 2);
    path = place.substr(std::min(place.find('/'), place.size()));
    place.remove_suffix(path.size());
    while (path.ends_with('/')) path.remove_suffix(1);
  }
  const std::string shown = io::without_password(std::string(url), url);
  const bool plain_path = std::ranges::all_of(path, [](char c) { return c > ' ' && c <= '~' && c != '?' && c != '#'; });
  if (place.find_first_of("/?#@ ") != place.npos || !plain_path) {
    return fail(ErrorCode::invalid_argument, "'" + shown +
                                                 "' must be http://HOST:PORT or https://HOST:PORT, perhaps with a "
                                                 "path, but without query or user");
  }
  // The server would take the rest of the target for a part of the key.
  if (path.ends_with("/store") || path.find("/store/") != path.npos) {
    return fail(ErrorCode::invalid_argument,
                "'" + shown + "' must end before /store: give it without path, or with only that of a proxy");
  }
  Result<io::HostPort> name = io::parse_host_port(place, secure ? 443 : 80);
  if (!name) return fail(name.error().code, io::without_password(name.error().message, url));
  Endpoint endpoint{std::move(*name), nullptr, {}, std::string(path)};
  if (!secure) return endpoint;
  auto context = io::TlsContext::for_client(ca_file);
  if (!context) return fail(std::move(context.error()));
  endpoint.tls = std::move(*context);
  return endpoint;
}

HttpClient::HttpClient(io::IoLoop& loop, Sweeper& sweeper, const Endpoint& endpoint, std::size_t body_bytes_max)
    : loop_(loop),
      sweeper_(sweeper),
      endpoint_(endpoint),
      host_(endpoint.name.text()),
      body_bytes_max_(body_bytes_max) {
  sweeper_.add(*this);
}

HttpClient::~HttpClient() { sweeper_.remove(*this); }

void HttpClient::sweep(MonotonicTime now) {
  if (!waiting_ || !socket_ || now < std::min(deadline_, sweeper_.latest())) return;
  timed_out_ = true;
  socket_->cancel();
}

Task<Result<void>> HttpClient::exchange(HttpRequest request, Deadline deadline, HttpAnswer& answer) {
  answer.status = 0;
  answer.head.clear();  // the buffers stay
  answer.body.clear();
  deadline_ = deadline.time();
  timed_out_ = false;
  waiting_ = true;
  if (socket_ && went_stale()) socket_.reset();
  Result<void> done;
  if (!socket_) done = co_await connect();
  if (done) {
    compose(request);
    io::WriteAll write(*socket_, head_, request.body);
    const io::IoResult sent = co_await write;
    if (sent.error != 0) done = fail(lost(sent.error));
  }
  if (done) done = co_await read_head(answer);
  if (done) done = co_await read_body(request, answer);
  waiting_ = false;
  last_used_ = sweeper_.now();
  // Unexpected bytes would be read as the next answer.
  if (!done || !answer.keep_alive || !in_.unread().empty()) {
    socket_.reset();
    in_.consume(in_.unread().size());
  }
  co_return done;
}

Task<Result<void>> HttpClient::connect() {
  Result<void> done = fail(ErrorCode::unavailable, "cannot connect: no address");
  for (const io::SocketAddress& address : endpoint_.addresses) {
    Result<io::FileDescriptor> begun = io::begin_connect(address);
    if (!begun) {
      done = fail(std::move(begun.error()));
      continue;
    }
    socket_.emplace(std::move(*begun), loop_);
    io::Connected connected(*socket_);
    const int error = co_await connected;
    if (error == 0) co_return co_await shake_hands();
    socket_.reset();
    if (timed_out_) co_return fail(ErrorCode::deadline_exceeded, "cannot connect: no answer in time");
    done = fail(ErrorCode::unavailable, std::string("cannot connect: ") + std::strerror(error));
  }
  co_return done;
}

// No other address is tried after a failed handshake: a server that cannot prove its name is the same one there.
Task<Result<void>> HttpClient::shake_hands() {
  if (!endpoint_.tls) co_return Result<void>();
  auto session = endpoint_.tls->session_with(endpoint_.name.host);
  if (!session) co_return fail(std::move(session.error()));
  socket_->secure(std::move(*session));
  io::ShakeHands shake(*socket_);
  const int error = co_await shake;
  if (error == 0) co_return Result<void>();
  const std::string problem = socket_->tls()->problem();
  socket_.reset();
  if (timed_out_) co_return fail(ErrorCode::deadline_exceeded, "no TLS handshake in time");
  if (error != EPROTO) co_return fail(ErrorCode::unavailable, std::string("no TLS: ") + std::strerror(error));
  co_return fail(ErrorCode::precondition, "no TLS: " + problem);
}

// Waits for more bytes. 0, or why there are none.
Task<int> HttpClient::receive() {
  io::ReadSome read(*socket_, in_.prepare());
  const io::IoResult received = co_await read;
  in_.commit(received.bytes);
  co_return received.error;
}

// Interim answers (1xx) are dropped.
Task<Result<void>> HttpClient::read_head(HttpAnswer& answer) {
  while (answer.status < 200) {
    const std::string_view bytes = in_.unread();
    const auto end = bytes.substr(0, head_bytes_max).find("\r\n\r\n");
    if (end == bytes.npos) {
      if (bytes.size() >= head_bytes_max) co_return malformed("the headers are longer than 65536 bytes");
      // Fail at once: there is no reason to wait for more of what is not HTTP.
      constexpr std::string_view beginning = "HTTP/1.";
      if (!bytes.starts_with(beginning.substr(0, bytes.size()))) co_return malformed("it does not begin with HTTP/1.");
      if (const int error = co_await receive(); error != 0) co_return fail(lost(error));
      continue;
    }
    const std::string_view line = bytes.substr(0, bytes.find("\r\n"));
    answer.status = status_of(line);
    if (answer.status == 0) co_return malformed("the status line is not one of HTTP/1");
    if (answer.status == 101) co_return malformed("101 was not asked for");
    answer.keep_alive = line[7] != '0';
    answer.head.assign(bytes.substr(line.size() + 2, end - line.size()));
    in_.consume(end + 4);
  }
  co_return Result<void>();
}

// RFC 9112, section 6.3.
Task<Result<void>> HttpClient::read_body(const HttpRequest& request, HttpAnswer& answer) {
  http::RequestHead framing;
  for (std::string_view lines = answer.head; !lines.empty();) {
    const auto [name, value] = take_field(lines);
    const auto problem = http::parse_framing(name, value, framing);
    if (problem) co_return malformed(problem->detail);
    const bool encoded =
        http::equal_ignoring_case(name, "Content-Encoding") && !http::equal_ignoring_case(value, "identity");
    if (encoded && answer.status < 300) co_return malformed("it is compressed, which was not asked for");
  }
  answer.keep_alive = answer.keep_alive && framing.keep_alive;
  if (answer.status == 204 || answer.status == 304) co_return Result<void>();
  const bool until_end = !framing.chunked && !framing.content_length;
  if (until_end) answer.keep_alive = false;
  const std::size_t bytes_max = request.sink != nullptr ? std::numeric_limits<std::size_t>::max() : body_bytes_max_;
  std::size_t left = framing.content_length.value_or(bytes_max);
  if (left > bytes_max) {
    co_return fail(ErrorCode::internal, "the answer has " + std::to_string(left) + " bytes; at most " +
                                            std::to_string(bytes_max) + " are read");
  }
  http::ChunkedBody chunks(bytes_max, bytes_max);
  for (bool done = framing.content_length && left == 0; !done;) {
    const std::string_view bytes = in_.unread();
    std::size_t used = std::min(left, bytes.size());
    if (framing.chunked) {
      http::ChunkedBody::Progress progress = chunks.feed(bytes, answer.body);
      if (progress.problem) co_return malformed(std::move(progress.problem->detail));
      if (progress.over_read_limit || chunks.too_large()) co_return too_large();
      used = progress.used;
      done = progress.done;
    } else {
      if (until_end && used < bytes.size()) co_return too_large();
      answer.body.append(bytes.substr(0, used));
      left -= used;
      done = left == 0 && !until_end;
    }
    in_.consume(used);
    Result<void> taken = pass_on(request, answer);
    if (done || !taken) co_return taken;
    const int error = co_await receive();
    if (error == io::end_of_stream && until_end) co_return Result<void>();
    if (error == io::end_of_stream) co_return malformed("it ends in the middle");
    if (error != 0) co_return fail(lost(error));
  }
  co_return Result<void>();
}

Result<void> HttpClient::pass_on(const HttpRequest& request, HttpAnswer& answer) {
  if (request.sink == nullptr || answer.body.empty()) return {};
  if (answer.status >= 300 && answer.body.size() > body_bytes_max_) return too_large();
  if (answer.status >= 300) return {};
  Result<void> taken = (*request.sink)(answer.body);
  answer.body.clear();
  deadline_ = sweeper_.now() + request.silence_max;
  return taken;
}

// The server has closed the connection, or has sent something unasked.
bool HttpClient::went_stale() const {
  if (sweeper_.now() - last_used_ < idle_unchecked) return false;
  char byte = 0;
  const ssize_t seen = ::recv(socket_->descriptor(), &byte, 1, MSG_PEEK | MSG_DONTWAIT);
  return seen >= 0 || (errno != EAGAIN && errno != EWOULDBLOCK);
}

void HttpClient::compose(const HttpRequest& request) {
  head_.assign(request.method).append(" ").append(endpoint_.base_path).append(request.target).append(" HTTP/1.1\r\n");
  head_.append("Host: ").append(host_).append("\r\n").append(request.headers);
  if (!request.body.empty() || request.method == "PUT" || request.method == "POST") {
    head_.append("Content-Length: ").append(std::to_string(request.body.size())).append("\r\n");
  }
  head_.append("\r\n");
}

Error HttpClient::lost(int error) {
  if (timed_out_) return {ErrorCode::outcome_unknown, "no answer in time"};
  if (error == io::end_of_stream) return {ErrorCode::outcome_unknown, "connection closed before the answer"};
  return {ErrorCode::outcome_unknown, std::string("connection lost: ") + std::strerror(error)};
}

Result<void> run_with_server(Endpoint& endpoint, const TimeSource& time, const ServerWork& work) {
  Result<std::vector<io::SocketAddress>> addresses = io::resolve_blocking(endpoint.name);
  if (!addresses) return fail(std::move(addresses.error()));
  endpoint.addresses = std::move(*addresses);
  std::optional<io::LoopGroup> loops;
  try {
    loops.emplace("client", 1);
  } catch (const std::system_error& shortage) {
    return fail(ErrorCode::unavailable, shortage.what());
  }
  io::IoLoop& loop = (*loops)[0];
  Result<void> done;
  // NOLINTNEXTLINE(cppcoreguidelines-avoid-capturing-lambda-coroutines): it outlives its run
  const auto run = [&]() -> Task<void> {
    Sweeper sweeper(time);
    TaskScope sweeping(loop);
    sweeping.spawn(sweeper.run());
    done = co_await work(loop, sweeper);
    sweeper.finish();
    co_await sweeping.join();
  };
  io::run_to_end(loop, run());
  return done;
}

}  // namespace armazem
