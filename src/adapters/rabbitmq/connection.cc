#include "adapters/rabbitmq/connection.h"

#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "core/time.h"
#include "io/log.h"
#include "io/passwords.h"

namespace armazem::rabbit {
namespace {

constexpr int channel_max = 2047;
constexpr int frame_bytes_max = 131'072;
constexpr int heartbeat_seconds = 10;
constexpr std::chrono::milliseconds watchdog_period{25};
constexpr std::chrono::seconds close_max{1};
constexpr std::chrono::milliseconds pause_min{20};
constexpr std::chrono::milliseconds pause_max{2'000};
// A queue without a leader refuses for a moment. One that keeps refusing may answer on another connection.
constexpr int refusals_max = 5;

timeval as_timeval(std::chrono::milliseconds span) noexcept {
  return {static_cast<time_t>(span.count() / 1000), static_cast<suseconds_t>(span.count() % 1000 * 1000)};
}

amqp_table_entry_t flag(const char* name) {
  return {amqp_cstring_bytes(name), {AMQP_FIELD_KIND_BOOLEAN, {.boolean = 1}}};
}

// "code text" when the broker closed the channel or the connection, else the library's own words.
std::string describe(const amqp_rpc_reply_t& reply) {
  if (reply.reply_type == AMQP_RESPONSE_LIBRARY_EXCEPTION) return amqp_error_string2(reply.library_error);
  if (reply.reply_type != AMQP_RESPONSE_SERVER_EXCEPTION) return "no answer";
  if (reply.reply.id == AMQP_CHANNEL_CLOSE_METHOD) return close_text<amqp_channel_close_t>(reply.reply);
  if (reply.reply.id == AMQP_CONNECTION_CLOSE_METHOD) return close_text<amqp_connection_close_t>(reply.reply);
  return "an unexpected answer";
}

}  // namespace

Result<BrokerUrl> parse_url(std::string_view text) {
  auto parsed = io::parse_server_url(text, "amqp", 5672, 5671);
  if (!parsed) return fail(std::move(parsed.error()));
  BrokerUrl url{std::move(*parsed)};
  if (url.user.empty() && url.password.empty()) url.user = url.password = "guest";
  if (url.path.empty()) url.path = "/";
  for (auto& [name, value] : url.options) {
    if (name != "cacert" || value.empty() || !url.tls) {
      return fail(ErrorCode::invalid_argument, "URL: wrong option '" +
                                                   (io::may_have_raw_password(text) ? "***" : name) +
                                                   "'; there is 'cacert', the name of a file, with amqps://");
    }
    url.cacert = std::move(value);
  }
  return url;
}

void PollWakeup::signal() noexcept {
  const std::uint64_t one = 1;
  (void)!::write(event_.get(), &one, sizeof one);
}

void PollWakeup::wait(std::chrono::milliseconds time_max, int socket, short events) noexcept {
  std::array<pollfd, 2> polled = {{{event_.get(), POLLIN, 0}, {socket, events, 0}}};  // -1 is left out
  (void)::poll(polled.data(), polled.size(), static_cast<int>(time_max.count()));
  std::uint64_t signals = 0;
  if (polled[0].revents != 0) (void)!::read(event_.get(), &signals, sizeof signals);
}

// ---- Watchdog

Watchdog::Watchdog(std::function<void(MonotonicTime)> tick) : tick_(std::move(tick)), thread_([this] { run(); }) {
  ::pthread_setname_np(thread_.native_handle(), "amqp-watchdog");
}

void Watchdog::stop() {
  stopping_.store(true);
  if (thread_.joinable()) thread_.join();
}

void Watchdog::limit_closing(std::chrono::milliseconds time_max) noexcept {
  cut_all_at_.store(MonotonicClock::now() + time_max);
}

void Watchdog::run() {
  while (!stopping_.load()) {
    std::this_thread::sleep_for(watchdog_period);
    const MonotonicTime now = MonotonicClock::now();
    {
      const MutexLock lock(mutex_);
      for (const BrokerConnection* connection : watched_) {
        if (std::min(cut_all_at_.load(), connection->cut_at_.load()) <= now) ::shutdown(connection->socket_, SHUT_RDWR);
      }
    }
    tick_(now);
  }
}

// ---- BrokerConnection

BrokerConnection::BrokerConnection(const io::HostPort& host, const RabbitmqOptions& options, Watchdog& watchdog)
    : host_(host.text()), options_(options), watchdog_(watchdog), state_(amqp_new_connection()) {
  ARMAZEM_ASSERT(state_ != nullptr);
}

BrokerConnection::~BrokerConnection() {
  {  // before the descriptor is closed and its number used again
    const MutexLock lock(watchdog_.mutex_);
    std::erase(watchdog_.watched_, this);
  }
  amqp_destroy_connection(state_);
}

Result<std::unique_ptr<BrokerConnection>> BrokerConnection::open(const RabbitmqOptions& options,
                                                                 const std::string& purpose, Watchdog& watchdog,
                                                                 std::string_view last_host) {
  auto url = parse_url(options.url);
  if (!url) return fail(std::move(url.error()));
  std::ranges::shuffle(url->hosts, std::minstd_rand(std::random_device{}()));
  std::ranges::partition(url->hosts, [&](const io::HostPort& host) { return host.text() != last_host; });
  std::string why;
  for (const io::HostPort& host : url->hosts) {
    const bool closing = watchdog.cut_all_at_.load() != MonotonicTime::max();
    if (closing && !why.empty()) break;
    std::unique_ptr<BrokerConnection> connection(new BrokerConnection(host, options, watchdog));
    connection->connect(*url, host);
    connection->log_in(*url, purpose);
    if (!connection->lost()) return connection;
    why += (why.empty() ? "" : "; ") + connection->result_.error().message;
  }
  if (io::may_have_raw_password(options.url) || io::may_hold_password(url->path)) {
    why = io::without_password(std::move(why), options.url);
  }
  return fail(ErrorCode::unavailable, why);
}

void BrokerConnection::connect(const BrokerUrl& url, const io::HostPort& host) {
  amqp_socket_t* const socket = url.tls ? amqp_ssl_socket_new(state_) : amqp_tcp_socket_new(state_);
  if (socket == nullptr) return lose("no socket");
  if (url.tls) {
    amqp_ssl_socket_set_verify_peer(socket, 1);
    amqp_ssl_socket_set_verify_hostname(socket, 1);
    amqp_ssl_socket_set_ssl_versions(socket, AMQP_TLSv1_2, AMQP_TLSvLATEST);
    const int status = amqp_ssl_socket_set_cacert(socket, url.cacert.c_str());
    if (status != AMQP_STATUS_OK) return lose("certificates of " + url.cacert + ": " + amqp_error_string2(status));
  }
  const timeval timeout = as_timeval(options_.connect_timeout);
  const int status = amqp_socket_open_noblock(socket, host.host.c_str(), host.port, &timeout);
  if (status != AMQP_STATUS_OK) return lose(amqp_error_string2(status));
  socket_ = amqp_get_sockfd(state_);
  const MutexLock lock(watchdog_.mutex_);
  watchdog_.watched_.push_back(this);
}

void BrokerConnection::log_in(const BrokerUrl& url, const std::string& purpose) {
  if (lost()) return;
  const timeval handshake = as_timeval(options_.connect_timeout);
  const timeval rpc = as_timeval(options_.rpc_timeout);
  amqp_set_handshake_timeout(state_, &handshake);
  amqp_set_rpc_timeout(state_, &rpc);
  // Without these the broker neither reports an alarm nor says that it has dropped a consumer.
  std::array capabilities = {flag("connection.blocked"), flag("consumer_cancel_notify"), flag("basic.nack"),
                             flag("publisher_confirms")};
  const std::string name = "armazem " + purpose;
  std::array entries = {flag("capabilities"), text_entry("connection_name", name)};
  entries[0].value.kind = AMQP_FIELD_KIND_TABLE;
  entries[0].value.value.table = {static_cast<int>(capabilities.size()), capabilities.data()};
  const amqp_table_t properties{static_cast<int>(entries.size()), entries.data()};
  const auto limit = limit_time(options_.connect_timeout * 2);
  const amqp_rpc_reply_t reply =
      amqp_login_with_properties(state_, url.path.c_str(), channel_max, frame_bytes_max, heartbeat_seconds, &properties,
                                 AMQP_SASL_METHOD_PLAIN, url.user.c_str(), url.password.c_str());
  if (reply.reply_type != AMQP_RESPONSE_NORMAL) lose("login: " + describe(reply));
}

void BrokerConnection::close() {
  if (lost()) return;
  const timeval time_max = as_timeval(close_max);
  amqp_set_rpc_timeout(state_, &time_max);
  const auto limit = limit_time(close_max);
  (void)amqp_connection_close(state_, AMQP_REPLY_SUCCESS);
}

Result<void> BrokerConnection::request_result(amqp_channel_t channel, const std::string& what) {
  const amqp_rpc_reply_t reply = amqp_get_rpc_reply(state_);
  if (reply.reply_type == AMQP_RESPONSE_NORMAL) return {};
  const std::string why = what + ": " + describe(reply);
  if (reply.reply_type != AMQP_RESPONSE_SERVER_EXCEPTION || reply.reply.id != AMQP_CHANNEL_CLOSE_METHOD) {
    lose(why);
    return result_;
  }
  const int code = static_cast<const amqp_channel_close_t*>(reply.reply.decoded)->reply_code;
  const bool unfit = code == AMQP_NOT_FOUND || code == AMQP_PRECONDITION_FAILED;
  confirm_channel_close(channel);
  return fail(unfit ? ErrorCode::precondition : ErrorCode::unavailable, "RabbitMQ at " + host_ + ": " + why);
}

Result<void> BrokerConnection::find_queue(amqp_channel_t channel, const std::string& queue) {
  return request(channel, "looking for queue " + queue, [&](auto* state) {
    amqp_queue_declare(state, channel, as_bytes(queue), 1, 1, 0, 0, amqp_empty_table);  // passive
  });
}

void BrokerConnection::confirm_channel_close(amqp_channel_t channel) {
  amqp_channel_close_ok_t ok{};
  send("closing a channel",
       [&](auto* state) { return amqp_send_method(state, channel, AMQP_CHANNEL_CLOSE_OK_METHOD, &ok); });
}

BrokerMessage BrokerConnection::read_message(amqp_channel_t channel) {
  if (lost()) return nullptr;
  auto message = std::make_unique<amqp_message_t>();
  const auto limit = limit_time(options_.rpc_timeout * 2);
  const amqp_rpc_reply_t read = amqp_read_message(state_, channel, message.get(), 0);
  if (read.reply_type == AMQP_RESPONSE_NORMAL) return BrokerMessage(message.release());
  lose("reading a message: " + describe(read));
  return nullptr;
}

std::optional<amqp_frame_t> BrokerConnection::next_frame() {
  while (!lost()) {
    amqp_maybe_release_buffers(state_);
    amqp_frame_t frame;
    const timeval at_once{0, 0};
    const auto limit = limit_time(options_.send_timeout);  // a heartbeat may be sent inside
    const int status = amqp_simple_wait_frame_noblock(state_, &frame, &at_once);
    if (status == AMQP_STATUS_TIMEOUT) return std::nullopt;
    if (status != AMQP_STATUS_OK) {
      lose(amqp_error_string2(status));
    } else if (frame.channel != 0) {
      return frame;
    } else {
      handle_own_frame(frame);
    }
  }
  return std::nullopt;
}

void BrokerConnection::handle_own_frame(const amqp_frame_t& frame) {
  if (frame.frame_type != AMQP_FRAME_METHOD) return;
  const amqp_method_t& method = frame.payload.method;
  if (method.id == AMQP_CONNECTION_BLOCKED_METHOD) {
    blocked_ = as_text(static_cast<const amqp_connection_blocked_t*>(method.decoded)->reason);
  } else if (method.id == AMQP_CONNECTION_UNBLOCKED_METHOD) {
    blocked_.reset();
  } else if (method.id == AMQP_CONNECTION_CLOSE_METHOD) {
    lose("closed by the broker: " + close_text<amqp_connection_close_t>(method));
  }
}

bool BrokerConnection::writable() const noexcept {
  pollfd polled{socket_, POLLOUT, 0};
  return ::poll(&polled, 1, 0) == 1;
}

void BrokerConnection::wait(PollWakeup& wakeup, std::chrono::milliseconds time_max, bool or_writable) const noexcept {
  if (!lost()) wakeup.wait(time_max, socket_, or_writable ? POLLIN | POLLOUT : POLLIN);
}

// ---- QueueProbe

QueueProbe::QueueProbe(BrokerConnection& connection, amqp_channel_t channel, bool required)
    : connection_(connection), channel_(channel), required_(required) {
  connection_.open_channel(channel_);
}

void QueueProbe::ask(const std::vector<std::string>& queues) {
  const MonotonicTime now = MonotonicClock::now();
  if (answers_missing_ > 0) {
    if (now - asked_at_ >= connection_.options().rpc_timeout) connection_.lose("no answer to a question about a queue");
    return;
  }
  if (now - asked_at_ < connection_.options().probe_interval) return;
  asked_at_ = now;
  depths_ = {};
  answers_missing_ = queues.size();
  for (const std::string& queue : queues) {
    amqp_queue_declare_t question{};
    question.queue = as_bytes(queue);
    question.passive = 1;
    connection_.send("asking for a queue", [&](auto* state) {
      return amqp_send_method(state, channel_, AMQP_QUEUE_DECLARE_METHOD, &question);
    });
  }
}

std::optional<QueueDepths> QueueProbe::take(const amqp_frame_t& frame) {
  if (frame.frame_type != AMQP_FRAME_METHOD) return std::nullopt;
  const amqp_method_t& method = frame.payload.method;
  if (method.id == AMQP_CHANNEL_CLOSE_METHOD) {
    const std::string why = close_text<amqp_channel_close_t>(method);
    answers_missing_ = 0;
    connection_.confirm_channel_close(channel_);
    connection_.open_channel(channel_);
    if (required_ && ++refusals_ >= refusals_max) connection_.lose(why);
  } else if (method.id == AMQP_QUEUE_DECLARE_OK_METHOD) {
    const auto* const answer = static_cast<const amqp_queue_declare_ok_t*>(method.decoded);
    depths_.messages += answer->message_count;
    depths_.consumers_fewest = std::min<std::uint64_t>(depths_.consumers_fewest, answer->consumer_count);
    if (--answers_missing_ > 0) return std::nullopt;
    refusals_ = 0;
    return depths_;
  }
  return std::nullopt;
}

std::vector<AckFrame> take_ack_frames(std::set<std::uint64_t>& unacked, std::vector<std::uint64_t> tags) {
  std::ranges::sort(tags);
  std::vector<AckFrame> frames;
  bool in_front = true;
  for (const std::uint64_t tag : tags) {
    const auto found = unacked.find(tag);
    if (found == unacked.end()) continue;
    in_front = in_front && found == unacked.begin();
    if (in_front && !frames.empty()) {
      frames.back() = {tag, true};
    } else {
      frames.push_back({tag, false});
    }
    unacked.erase(found);
  }
  return frames;
}

// ---- BrokerLink

BrokerLink::BrokerLink(const RabbitmqOptions& options, std::string purpose, Watchdog& watchdog,
                       std::function<void(BrokerConnection&)> serve)
    : options_(options), purpose_(std::move(purpose)), watchdog_(watchdog), serve_(std::move(serve)) {}

void BrokerLink::start() {
  thread_ = std::thread([this] { run(); });
  ::pthread_setname_np(thread_.native_handle(), ("amqp-" + purpose_).substr(0, 15).c_str());
}

void BrokerLink::set_health(bool ok, std::string detail) {
  if (ok && !health().ok) log::info("queue: connected", {{"purpose", purpose_}, {"state", detail}});
  const MutexLock lock(mutex_);
  health_ = {ok, std::move(detail)};
}

void BrokerLink::run() {
  while (!stopping()) {
    const Result<void> ended = connect_and_serve();
    const std::string why = ended ? "closed" : ended.error().message;
    if (!ended && health().detail != why) log::warn("queue: no link", {{"purpose", purpose_}, {"error", why}});
    set_health(false, why);
    if (ended) continue;
    const Deadline pause = Deadline::after(MonotonicClock::now(), backoff(pause_min, pause_max, failures_++, random_));
    while (!stopping() && !pause.expired(MonotonicClock::now())) {  // a wakeup may also mean new work
      wakeup_.wait(std::chrono::ceil<std::chrono::milliseconds>(pause.remaining(MonotonicClock::now())));
    }
  }
}

Result<void> BrokerLink::connect_and_serve() {
  auto connection = BrokerConnection::open(options_, purpose_, watchdog_, last_host_);
  if (!connection) return fail(std::move(connection.error()));
  last_host_ = (*connection)->host();
  connects_.add();
  const MonotonicTime connected_at = MonotonicClock::now();
  serve_(**connection);
  if ((*connection)->lost()) losses_.add();
  if (MonotonicClock::now() - connected_at > std::chrono::seconds(2)) failures_ = 0;
  return (*connection)->state();
}

}  // namespace armazem::rabbit
