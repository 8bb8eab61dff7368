#include "resp/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "server/handshake.h"

namespace armazem::resp {
namespace {

constexpr RequestLimits stranger_limits{10, std::size_t{16} << 10, true};  // enough for HELLO
constexpr std::string_view too_many_clients = "ERR max number of clients reached";
constexpr std::size_t request_arguments_max = std::size_t{1} << 17;
constexpr std::size_t request_bytes_min = std::size_t{8} << 20;

// Of one run. A step takes a few times the memory of its request, so a longer run needs a buffer that is counted.
constexpr std::size_t run_steps_min = 64;
constexpr std::size_t run_steps_max = 1024;
constexpr std::size_t run_keys_max = 2048;
constexpr std::size_t input_bytes_per_step = 256;

constexpr std::size_t output_kept_bytes = std::size_t{64} << 10;
// About what a command that waits for the store costs the loop: measuring would cost as much.
constexpr std::chrono::microseconds waiting_run_cost{10};
constexpr std::chrono::microseconds waiting_command_cost{1};
constexpr std::chrono::seconds idle_before_shrinking{1};
constexpr std::chrono::seconds slow_line_interval{10};
constexpr std::chrono::seconds linger_timeout{1};
constexpr std::size_t linger_bytes_max = std::size_t{1} << 20;

std::size_t counted_input(std::size_t capacity) noexcept {
  return capacity <= uncounted_bytes_max ? 0 : std::max(capacity, 4 * std::min(capacity, Input::pipeline_capacity));
}

// Idle connections stay open, so the system must find those whose client is gone.
void tune_socket(int descriptor) noexcept {
  const int on = 1;
  const int idle_seconds = 300;
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  ::setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &idle_seconds, sizeof idle_seconds);
}

}  // namespace

std::unique_ptr<ClientConnection> Server::connect(io::FileDescriptor socket, const PeerAddress& peer,
                                                  const ListenerLoop& on) {
  return std::make_unique<Connection>(std::move(socket), peer, on, services_, options_, metrics_[on.index], proxied_);
}

Connection::Connection(io::FileDescriptor socket, const PeerAddress& peer, const ListenerLoop& on,
                       const Services& services, const ServerOptions& options, LoopMetrics& metrics, Budget& proxied)
    : on_(on),
      options_(options),
      metrics_(metrics),
      socket_(std::move(socket), on.loop),
      session_(services, peer, on.index, ending_),
      may_come_by_proxy_(options.certificate == nullptr && options.trusted_proxies.contains(peer)),
      named_place_(proxied),
      writer_(on.loop) {
  tune_socket(socket_.descriptor());
}

Task<void> Connection::run(std::optional<NoRoom> refusal) {
  metrics_.connections.add();
  if (options_.certificate != nullptr) {
    reading_ = true;
    read_due_ = on_.coarse_now + options_.handshake_timeout;
    const Handshake handshake = co_await accept_tls(socket_, *options_.certificate, lost_);
    reading_ = false;
    read_due_ = MonotonicTime::max();
    lost_ = lost_ || handshake == Handshake::lost;
    if (handshake != Handshake::secure) Reply(out_, Dialect::resp2).error("ERR this port speaks TLS; use rediss://");
  }
  if (refusal && out_.empty()) Reply(out_, Dialect::resp2).error(too_many_clients);
  if (out_.empty() && !lost_) co_await serve();
  send();
  co_await writer_.join();
  if (!lost_) co_await linger();
  socket_.close();
  metrics_.connections.subtract();
}

Task<void> Connection::serve() {
  for (Gathered gathered = Gathered::all; gathered != Gathered::last && !ending_ && !on_.stopping;) {
    if (gathered == Gathered::all) {
      const std::span<char> room = room_to_read();
      if (room.empty()) break;
      reading_ = true;
      io::ReadSome read(socket_, room);
      const io::IoResult received = co_await read;
      reading_ = false;
      if (!goes_on_after(received)) break;
    }
    if (session_.turn->over()) co_await others_first(session_.turn);
    const MonotonicTime begun = MonotonicClock::now();
    gathered = gather();
    session_.find_client();
    if (!run_->steps.empty()) co_await finish_run(begun);
    if (gathered == Gathered::alone && !ending_) {
      send();
      const MonotonicTime alone_begun = MonotonicClock::now();
      co_await planner_.plan_alone(std::move(alone_), *run_);
      co_await finish_run(alone_begun);
    }
    session_.release_multi();
    if (gathered == Gathered::all && unsent() <= uncounted_bytes_max && on_.loop.has_more_events())
      co_await yield_now();
    if (gathered == Gathered::all || unsent() > output_kept_bytes) send();
    if (!session_.hold_answer(unsent())) co_await writer_.join();
    if (unsent() == 0) session_.release_answers();
  }
}

