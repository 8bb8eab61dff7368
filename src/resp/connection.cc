#include "resp/connection.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "resp/execution/plain_sets.h"
#include "resp/introspection/introspection.h"
#include "resp/limits.h"
#include "resp/pubsub/broker.h"
#include "resp/pubsub/subscriber.h"
#include "resp/session_commands/saving.h"
#include "resp/tracking/session_tracking.h"

namespace armazem::resp {
namespace {

constexpr std::string_view too_many_clients = "ERR max number of clients reached";
constexpr std::chrono::seconds idle_before_shrinking{1};

bool has_several_scripts(const Run& run) noexcept {
  return std::ranges::count_if(run.steps, [](const Step& step) { return step.script != nullptr; }) > 1;
}

bool may_wait(const Run& run) noexcept {
  const Step& step = run.steps.front();
  return step.kind == Step::Kind::command && step.command->has(flags::blocks);
}

bool may_write(const Command* command) noexcept {
  return command != nullptr && (command->writes() || command->has(flags::runs_queue));
}

}  // namespace

std::unique_ptr<ClientConnection> Server::connect(io::FileDescriptor socket, const PeerAddress& peer,
                                                  const ListenerLoop& on) {
  return std::make_unique<Connection>(std::move(socket), peer, on, services_, options_, metrics_[on.index], proxied_);
}

Connection::Connection(io::FileDescriptor socket, const PeerAddress& peer, const ListenerLoop& on,
                       const Services& services, const ServerOptions& options, LoopMetrics& metrics, Budget& proxied)
    : session_(services, services.introspection->next_connection_id(), peer, on.index),
      link_(
          std::move(socket), on, options, metrics, session_,
          {.on_write_error = [this] { submitter_.closes().on_write_error(); }, .on_drained = [this] { on_drained(); }}),
      proxy_line_(options.certificate == nullptr && options.trusted_proxies.contains(peer), options.trusted_proxies,
                  proxied) {
  session_.outlet = this;
  link_.socket.on_hang_up([this] {
    submitter_.blocking().nudge();
    submitter_.closes().on_hang_up();
  });
}

Task<void> Connection::run(std::optional<NoRoom> refusal) {
  link_.metrics.connections.add();
  if (!refusal) link_.metrics.accepted.add();
  if (link_.options.certificate != nullptr) co_await link_.shake_hands();
  if (refusal && link_.out.buffer().empty()) Reply(link_.out.buffer(), Dialect::resp2).error(too_many_clients);
  session_.services.introspection->connections.add(session_);
  if (link_.out.buffer().empty() && !link_.is_lost()) co_await serve();
  co_await leave();
  co_await link_.flush();
  if (!link_.deliveries.empty()) co_await delivery_watch_.finish();
  if (!link_.is_lost()) co_await link_.linger();
  link_.close();
  co_await submitter_.blocking().close();
  link_.metrics.connections.subtract();
}

Task<void> Connection::serve() {
  for (Planned planned = Planned::all; planned != Planned::last && !session_.ending && !link_.on.stopping;) {
    if ((planned == Planned::all && !reader_.has_read_ahead()) || submitter_.answers().needs_repeat()) {
      const Read outcome = co_await read();
      if (outcome == Read::ended) break;
      if (outcome == Read::interrupted) continue;
    }
    if (session_.shares.turn().over()) {
      if (!submitter_.answers().has_held()) link_.last_progress = MonotonicClock::now();
      co_await others_first(&session_.shares.turn());
    }
    const MonotonicTime begun = MonotonicClock::now();
    planned = plan(begun);
    admit(planned);
    if (!submitter_.run().steps.empty()) {
      co_await submitter_.submit(begun);
      reader_.note_new_input();
    }
    if (planned == Planned::exclusive) co_await submit_exclusive();
    link_.phase = Phase::running;
    reader_.end_requests();
    if (!session_.multi.settle_memory()) co_await backpressure_.wait_for_queue_memory();
    if (planned == Planned::all && link_.out.unsent() <= uncounted_bytes_max && link_.on.loop.has_more_events())
      co_await yield_now();
    send(planned);
    if (!session_.shares.hold_unsent(link_.out.unsent())) co_await backpressure_.wait_for_client(false);
  }
}

// Held runs have their place in the order of commits, and are not repeated after a close.
Task<void> Connection::leave() {
  if (link_.socket.hung_up()) session_.requester.place.leave();
  co_await submitter_.answers().settle();
  session_.requester.place.leave();
  session_.services.introspection->connections.remove(session_);
  session_.subscriber.reset();
  session_.monitor.reset();
  end_tracking(session_);
  session_.multi.discard();
  session_.multi.settle_memory();
}

// ---- read

// The input's permit covers the requests of held runs, so it can go to a waiter only after their sync.
bool Connection::must_settle_before_read() noexcept {
  if (!submitter_.answers().has_held()) return false;
  const bool gives_memory_back = session_.shares.input.held() > 0 && session_.services.gate.has_waiters();
  return gives_memory_back || submitter_.answers().needs_repeat() || submitter_.closes().may_hide_close();
}

Task<Connection::Read> Connection::read() {
  AnswerQueue& answers = submitter_.answers();
  std::span<char> space = must_settle_before_read() ? std::span<char>() : reader_.space();
  if (space.empty()) {
    link_.read_due = MonotonicTime::max();
    if (answers.has_held() || backpressure_.can_client_free_memory()) {
      Task<void> waiting = answers.has_held() ? answers.settle() : backpressure_.wait_for_client(true);
      co_await std::move(waiting);
      co_return Read::interrupted;
    }
    space = co_await reader_.wait_for_space();
    if (space.empty()) co_return Read::ended;
  }
  backpressure_.settle_overdraft();
  link_.phase = Phase::reading;
  io::ReadSome reading(link_.socket, space);
  const io::IoResult received = co_await reading;
  const bool shrinks = std::exchange(link_.phase, Phase::running) == Phase::shrinking;
  const bool is_woken = received.error == ECANCELED && !link_.is_lost() && (shrinks || answers.needs_repeat());
  if (!is_woken) co_return link_.note_received(received) ? Read::received : Read::ended;
  if (shrinks) {
    reader_.free();
    submitter_.forget_value_sizes();
    link_.out.shrink();
  }
  co_return Read::interrupted;
}

// ---- plan

Connection::Planned Connection::plan(MonotonicTime begun) {
  const bool has_held = submitter_.answers().has_held();
  const bool is_sent_ahead = reader_.take_sent_ahead();
  if (!has_held) link_.last_progress = begun;
  session_.renew_api_key();
  if (!has_held && !reader_.is_dropping()) {
    if (const std::size_t used = plain_gets_.answer(link_.in.unread(), begun, link_.out.buffer()); used > 0) {
      reader_.skip(used);
      return link_.in.unread().empty() ? Planned::all : Planned::enough;
    }
  }
  Run& run = submitter_.run();
  const Planned planned = plan_requests(run);
  run.is_pipelined = !run.steps.empty() && (planned == Planned::enough || has_held || has_several_scripts(run));
  // The pacing of commits cannot count the keys of overwrites, which are a pipeline all the same.
  run.is_sent_ahead = !run.steps.empty() && (is_sent_ahead || !run.overwrites.empty());
  return planned;
}

Connection::Planned Connection::plan_requests(Run& run) {
  using Kind = RequestParser::Step::Kind;
  planner_.begin_run();
  const std::size_t steps_max = std::clamp(link_.in.capacity() / input_bytes_per_step, run_steps_min, run_steps_max);
  const bool may_begin = run.steps.empty() && !reader_.is_dropping();
  if (const std::size_t used = may_begin ? plan_plain_sets(session_, link_.in.unread(), steps_max, run) : 0; used > 0) {
    reader_.skip(used);
    return link_.in.unread().empty() ? Planned::all : Planned::enough;
  }
  while (!link_.in.unread().empty()) {
    const bool is_enough = run.steps.size() >= steps_max || run.keys.size() >= run_keys_max ||
                           planner_.uncounted_bytes() > uncounted_bytes_max;
    const bool skips_one = session_.replies == Replies::skip_one && !run.steps.empty();
    if (is_enough || skips_one || run.is_closed) return Planned::enough;
    const RequestParser::Step step = reader_.next(request_);
    if (step.kind == Kind::incomplete) break;
    if (step.kind == Kind::malformed || step.kind == Kind::http) {
      link_.metrics.malformed.add();
      const std::string error = "ERR Protocol error: " + std::string(step.error);
      step.kind == Kind::http ? run.clear() : Reply(run.steps.emplace_back().answer, session_.dialect).error(error);
      return Planned::last;
    }
    if (step.kind == Kind::nothing) continue;
    const ProxyLine::Outcome proxied = proxy_line_.take(request_.arguments(), session_);
    if (proxied == ProxyLine::Outcome::taken) continue;
    if (proxied == ProxyLine::Outcome::refused) {
      link_.metrics.refused.add();
      Reply(run.steps.emplace_back().answer, session_.dialect).error(too_many_clients);
      return Planned::last;
    }
    if (step.kind == Kind::dropped) {
      planner_.refuse_dropped(request_.arguments().front(), step.error, run);
    } else if (!planner_.plan(request_, run)) {
      return Planned::exclusive;
    }
    if (session_.quits) return Planned::last;
  }
  return Planned::all;
}

// ---- admit and submit

// It tells the gate who the client is, and whether it writes. The run then waits for the gate before each attempt.
void Connection::admit(Planned planned) {
  const Run& run = submitter_.run();
  const bool has_exclusive = planned == Planned::exclusive;
  submitter_.closes().note_arrival(
      run.writes() ||
      (has_exclusive && may_write(find_served_command(session_.services, request_.arguments().front()))));
  session_.shares.find_client();
  if (exemptible_place != nullptr && (session_.identity.api_key() || is_localhost(session_.identity.peer()))) {
    std::exchange(exemptible_place, nullptr)->leave_account();
    proxy_line_.leave_account();
  }
  if (has_exclusive || !run.steps.empty()) reader_.make_room_for_copies();
}

Task<void> Connection::submit_exclusive() {
  co_await submitter_.await_earlier_runs();
  if (session_.ending) co_return;
  link_.out.send();
  const MonotonicTime begun = MonotonicClock::now();
  co_await planner_.plan_exclusive(std::move(request_), submitter_.run());
  Task<void> submitting = may_wait(submitter_.run()) ? submitter_.submit_blocking() : submitter_.submit(begun);
  co_await std::move(submitting);
}

// ---- answers

void Connection::send(Planned planned) {
  if (planned == Planned::all || link_.out.unsent() > output_kept_bytes) submitter_.answers().send();
  // With fewer connections, these buffers serve the next commands.
  if (!session_.services.gate.container.has_many_connections()) return;
  submitter_.renew_run();
  link_.out.shrink();
}

std::size_t Connection::send_pushed() {
  link_.out.send();
  return link_.out.unsent();
}

// A client that does not read its answers is a reason for CLIENT KILL, so it gets no time for them.
void Connection::end_after_answers() {
  const bool is_idle = link_.is_reading() && !submitter_.answers().has_held();
  if (is_idle || session_.activity.is_blocked || link_.out.is_waiting()) return abort();
  session_.presence.end();
  if (link_.is_reading()) link_.socket.cancel();
}

void Connection::on_drained() {
  if (link_.is_reading() || submitter_.blocking().is_asleep()) session_.shares.hold_unsent(0);
  if (link_.is_reading() && session_.ending) return link_.socket.cancel();
  backpressure_.on_drained();
}

// ---- from the listener

void Connection::sweep(MonotonicTime now) {
  link_.note_output(now);
  backpressure_.sweep();
  if (!sweep_memory(now) && !link_.is_lost()) abort();
  if (link_.has_closed()) submitter_.closes().look(now);
  if (session_.subscriber) session_.subscriber->sweep();
  sweep_tracking(session_, now);
  submitter_.nudge();
  if (!delivery_watch_.sweep(now) || link_.is_overdue(now)) return abort();
  if (!link_.is_reading() || link_.out.is_waiting()) return;
  if (submitter_.answers().needs_repeat()) return link_.socket.cancel();
  if (!submitter_.answers().has_held() && link_.in.unread().empty()) sweep_idle(now);
}

bool Connection::sweep_memory(MonotonicTime now) {
  using Verdict = admission::Requester::Verdict;
  const bool awaits_input = link_.is_reading() && (!submitter_.answers().has_held() || link_.out.is_waiting());
  const bool is_awaited = awaits_input || link_.phase == Phase::waiting_for_client || link_.phase == Phase::draining ||
                          submitter_.blocking().is_asleep();
  if (is_awaited && link_.out.is_waiting()) session_.shares.command_memory()->answers.shrink_to(link_.out.unsent());
  const Verdict verdict =
      session_.requester.sweep(now, {.has_closed = link_.socket.hung_up() && session_.replies != Replies::off,
                                     .is_awaited = is_awaited,
                                     .leaves_answer_unread = link_.leaves_answer_unread(),
                                     .moved_bytes = link_.moved_bytes()});
  if (verdict == Verdict::client_is_gone) submitter_.closes().drop_writes();
  return verdict != Verdict::stalls;
}

void Connection::sweep_idle(MonotonicTime now) {
  if (now < session_.activity.last_input + idle_before_shrinking) return;
  const std::chrono::seconds timeout = session_.services.broker->settings().idle_timeout();
  const bool may_time_out =
      timeout.count() > 0 && !session_.subscriber && !session_.monitor && link_.deliveries.empty();
  if (may_time_out && now > link_.last_traffic() + timeout) return abort();
  if (link_.in.capacity() <= Input::first_capacity) return;
  link_.phase = Phase::shrinking;
  link_.socket.cancel();
}

void Connection::begin_stop() {
  session_.presence.end();
  submitter_.blocking().nudge();
  if (link_.is_reading() && !link_.out.is_waiting()) link_.socket.cancel();
}

void Connection::abort() {
  session_.presence.lose();
  session_.requester.cancel();
  submitter_.interrupt();
  link_.out.abandon();
  link_.socket.cancel();
}

}  // namespace armazem::resp
