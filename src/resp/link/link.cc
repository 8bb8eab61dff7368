#include "resp/link/link.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <utility>

#include "core/counter_text.h"
#include "resp/limits.h"
#include "resp/pubsub/broker.h"
#include "resp/socket_ends.h"
#include "server/handshake.h"
#include "server/socket_queues.h"

namespace armazem::resp {
namespace {

// Idle connections stay open, so the system must find those whose client is gone. The probes also keep a NAT from
// forgetting a worker that waits; some do that after four minutes.
void tune_socket(int descriptor, const SettingValues& settings) noexcept {
  constexpr int idle_seconds_default = 60;
  constexpr std::int64_t idle_seconds_max = 32'767;  // Linux refuses more.
  constexpr int probes = 3;
  const auto set = [descriptor](int level, int name, int value) {
    ::setsockopt(descriptor, level, name, &value, sizeof value);
  };
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  const auto given = settings.find("tcp-keepalive");
  int idle_seconds = idle_seconds_default;
  if (given != settings.end()) {
    // As in Redis, a client that is gone is found after twice the time.
    idle_seconds = static_cast<int>(std::min(parse_counter(given->second).value_or(0), idle_seconds_max));
    set(IPPROTO_TCP, TCP_KEEPINTVL, std::max(idle_seconds / probes, 1));
    set(IPPROTO_TCP, TCP_KEEPCNT, probes);
  }
  set(SOL_SOCKET, SO_KEEPALIVE, idle_seconds > 0 ? 1 : 0);
  if (idle_seconds > 0) set(IPPROTO_TCP, TCP_KEEPIDLE, idle_seconds);
}

}  // namespace

Link::Link(io::FileDescriptor descriptor, const ListenerLoop& loop, const ServerOptions& server_options,
           LoopMetrics& loop_metrics, Session& served, Output::Events events)
    : on(loop),
      options(server_options),
      metrics(loop_metrics),
      session(served),
      socket(std::move(descriptor), on.loop),
      out(socket, on, options.write_timeout, std::move(events)),
      deliveries(session.services.hand_over) {
  tune_socket(socket.descriptor(), session.services.broker->settings().values());
  session.activity.accepted = session.activity.last_input = on.coarse_now;
  note_socket_ends(socket.descriptor(), session.activity);
}

// ---- the beginning and the end

Task<void> Link::shake_hands() {
  phase = Phase::reading;
  read_due = on.coarse_now + options.handshake_timeout;
  const Handshake handshake = co_await accept_tls(socket, *options.certificate, session.presence.is_lost());
  phase = Phase::running;
  read_due = MonotonicTime::max();
  if (handshake == Handshake::lost) session.presence.lose();
  if (is_lost()) out.abandon();
  if (handshake != Handshake::secure)
    Reply(out.buffer(), Dialect::resp2).error("ERR this port speaks TLS; use rediss://");
}

Task<void> Link::flush() {
  out.send_now();
  phase = Phase::draining;
  co_await out.drain();
  phase = Phase::running;
}

Task<void> Link::linger() {
  if (socket.hung_up() && in.unread().empty()) co_return;
  socket.shutdown_send();
  read_due = on.coarse_now + linger_timeout;
  std::array<char, Input::first_capacity> dropped{};
  for (std::size_t got = 0; got < linger_bytes_max && !is_lost();) {
    io::ReadSome read(socket, dropped);
    const io::IoResult received = co_await read;
    if (received.error != 0) break;
    got += received.bytes;
  }
}

void Link::close() noexcept {
  count_output();
  socket.close();
}

// ---- bytes that move

bool Link::note_received(const io::IoResult& received) {
  in.commit(received.bytes);
  last_read_ = MonotonicClock::now();
  received_bytes_ += received.bytes;
  metrics.input_bytes.add(received.bytes);
  last_read_error_ = received.error;
  if (received.bytes > 0 && !deliveries.empty()) deliveries.confirm(arrived_position());
  session.activity.last_input = on.coarse_now;
  out.restart_timeout();
  if (request_pace_.advances_by(received.bytes) && !session.services.gate.is_short(on.coarse_now))
    read_due = MonotonicTime::max();
  // A client that has only closed its sending side still gets its answers.
  return received.error == 0;
}

void Link::note_output(MonotonicTime now) {
  if (out.is_delay_over(now)) out.send_now();
  count_output();
  note_answer_progress(now);
  written_before_sweep_ = std::exchange(written_at_sweep_, out.written());
  if (written_at_sweep_ != written_before_sweep_) last_output_ = now;
}

void Link::count_output() noexcept {
  metrics.output_bytes.add(out.written() - counted_output_bytes_);
  counted_output_bytes_ = out.written();
}

// It counts what has arrived, because the system can still hold several MiB of a job when the last write has ended.
void Link::note_answer_progress(MonotonicTime now) noexcept {
  if (!out.is_waiting() && deliveries.empty()) return;
  const std::uint64_t before = std::exchange(paced_position_, std::max(paced_position_, arrived_position()));
  if (!answer_pace_.advances_by(paced_position_ - before)) return;
  // The gate limits the time of the overdraft's holder.
  if (session.services.gate.is_short(now) && !session.requester.has_overdraft()) return;
  out.restart_timeout();
  last_answer_step_ = now;
}

bool Link::is_overdue(MonotonicTime now) const noexcept {
  const bool is_late_for_auth =
      !session.identity.is_authenticated() && now >= session.activity.accepted + options.unauthenticated_timeout;
  return out.is_overdue(now) || (is_reading() && is_late_for_auth) || now >= read_due;
}

std::uint64_t Link::arrived_position() const noexcept {
  return armazem::arrived_position(socket.descriptor(), out.written());
}

std::uint64_t Link::sent_position() const noexcept {
  return armazem::sent_position(socket.descriptor(), out.written());
}

MonotonicTime Link::last_traffic() const noexcept {
  return std::max({session.activity.last_input, last_progress, last_output_});
}

}  // namespace armazem::resp