// ---- requests

RequestLimits Connection::request_limits() const noexcept {
  if (!session_.is_authenticated()) return stranger_limits;
  const Services& services = session_.services;
  const std::size_t bytes = std::max(request_bytes_min, services.value_bytes_max + services.value_bytes_max / 2);
  return {request_arguments_max, bytes};
}

Connection::Gathered Connection::gather() {
  using Kind = RequestParser::Step::Kind;
  session_.renew_api_key();
  session_.planned_answer_bytes = 0;
  const std::size_t steps_max = std::clamp(in_.capacity() / input_bytes_per_step, run_steps_min, run_steps_max);
  while (!in_.unread().empty()) {
    const bool is_enough = run_->steps.size() >= steps_max || run_->keys.size() >= run_keys_max ||
                           session_.planned_answer_bytes > uncounted_bytes_max;
    if (is_enough || run_->is_closed) return Gathered::enough;
    const RequestParser::Step step = parser_.next(in_.unread(), request_limits(), alone_);
    if (step.kind == Kind::incomplete) break;
    read_due_ = MonotonicTime::max();
    if (step.kind == Kind::malformed || step.kind == Kind::http) {
      metrics_.malformed.add();
      const std::string error = "ERR Protocol error: " + std::string(step.error);
      step.kind == Kind::http ? run_->clear() : Reply(run_->steps.emplace_back().answer, session_.dialect).error(error);
      return Gathered::last;
    }
    in_.consume(step.used);
    if (step.kind == Kind::nothing) continue;
    if (takes_proxy_line(alone_.arguments())) {
      if (!is_refused_) continue;
      metrics_.refused.add();
      Reply(run_->steps.emplace_back().answer, session_.dialect).error(too_many_clients);
      return Gathered::last;
    }
    if (!planner_.plan(alone_, *run_)) return Gathered::alone;
    if (session_.quits) return Gathered::last;
  }
  return Gathered::all;
}

// "PROXY TCP4 client server port port", as the first line of a connection.
bool Connection::takes_proxy_line(Arguments arguments) {
  if (!std::exchange(may_come_by_proxy_, false) || arguments.front() != "PROXY") return false;
  const auto client = arguments.size() > 2 ? parse_address(arguments[2]) : std::nullopt;
  if (!client) return true;
  session_.come_from(*client);
  is_refused_ = !admits(*client);
  return true;
}

// The listener could not count this connection for its client, because it saw only the proxy's address.
bool Connection::admits(const PeerAddress& client) {
  if (options_.trusted_proxies.contains(client)) return true;  // Another proxy, which has many clients.
  named_client_ = session_.services.clients.find(network_of(client));
  named_place_.belong_to(&named_client_->connections);
  return named_place_.grow_to(1);
}

Task<void> Connection::finish_run(MonotonicTime begun) {
  const auto commands = static_cast<std::size_t>(std::ranges::count(run_->steps, true, &Step::is_counted));
  if (!session_.counts(commands, begun)) {
    send();
    co_await session_.pay_for(commands);
    if (ending_) co_return run_->refuse("TRYAGAIN the server is shutting down", out_);
    begun = MonotonicClock::now();
  }
  for (std::shared_ptr<Run> next = run_; next && !lost_;) {
    Runner::Progress progress;
    if (next->steps.size() == 1 && next->steps.front().kind == Step::Kind::answered) {
      out_.append(next->steps.front().answer);  // it may be large, and is here already
      progress.waited = next->steps.front().command != nullptr && next->steps.front().command->exclusive != nullptr;
    } else {
      progress = co_await runner_.advance(next, out_, unsent());
    }
    note(*next, begun, progress);
    if (progress.failed && next == run_) run_ = std::make_shared<Run>();  // the store may still have it
    next = std::move(progress.rest);
    if (!next) break;
    send();
    if (progress.awaits_client || !session_.hold_answer(unsent())) co_await writer_.join();
    if (session_.turn->over()) co_await others_first(session_.turn);
    begun = MonotonicClock::now();
  }
  run_->clear();
}

