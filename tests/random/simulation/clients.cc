#include "simulation/clients.h"

#include <algorithm>

#include "async/scope.h"
#include "simulation/arena.h"

namespace armazem::sim {
namespace {

using checker::Event;
using checker::Outcome;

void add_condition(const Operation& operation, const Version& seen, Request& request, Event& event) {
  event.conditional = operation.condition != Operation::Wish::none;
  switch (operation.condition) {
    case Operation::Wish::none: return;
    case Operation::Wish::if_present: request.condition.kind = Condition::Kind::if_present; return;
    case Operation::Wish::if_seen:
      if (seen.is_nil()) {
        request.condition.kind = Condition::Kind::if_present;
        return;
      }
      request.condition = {Condition::Kind::if_version, seen};
      event.if_match = seen;
      return;
    case Operation::Wish::if_absent:
      request.condition.kind = Condition::Kind::if_absent;
      event.if_none_match = true;
      return;
  }
}

// A client that has not asked for a 202 takes any 2xx for success.
Outcome outcome_of(const Operation& operation, const Response& response) noexcept {
  if (operation.kind == checker::Kind::get) {
    return response.status == 200 || response.status == 404 ? Outcome::ok : Outcome::failed;
  }
  switch (response.status) {
    case 200:
    case 201:
    case 204:
    case 404: return Outcome::ok;
    case 202: return operation.respond_async || operation.patient ? Outcome::accepted : Outcome::ok;
    case 400:
    case 412:
    case 503: return Outcome::failed;
    case 0: return response.refused ? Outcome::failed : Outcome::unknown;
    default: return Outcome::unknown;
  }
}

}  // namespace

Clients::Clients(Deployment& deployment, const Plan& plan, checker::History& history)
    : deployment_(deployment),
      plan_(plan),
      history_(history),
      settings_(plan.settings),
      world_(deployment.world),
      keys_(deployment.keys),
      apis_(deployment.apis) {}

void Clients::start() {
  seen_.resize(settings_.clients);
  for (auto& seen : seen_) seen.resize(settings_.keys);
  left_ = settings_.clients;
  for (std::uint32_t client = 0; client < settings_.clients; ++client) {
    clients_.push_back(new Process(world_, "client " + std::to_string(client)));
    start_root(*clients_.back(), work(client));
  }
}

void Clients::start_to_prove_recovery() {
  left_ = 1;
  start_root(*clients_[0], prove_recovery());
}

Task<void> Clients::prove_recovery() {
  for (std::uint32_t key = 0; key < settings_.keys; ++key) co_await prove_recovery(key);
  --left_;
}

Task<void> Clients::prove_recovery(std::uint32_t key) {
  Operation put;
  put.key = key;
  put.kind = checker::Kind::put;
  put.value = recovery_values + key;
  put.tries = 4;
  const Outcome written = co_await perform(put);
  Operation get;
  get.key = key;
  const Outcome read = co_await perform(get);
  recovery_failed_ = recovery_failed_ || written == Outcome::failed || written == Outcome::unknown || read != Outcome::ok;
  get.level = checker::Level::cached;
  (void)co_await perform(get);
}

Task<void> Clients::work(std::uint32_t client) {
  Process& home = *clients_[client];
  for (const Operation& operation : plan_.operations) {
    if (operation.client != client) continue;
    co_await sleep_until(home.now() + std::chrono::microseconds(operation.pause));
    (void)co_await perform(operation);
  }
  --left_;
}

Task<Outcome> Clients::perform(const Operation& operation) {
  Version& seen = seen_[operation.client][operation.key];
  Request request{operation.kind, operation.level, keys_[operation.key], operation.value, {}, {}, {}, operation.respond_async,
                  operation.patient};
  Event event;
  event.client = operation.client;
  event.key = operation.key;
  event.kind = operation.kind;
  event.level = operation.level;
  event.value = operation.kind == checker::Kind::put ? operation.value : 0;
  event.invoked_us = world_.now();
  add_condition(operation, seen, request, event);
  if (operation.level == checker::Level::session && operation.kind == checker::Kind::get) request.token = event.min_version = seen;
  if (operation.with_token) request.token = seen;
  if (operation.token_ahead_ms != 0) {
    world_.count(Seen::future_token);
    request.token = Version::make(Tick::from_ms(deployment_.tiers.store.wall_ms() + operation.token_ahead_ms), OpId());
  }
  if (operation.tries > 1) request.idempotency_key = "op-" + std::to_string(operation.value);
  count(operation);
  bool any_unknown = false;
  Response response;
  for (unsigned attempt = 0; attempt < operation.tries; ++attempt) {
    response = co_await deployment_.send(*clients_[0], (operation.api + attempt) % apis_.size(), request);
    event.outcome = outcome_of(operation, response);
    if (event.outcome == Outcome::ok || event.outcome == Outcome::accepted || response.status == 412 || response.status == 400) break;
    any_unknown = any_unknown || event.outcome == Outcome::unknown;
    if (attempt + 1 == operation.tries) break;
    world_.count(Seen::retries);
    co_await sleep_until(clients_[0]->now() + std::chrono::microseconds(world_.random.spread(500, 200'000)));
  }
  const bool failed_now = event.outcome == Outcome::failed;
  if (failed_now && any_unknown) event.outcome = Outcome::unknown;
  event.status = failed_now && any_unknown ? 0 : response.status;
  learn(operation, response, event, any_unknown, seen);
  event.returned_us = world_.now();
  const Arena::Scope kept(false);
  history_.events.push_back(event);
  co_return event.outcome;
}

void Clients::learn(const Operation& operation, const Response& response, Event& event, bool any_unknown, Version& seen) {
  if (operation.kind == checker::Kind::get) {
    event.value = event.outcome == Outcome::ok ? response.value : 0;
    event.version = response.version;
  } else if (event.outcome == Outcome::ok || (event.outcome == Outcome::failed && event.status == 412)) {
    event.version = response.version;
  } else if (!any_unknown || operation.tries == 1) {
    event.version = response.version;
  }
  if (event.outcome == Outcome::ok || event.outcome == Outcome::accepted) seen = std::max(seen, response.version);
  if (event.outcome == Outcome::accepted) accepted_.emplace_back(event.key, response.version.op());
  count(event, response);
  if (world_.tracing()) {
    world_.trace("client " + std::to_string(event.client) + ": " + describe(operation) + " -> " + std::to_string(response.status) +
                 (response.refused ? " (refused)" : "") + (event.kind == checker::Kind::get ? " = " + std::to_string(event.value) : "") +
                 " " + response.version.text());
  }
}

void Clients::count(const Operation& operation) {
  world_.count(Seen::operations);
  if (operation.kind != checker::Kind::get) return;
  switch (operation.level) {
    case checker::Level::cached: return world_.count(Seen::reads_cached);
    case checker::Level::stale: return world_.count(Seen::reads_stale);
    case checker::Level::session: return world_.count(Seen::reads_session);
    case checker::Level::strong: return world_.count(Seen::reads_strong);
  }
}

void Clients::count(const Event& event, const Response& response) {
  if (event.kind == checker::Kind::get) return;
  if (response.status == 412) world_.count(Seen::conditions_failed);
  if (response.replayed) world_.count(Seen::replays_answered);
  switch (event.outcome) {
    case Outcome::ok: return world_.count(Seen::writes_acknowledged);
    case Outcome::accepted: return world_.count(Seen::writes_accepted);
    case Outcome::failed: return world_.count(Seen::writes_failed);
    case Outcome::unknown: return world_.count(Seen::writes_unknown);
  }
}

}  // namespace armazem::sim
