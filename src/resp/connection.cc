#include "resp/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <utility>

#include "resp/introspection/introspection.h"
#include "resp/limits.h"
#include "resp/pubsub/broker.h"
#include "resp/pubsub/subscriber.h"
#include "resp/socket_ends.h"
#include "resp/tracking/session_tracking.h"
#include "server/handshake.h"

namespace armazem::resp {
namespace {

constexpr std::string_view too_many_clients = "ERR max number of clients reached";

// A request is in the buffer, which doubles, and is then copied. Its command needs more memory still.
constexpr std::size_t copies_of_request = 4;
constexpr std::size_t request_bytes_min = std::size_t{8} << 20;
constexpr std::size_t request_bytes_max = std::size_t{2} << 30;  // The parser's positions have 32 bits.
// An argument takes this much besides its bytes, if it is a key. A smaller number of arguments is not counted.
constexpr std::size_t argument_overhead_bytes = 96;
constexpr std::size_t share_bytes_per_argument = 256;
constexpr std::size_t uncounted_arguments_max = std::size_t{1} << 17;
constexpr std::size_t argument_bytes_min = std::string_view("$0\r\n\r\n").size();

// Receiving and dropping a request that is too large costs about this much for each byte.
constexpr std::chrono::nanoseconds dropped_byte_cost{1};
constexpr std::chrono::seconds idle_before_shrinking{1};

// Idle connections stay open, so the system must find those whose client is gone. The probes also keep a NAT from
// forgetting a worker that waits; some do that after four minutes.
void tune_socket(int descriptor) noexcept {
  const int on = 1;
  const int idle_seconds = 60;
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  ::setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &idle_seconds, sizeof idle_seconds);
}

bool has_several_scripts(const Run& run) noexcept {
  return std::ranges::count_if(run.steps, [](const Step& step) { return step.script != nullptr; }) > 1;
}

bool may_wait(const Run& run) noexcept {
  const Step& step = run.steps.front();
  return step.kind == Step::Kind::command && step.command->has(flags::blocks);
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
      session_(services, services.introspection->next_connection_id(), peer, on.index),
      proxy_line_(options.certificate == nullptr && options.trusted_proxies.contains(peer), options.trusted_proxies,
                  proxied) {
  tune_socket(socket_.descriptor());
  session_.outlet = this;
  socket_.on_hang_up([this] { on_hang_up(); });
  session_.activity.accepted = session_.activity.last_input = on.coarse_now;
  note_socket_ends(socket_.descriptor(), session_.activity);
}

Task<void> Connection::run(std::optional<NoRoom> refusal) {
  metrics_.connections.add();
  if (!refusal) metrics_.accepted.add();
  if (options_.certificate != nullptr) {
    phase_ = Phase::reading;
    read_due_ = on_.coarse_now + options_.handshake_timeout;
    const Handshake handshake = co_await accept_tls(socket_, *options_.certificate, session_.presence.is_lost());
    phase_ = Phase::running;
    read_due_ = MonotonicTime::max();
    if (handshake == Handshake::lost) session_.presence.lose();
    if (is_lost()) out_.abandon();
    if (handshake != Handshake::secure)
      Reply(out_.buffer(), Dialect::resp2).error("ERR this port speaks TLS; use rediss://");
  }
  if (refusal && out_.buffer().empty()) Reply(out_.buffer(), Dialect::resp2).error(too_many_clients);
  session_.services.introspection->connections.add(session_);
  if (out_.buffer().empty() && !is_lost()) co_await serve();
  // Held runs have their place in the order of commits, and are not repeated after a close.
  if (socket_.hung_up()) session_.requester.place.leave();
  co_await held_.drain();
  session_.requester.place.leave();
  session_.services.introspection->connections.remove(session_);
  session_.subscriber.reset();
  session_.monitor.reset();
  end_tracking(session_);
  session_.multi.discard();
  session_.multi.settle_memory();
  out_.send_now();
  phase_ = Phase::draining;
  co_await out_.drain();
  phase_ = Phase::running;
  if (!deliveries_.empty()) co_await end_deliveries();
  if (!is_lost()) co_await linger();
  count_output();
  socket_.close();
  co_await blocking_runner_.close();
  metrics_.connections.subtract();
}

Task<void> Connection::serve() {
  for (Gathered gathered = Gathered::all; gathered != Gathered::last && !ends() && !on_.stopping;) {
    if (held_.needs_repeat()) {
      co_await held_.drain();
      continue;
    }
    const Ahead ahead = std::exchange(ahead_, Ahead::nothing);
    if (ahead != Ahead::received && gathered == Gathered::all) {
      if (may_hide_close()) co_await held_.drain();
      std::span<char> space = space_to_read();
      if (space.empty() && can_client_free_memory()) {
        co_await wait_for_client(true);
        continue;
      }
      if (space.empty()) space = co_await wait_for_space();
      if (space.empty()) break;
      phase_ = Phase::reading;
      io::ReadSome read(socket_, space);
      const io::IoResult received = co_await read;
      const bool shrinks = std::exchange(phase_, Phase::running) == Phase::shrinking;
      if (received.error == ECANCELED && !is_lost() && (shrinks || held_.needs_repeat())) {
        if (shrinks) free_buffers();
        continue;
      }
      if (!goes_on_after(received)) break;
    }
    if (session_.shares.turn().over()) {
      if (held_.empty()) last_progress_ = MonotonicClock::now();
      co_await others_first(&session_.shares.turn());
    }
    const MonotonicTime begun = MonotonicClock::now();
    if (held_.empty()) last_progress_ = begun;
    gathered = gather(begun);
    note_arrival(gathered);
    run_->is_pipelined =
        !run_->steps.empty() && (gathered == Gathered::enough || !held_.empty() || has_several_scripts(*run_));
    run_->is_sent_ahead = ahead != Ahead::nothing && !run_->steps.empty();
    session_.shares.find_client();
    if (exemptible_place != nullptr && (session_.identity.api_key() || is_localhost(session_.identity.peer()))) {
      std::exchange(exemptible_place, nullptr)->leave_account();
      proxy_line_.leave_account();
    }
    // The share now covers the copy of a large request.
    const bool has_parsed = gathered == Gathered::exclusive || !run_->steps.empty();
    const bool spares_memory =
        in_.capacity() > 2 * bulk_bytes_min || session_.services.gate.container.has_many_connections();
    if (has_parsed && (spares_memory || session_.shares.input.is_overdrawn())) shrink_input();
    if (!run_->steps.empty()) {
      co_await finish_run(begun);
      if (ahead_ == Ahead::nothing && socket_.has_new_input() && !socket_.hung_up()) ahead_ = Ahead::sent;
    }
    if (gathered == Gathered::exclusive && !held_.empty()) co_await held_.drain();
    if (gathered == Gathered::exclusive && is_past_bound_) co_await check_client_past_bound();
    if (gathered == Gathered::exclusive && !ends()) {
      out_.send();
      const MonotonicTime exclusive_begun = MonotonicClock::now();
      co_await planner_.plan_exclusive(std::move(request_), *run_);
      Task<void> finishing = may_wait(*run_) ? finish_blocking_run() : finish_run(exclusive_begun);
      co_await std::move(finishing);
    }
    phase_ = Phase::running;
    if (has_uncharged_input_) session_.shares.input.shrink_to(memory_of_input(Input::pipeline_capacity));
    if (has_parsed && !has_uncharged_input_ && session_.shares.input.held() > 0 &&
        session_.services.gate.has_waiters()) {
      co_await held_.drain();
      shrink_input();
      session_.shares.input.shrink_to(memory_of_input(in_.capacity()));
    }
    if (has_parsed && !session_.multi.is_open()) session_.requester.end_request();
    if (!session_.multi.settle_memory()) co_await wait_for_queue_memory();
    if (gathered == Gathered::all && out_.unsent() <= uncounted_bytes_max && on_.loop.has_more_events())
      co_await yield_now();
    if (gathered == Gathered::all || out_.unsent() > output_kept_bytes) send_answers();
    if (session_.services.gate.container.has_many_connections()) {  // Otherwise their buffers serve the next commands.
      run_ = std::make_shared<Run>();
      out_.shrink();
    }
    if (!session_.shares.hold_unsent(out_.unsent())) co_await wait_for_client(false);
  }
}

Task<void> Connection::wait_for_queue_memory() {
  if (can_client_free_memory() && !session_.shares.queue.grow_to(session_.multi.queued_bytes()))
    co_await wait_for_client(true);
  co_await session_.multi.wait_for_memory();
  session_.activity.last_input = on_.coarse_now;
}

// ---- requests

RequestLimits Connection::request_limits() const noexcept {
  if (!session_.identity.is_authenticated()) return {unauthenticated_arguments_max, unauthenticated_bytes_max, true};
  const admission::Permit& share = session_.shares.input;
  const std::size_t bytes = std::max(share.max() / copies_of_request, session_.services.value_bytes_max / 2 * 3);
  return {std::max(uncounted_arguments_max, share.max() / share_bytes_per_argument),
          std::clamp(bytes, request_bytes_min, request_bytes_max), false, share.setting()};
}

bool Connection::answer_plain_gets(MonotonicTime begun) {
  if (!held_.empty() || parser_.is_dropping()) return false;
  const std::size_t used = plain_gets_.answer(in_.unread(), begun, out_.buffer());
  if (used == 0) return false;
  in_.consume(used);
  parser_.restart();
  read_due_ = MonotonicTime::max();
  return true;
}

Connection::Gathered Connection::gather(MonotonicTime begun) {
  using Kind = RequestParser::Step::Kind;
  session_.renew_api_key();
  if (answer_plain_gets(begun)) return in_.unread().empty() ? Gathered::all : Gathered::enough;
  planner_.begin_run();
  const std::size_t steps_max = std::clamp(in_.capacity() / input_bytes_per_step, run_steps_min, run_steps_max);
  while (!in_.unread().empty()) {
    const bool is_enough = run_->steps.size() >= steps_max || run_->keys.size() >= run_keys_max ||
                           planner_.uncounted_bytes() > uncounted_bytes_max;
    const bool skips_one = session_.replies == Replies::skip_one && !run_->steps.empty();
    if (is_enough || skips_one || run_->is_closed) return Gathered::enough;
    const RequestParser::Step step = parser_.next(in_.unread(), request_limits(), request_);
    if (step.kind == Kind::dropped || parser_.is_dropping()) {
      session_.shares.turn().spend(static_cast<std::int64_t>(step.used) * dropped_byte_cost);
    }
    in_.consume(step.used);
    if (step.kind == Kind::incomplete) break;
    read_due_ = MonotonicTime::max();
    if (step.kind == Kind::malformed || step.kind == Kind::http) {
      metrics_.malformed.add();
      const std::string error = "ERR Protocol error: " + std::string(step.error);
      step.kind == Kind::http ? run_->clear() : Reply(run_->steps.emplace_back().answer, session_.dialect).error(error);
      return Gathered::last;
    }
    if (step.kind == Kind::nothing) continue;
    const ProxyLine::Outcome proxied = proxy_line_.take(request_.arguments(), session_);
    if (proxied == ProxyLine::Outcome::taken) continue;
    if (proxied == ProxyLine::Outcome::refused) {
      metrics_.refused.add();
      Reply(run_->steps.emplace_back().answer, session_.dialect).error(too_many_clients);
      return Gathered::last;
    }
    if (step.kind == Kind::dropped) {
      planner_.refuse_dropped(request_.arguments().front(), step.error, *run_);
    } else if (!planner_.plan(request_, *run_)) {
      return Gathered::exclusive;
    }
    if (session_.quits) return Gathered::last;
  }
  return Gathered::all;
}

void Connection::shrink_input() {
  const std::size_t capacity = std::max(Input::first_capacity, std::bit_ceil(in_.unread().size() + 1));
  if (capacity < in_.capacity()) (void)in_.prepare(capacity);
}

std::size_t Connection::memory_of_input(std::size_t capacity) const noexcept {
  if (capacity <= session_.services.gate.container.allowance(uncounted_bytes_max)) return 0;
  const admission::Permit& share = session_.shares.input;
  std::size_t arguments = std::min(parser_.announced_arguments(), capacity / argument_bytes_min);
  const bool fits_anyway = arguments * argument_overhead_bytes <= share.max() / 32;
  if (arguments <= uncounted_arguments_max && fits_anyway) arguments = 0;
  return std::max(capacity, 4 * std::min(capacity, Input::pipeline_capacity)) + arguments * argument_overhead_bytes;
}

// A pipeline is only faster with a larger buffer, but a request that fills the buffer needs one.
std::span<char> Connection::space_to_read() {
  const bool continues = !in_.unread().empty() || parser_.is_dropping();
  if (continues && read_due_ == MonotonicTime::max()) read_due_ = on_.coarse_now + options_.request_timeout;
  admission::Permit& share = session_.shares.input;
  if (has_uncharged_input_) shrink_input();
  std::size_t capacity = in_.wanted_capacity(request_limits().bytes_max);
  if (!in_.is_full() && !share.grow_in_pool(memory_of_input(capacity))) capacity = std::min(capacity, in_.capacity());
  const bool needs_more = in_.is_full() || has_uncharged_input_ || parser_.announced_arguments() > bulk_arguments_min;
  if (needs_more && !share.grow_to(memory_of_input(capacity))) return {};
  share.shrink_to(memory_of_input(capacity));
  has_uncharged_input_ = false;
  settle_overdraft_token();
  return in_.prepare(capacity);
}

Task<std::span<char>> Connection::wait_for_space() {
  admission::Permit& share = session_.shares.input;
  read_due_ = MonotonicTime::max();
  co_await held_.drain();
  const std::size_t bytes = memory_of_input(in_.wanted_capacity(request_limits().bytes_max));
  const bool has_memory = co_await session_.shares.wait_for(share, bytes);
  session_.activity.last_input = on_.coarse_now;
  if (ends()) {
    if (!has_memory && socket_.hung_up()) Reply(out_.buffer(), session_.dialect).error(memory_error(share));
    co_return std::span<char>();
  }
  if (!has_memory) {
    in_.consume(parser_.give_up(in_.unread(), "OOM " + share.refusal().detail));
    if (in_.is_full()) {
      Reply(out_.buffer(), session_.dialect).error(memory_error(share));
      co_return std::span<char>();
    }
  }
  co_return space_to_read();
}

void Connection::free_buffers() noexcept {
  in_.free();
  session_.shares.input.release();
  runner_.forget_value_sizes();
  out_.shrink();
}

bool Connection::goes_on_after(const io::IoResult& received) {
  in_.commit(received.bytes);
  last_read_ = MonotonicClock::now();
  received_bytes_ += received.bytes;
  metrics_.input_bytes.add(received.bytes);
  last_read_error_ = received.error;
  if (received.bytes > 0 && !deliveries_.empty()) deliveries_.confirm(arrived_position());
  session_.activity.last_input = on_.coarse_now;
  out_.restart_timeout();
  if (request_pace_.advances_by(received.bytes) && !session_.services.gate.is_short(on_.coarse_now)) {
    read_due_ = MonotonicTime::max();
  }
  // A client that has only closed its sending side still gets its answers.
  return received.error == 0;
}

// ---- answers

std::size_t Connection::send_pushed() {
  out_.send();
  return out_.unsent();
}

void Connection::count_output() noexcept {
  metrics_.output_bytes.add(out_.written() - counted_output_bytes_);
  counted_output_bytes_ = out_.written();
}

// It counts what has arrived, because the system can still hold several MiB of a job when the last write has ended.
void Connection::note_answer_progress(MonotonicTime now) noexcept {
  if (!out_.is_waiting() && deliveries_.empty()) return;
  const std::uint64_t before = std::exchange(paced_position_, std::max(paced_position_, arrived_position()));
  if (!answer_pace_.advances_by(paced_position_ - before)) return;
  // The gate limits the time of the overdraft's holder.
  if (session_.services.gate.is_short(now) && !session_.requester.has_overdraft()) return;
  out_.restart_timeout();
  last_answer_step_ = now;
}

// A client that does not read its answers is a reason for CLIENT KILL, so it gets no time for them.
void Connection::end_after_answers() {
  if ((is_reading() && held_.empty()) || session_.activity.is_blocked || out_.is_waiting()) return abort();
  session_.presence.end();
  if (is_reading()) socket_.cancel();
}

void Connection::on_drained() {
  const bool waits_for_client = phase_ == Phase::waiting_for_client;
  if (is_reading() || blocking_runner_.is_asleep()) session_.shares.hold_unsent(0);
  if ((is_reading() && ends()) || waits_for_client) socket_.cancel();
  if (!waits_for_client) return;
  session_.requester.cancel();
  output_event_.signal();
}

// Lets the client read the last answer: closing at once while it still sends would reset the connection and drop it.
Task<void> Connection::linger() {
  if (socket_.hung_up() && in_.unread().empty()) co_return;
  socket_.shutdown_send();
  read_due_ = on_.coarse_now + linger_timeout;
  std::array<char, Input::first_capacity> dropped{};
  for (std::size_t got = 0; got < linger_bytes_max && !is_lost();) {
    io::ReadSome read(socket_, dropped);
    const io::IoResult received = co_await read;
    if (received.error != 0) break;
    got += received.bytes;
  }
}

// ---- from the listener

void Connection::sweep_memory(MonotonicTime now) {
  admission::Requester& memory = session_.requester;
  const bool waits_for_client = phase_ == Phase::waiting_for_client;
  const bool awaits_input = is_reading() && (held_.empty() || out_.is_waiting());
  const bool is_awaited = awaits_input || waits_for_client || phase_ == Phase::draining || blocking_runner_.is_asleep();
  if (is_awaited && out_.is_waiting()) session_.shares.command_memory()->answers.shrink_to(out_.unsent());
  settle_overdraft_token();
  // The rest of a request is not late while the connection does not ask for it.
  if (memory.is_waiting() || waits_for_client) read_due_ = MonotonicTime::max();
  if (memory.is_waiting()) out_.restart_timeout();  // The client may be unable to read before it has sent everything.
  if (waits_for_client && socket_.hung_up()) memory.cancel();
  if (waits_for_client) output_event_.signal();
  written_before_sweep_ = std::exchange(written_at_sweep_, out_.written());
  const admission::Requester::Verdict verdict =
      memory.sweep(now, {.has_closed = socket_.hung_up() && session_.replies != Replies::off,
                         .is_awaited = is_awaited,
                         .leaves_answer_unread = out_.is_waiting() && sent_position() <= paced_position_,
                         .moved_bytes = received_bytes_ + paced_position_});
  if (verdict == admission::Requester::Verdict::client_is_gone) give_up_place(true);
  if (verdict != admission::Requester::Verdict::stalls || is_lost()) return;
  abort();
}

void Connection::sweep(MonotonicTime now) {
  if (out_.is_delay_over(now)) out_.send_now();
  count_output();
  note_answer_progress(now);
  sweep_memory(now);
  if (has_closed()) look_at_close(now);
  if (session_.subscriber) session_.subscriber->sweep();
  sweep_tracking(session_, now);
  blocking_runner_.nudge();
  runner_.nudge();
  held_.nudge();
  if (!deliveries_.empty()) deliveries_.presume(arrived_position(), now - delivery_grace());
  if (is_delivery_overdue(now)) return abort();
  const bool is_late_for_auth =
      !session_.identity.is_authenticated() && now >= session_.activity.accepted + options_.unauthenticated_timeout;
  if (out_.is_overdue(now) || (is_reading() && is_late_for_auth) || now >= read_due_) return abort();
  if (is_reading() && held_.needs_repeat() && !out_.is_waiting()) return socket_.cancel();
  const bool is_idle = is_reading() && held_.empty() && !out_.is_waiting() && in_.unread().empty() &&
                       now >= session_.activity.last_input + idle_before_shrinking;
  const std::chrono::seconds timeout = session_.services.broker->settings().idle_timeout();
  const bool may_time_out = timeout.count() > 0 && !session_.subscriber && !session_.monitor && deliveries_.empty();
  if (written_at_sweep_ != written_before_sweep_) last_output_ = now;
  const MonotonicTime last_traffic = std::max({session_.activity.last_input, last_progress_, last_output_});
  if (is_idle && may_time_out && now > last_traffic + timeout) return abort();
  if (is_idle && in_.capacity() > Input::first_capacity) {
    phase_ = Phase::shrinking;
    socket_.cancel();
  }
}

void Connection::begin_stop() {
  session_.presence.end();
  blocking_runner_.nudge();
  if (is_reading() && !out_.is_waiting()) socket_.cancel();
}

void Connection::abort() {
  session_.presence.lose();
  session_.requester.cancel();
  blocking_runner_.nudge();
  runner_.interrupt();
  out_.abandon();
  socket_.cancel();
}

}  // namespace armazem::resp