void Connection::note(const Run& done, MonotonicTime begun, const Runner::Progress& progress) {
  const MonotonicTime now = MonotonicClock::now();
  const std::chrono::nanoseconds spent = now - begun;
  const auto steps = static_cast<std::int64_t>(done.steps.size());
  session_.turn->spend(progress.waited ? waiting_run_cost + steps * waiting_command_cost : spent);
  const Command* slowest = nullptr;
  for (const Step& step : done.steps) {
    if (!step.is_counted) continue;
    metrics_.count(step.command, static_cast<std::uint64_t>(spent.count()));
    if (progress.failed && step.kind == Step::Kind::command) metrics_.failed.add();
    if (slowest == nullptr || slowest->on_session != nullptr) slowest = step.command;
  }
  SlowRequests* const slow = options_.slow_requests;
  if (slow == nullptr || spent < slow->limit() || slowest == nullptr || !session_.is_authenticated()) return;
  const bool also_log = now >= next_slow_line_;
  if (also_log) next_slow_line_ = now + slow_line_interval;
  slow->add({.method = slowest->name,
             .route = "redis",
             .prefix = done.keys.empty() ? "" : folder_of_key(done.keys.front().key.text()),
             .status = progress.failed ? 503 : 200,
             .begun = begun,
             .times = {.handled = progress.waited ? now : MonotonicTime(), .answered = now}},
            also_log);
}

std::span<char> Connection::room_to_read() {
  const bool continues = !in_.unread().empty();
  if (continues && read_due_ == MonotonicTime::max()) read_due_ = on_.coarse_now + options_.request_timeout;
  std::size_t capacity = in_.wanted_capacity(request_limits().bytes_max);
  if (capacity < in_.capacity()) (void)session_.hold_input(0);
  if (!session_.hold_input(counted_input(capacity))) {
    if (in_.is_full()) {
      Reply(out_, session_.dialect).error("OOM too many bytes of commands are under way (--inflight-bytes)");
      return {};
    }
    capacity = std::min(capacity, in_.capacity());
  }
  return in_.prepare(capacity);
}

bool Connection::goes_on_after(const io::IoResult& received) {
  in_.commit(received.bytes);
  const bool shrinks = std::exchange(wakes_to_shrink_, false) && received.error == ECANCELED && !lost_;
  if (shrinks) {
    in_.free();
    (void)session_.hold_input(0);
    runner_.forget_room();
    free_buffer(out_);
    free_buffer(sending_);
    return true;
  }
  last_input_ = on_.coarse_now;
  if (write_) write_due_ = on_.coarse_now + options_.write_timeout;
  // A client that has only closed its sending side still gets its answers.
  return received.error == 0;
}

// ---- answers

void Connection::send() {
  if (!write_ && begin_write()) writer_.spawn(keep_writing());
}

bool Connection::begin_write() {
  if (lost_) out_.clear();
  if (out_.empty()) return false;
  sending_.swap(out_);
  io::WriteAll& write = write_.emplace(socket_, sending_, std::string_view());
  if (write.await_ready()) {
    end_write(write.await_resume());
    return false;
  }
  write_due_ = on_.coarse_now + options_.write_timeout;
  return true;
}

void Connection::end_write(const io::IoResult& result) {
  write_.reset();
  write_due_ = MonotonicTime::max();
  sending_.clear();
  if (sending_.capacity() > output_kept_bytes) free_buffer(sending_);
  if (result.error != 0) ending_ = lost_ = true;
}

Task<void> Connection::keep_writing() {
  do {
    io::WriteAll& write = *write_;  // NOLINT(bugprone-unchecked-optional-access): `begin_write` has made it
    const io::IoResult result = co_await write;
    end_write(result);
  } while (begin_write());
  if (reading_) session_.release_answers();
  if (reading_ && ending_) socket_.cancel();
}

// Lets the client read the last answer: closing at once while it still sends would reset the connection and drop it.
Task<void> Connection::linger() {
  if (socket_.hung_up() && in_.unread().empty()) co_return;
  socket_.shutdown_send();
  read_due_ = on_.coarse_now + linger_timeout;
  std::array<char, Input::first_capacity> dropped{};
  for (std::size_t got = 0; got < linger_bytes_max && !lost_;) {
    io::ReadSome read(socket_, dropped);
    const io::IoResult received = co_await read;
    if (received.error != 0) break;
    got += received.bytes;
  }
}

// ---- from the listener

void Connection::sweep(MonotonicTime now) {
  const bool is_stranger = !session_.is_authenticated() && now >= accepted_ + options_.stranger_timeout;
  if (now >= write_due_ || (reading_ && is_stranger) || now >= read_due_) return abort();
  const bool is_idle = reading_ && !write_ && in_.unread().empty() && now >= last_input_ + idle_before_shrinking;
  if (is_idle && in_.capacity() > Input::first_capacity) {
    wakes_to_shrink_ = true;
    socket_.cancel();
  }
}

void Connection::begin_stop() {
  ending_ = true;
  if (reading_ && !write_) socket_.cancel();
}

void Connection::abort() {
  ending_ = lost_ = true;
  socket_.cancel();
}

}  // namespace armazem::resp
