#include "simulation/ledger_clients.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "async/scope.h"
#include "core/counter_text.h"

namespace armazem::sim {
namespace {

using Does = StoreOperation::Kind;

constexpr std::uint32_t account_count = 3;
constexpr std::uint32_t pair_count = 2;
// The edited key holds the number of a PUT times this, plus the adds since.
constexpr std::int64_t put_unit = 1'000'000;

Key key_named(const std::string& name, std::uint32_t number = 0) {
  return Key::parse(name + " " + std::to_string(number)).value();
}

StoreOperation operation_on(Key key, Does kind, Condition condition = {}) {
  StoreOperation operation;
  operation.kind = kind;
  operation.key = std::move(key);
  operation.condition = condition;
  if (kind == Does::put) operation.value = {"1", "text/plain", ValueForm::text};
  return operation;
}

Request batch_of(const StoreOperation& first) {
  Request request{.key = first.key.value(), .condition = {}, .token = {}, .idempotency_key = {}};
  request.operations.push_back(first);
  return request;
}

checker::Outcome meaning_of(const Response& response) noexcept {
  if (response.status == 202) return checker::Outcome::accepted;
  if (response.status >= 200 && response.status < 300) return checker::Outcome::ok;
  const bool refused = response.refused || response.status == 412 || response.status == 503;
  return refused ? checker::Outcome::failed : checker::Outcome::unknown;
}

}  // namespace

LedgerClients::LedgerClients(Deployment& deployment, const std::vector<Errand>& errands)
    : deployment_(deployment), world_(deployment.world), errands_(errands), home_(world_, "clients") {
  ledger_.counters.resize(2);  // The second counts the moves of elements.
  ledger_.locks.resize(1);
  ledger_.pairs.resize(pair_count);
  ledger_.edited_keys.resize(1);
}

void LedgerClients::start() {
  for (std::uint32_t client = 0; client < errand_clients; ++client) start_root(home_, work(client));
}

Task<void> LedgerClients::work(std::uint32_t client) {
  for (const Errand& errand : errands_) {
    if (errand.client != client) continue;
    co_await sleep_until(home_.now() + std::chrono::microseconds(errand.pause));
    co_await perform(errand);
  }
  --left_;
}

Task<void> LedgerClients::perform(const Errand& errand) {
  switch (errand.job) {
    case Errand::Job::transfer: return transfer(errand);
    case Errand::Job::audit: return audit(errand);
    case Errand::Job::count: return count(errand);
    case Errand::Job::lock: return lock(errand);
    case Errand::Job::create_one_of_a_pair: return create_one_of_a_pair(errand);
    case Errand::Job::put: return put(errand);
    case Errand::Job::move_elements: return move_elements(errand);
    case Errand::Job::look_at_elements: return look_at_elements(errand);
    case Errand::Job::edit: break;
  }
  return edit(errand);
}

Task<LedgerClients::Told> LedgerClients::ask(const Errand& errand, Request request) {
  if (errand.tries > 1) request.idempotency_key = "errand-" + std::to_string(errand.number);
  Told told{{world_.now(), 0}, checker::Outcome::unknown, {}};
  bool any_unknown = false;
  for (unsigned attempt = 0; attempt < errand.tries; ++attempt) {
    if (attempt > 0) co_await sleep_until(home_.now() + std::chrono::microseconds(world_.random.spread(500, 200'000)));
    told.response = co_await deployment_.send(home_, (errand.api + attempt) % deployment_.apis.size(), request);
    told.outcome = meaning_of(told.response);
    any_unknown = any_unknown || told.outcome == checker::Outcome::unknown;
    if (told.response.status != 0 && told.response.status < 500) break;
  }
  if (any_unknown && told.outcome == checker::Outcome::failed) told.outcome = checker::Outcome::unknown;
  told.span.returned_us = world_.now();
  if (told.response.replayed && !request.operations.empty()) world_.count(Seen::receipts_answered);
  world_.mix(told.response.status);
  if (world_.tracing()) world_.trace(describe(errand) + " -> " + std::to_string(told.response.status));
  co_return told;
}

// Some are refused, because an account would fall too low.
Task<void> LedgerClients::transfer(const Errand& errand) {
  const std::uint32_t from = errand.choice % account_count;
  const std::uint32_t to = (from + 1 + errand.choice / account_count % (account_count - 1)) % account_count;
  Request request = batch_of(operation_on(key_named("account", to), Does::add));
  request.operations[0].amount = errand.number;
  request.operations.push_back(operation_on(key_named("account", from), Does::add));
  request.operations[1].amount = -request.operations[0].amount;
  request.operations[1].min = -10;
  const Told told = co_await ask(errand, std::move(request));
  if (told.outcome == checker::Outcome::ok) world_.count(Seen::transfers);
}

// On a snapshot, or in the write step.
Task<void> LedgerClients::audit(const Errand& errand) {
  Request request = batch_of(operation_on(key_named("audits"), errand.choice % 2 == 0 ? Does::get : Does::add));
  for (std::uint32_t i = 0; i < account_count; ++i) {
    request.operations.push_back(operation_on(key_named("account", i), Does::get));
  }
  const Told told = co_await ask(errand, std::move(request));
  if (told.outcome != checker::Outcome::ok) co_return;
  world_.count(Seen::snapshots);
  std::vector<std::int64_t>& balances = ledger_.snapshots.emplace_back();
  for (const OperationResult& result : std::span(told.response.results).subspan(1)) {
    balances.push_back(parse_counter(result.value.bytes).value_or(0));
  }
}

Task<void> LedgerClients::count(const Errand& errand) {
  Request request = batch_of(operation_on(key_named("counter"), Does::add));
  const Told told = co_await ask(errand, std::move(request));
  ledger_.counters[0].adds.push_back({told.span, told.outcome, std::nullopt});
  if (told.outcome != checker::Outcome::ok) co_return;
  world_.count(Seen::adds);
  ledger_.counters[0].adds.back().sum = told.response.results[0].number;
}

// Some holders are too slow, and their lock expires.
Task<void> LedgerClients::lock(const Errand& errand) {
  Request take = batch_of(operation_on(key_named("lock"), Does::put, {Condition::Kind::if_absent, {}}));
  take.operations[0].expires_at_ms = deployment_.tiers.store.wall_ms() + 5 + errand.choice;
  const Told taken = co_await ask(errand, std::move(take));
  if (taken.outcome != checker::Outcome::ok) co_return;
  world_.count(Seen::locks_held);
  const Version token = taken.response.results[0].version;
  co_await sleep_until(home_.now() + std::chrono::microseconds(world_.random.spread(100, 200'000)));
  Request release = batch_of(operation_on(key_named("lock"), Does::remove, {Condition::Kind::if_version, token}));
  const Told released = co_await ask(errand, std::move(release));
  const bool was_held = released.outcome == checker::Outcome::ok;
  ledger_.locks[0].holds.push_back({taken.span, token, was_held ? released.response.results[0].version : Version()});
}

Task<void> LedgerClients::create_one_of_a_pair(const Errand& errand) {
  const std::uint32_t mine = errand.choice % (2 * pair_count);
  const Condition absent{Condition::Kind::if_absent, {}};
  Request request = batch_of(operation_on(key_named("paired", mine ^ 1U), Does::check, absent));
  request.operations.push_back(operation_on(key_named("paired", mine), Does::put, absent));
  const Told told = co_await ask(errand, std::move(request));
  if (told.outcome != checker::Outcome::ok) co_return;
  world_.count(Seen::pairs_won);
  ++ledger_.pairs[mine / 2].winners;
}

Task<void> LedgerClients::put(const Errand& errand) {
  Request request{.key = key_named("edited"), .condition = {}, .token = {}, .idempotency_key = {}};
  request.kind = checker::Kind::put;
  request.value = static_cast<std::uint64_t>(errand.number * put_unit);
  request.respond_async = errand.choice % 3 != 0;
  const Told told = co_await ask(errand, std::move(request));
  ledger_.edited_keys[0].puts.push_back({errand.number, told.outcome, told.response.version, {}});
}

Task<void> LedgerClients::edit(const Errand& errand) {
  Request request = batch_of(operation_on(key_named("edited"), errand.choice % 2 == 0 ? Does::add : Does::touch));
  (void)co_await ask(errand, std::move(request));
}

Task<LedgerClients::Told> LedgerClients::ask_about_elements(const Errand& errand, ElementJob::Kind kind) {
  Request request{.key = key_named("place"), .condition = {}, .token = {}, .idempotency_key = {}};
  request.element_job = ElementJob{kind, world_.random.next() | 1U};
  Told told = co_await ask(errand, std::move(request));
  if (told.response.status == 500) breaches_.push_back({"pages", "a transaction has found a damaged collection"});
  co_return told;
}

Task<void> LedgerClients::move_elements(const Errand& errand) {
  const Told told = co_await ask_about_elements(errand, ElementJob::Kind::move);
  ledger_.counters[1].adds.push_back({told.span, told.outcome, std::nullopt});
  if (told.outcome != checker::Outcome::ok) co_return;
  world_.count(Seen::elements_moved);
  ledger_.counters[1].adds.back().sum = told.response.elements.moves;
}

Task<void> LedgerClients::look_at_elements(const Errand& errand) {
  const bool rebuilds = errand.choice % 3 == 0;
  const Told told = co_await ask_about_elements(errand, rebuilds ? ElementJob::Kind::rebuild : ElementJob::Kind::audit);
  if (told.outcome != checker::Outcome::ok) co_return;
  world_.count(rebuilds ? Seen::collections_rebuilt : Seen::elements_audited);
  if (const auto& fault = told.response.elements.fault) breaches_.push_back({"elements", "an audit: " + *fault});
}

void LedgerClients::judge_collections() {
  StoreServer& store = deployment_.tiers.store;
  store.sweep_pages(SIZE_MAX);
  if (store.fault_of_pages) breaches_.push_back({"pages", *store.fault_of_pages});
  ElementTransaction audit(ElementJob{});
  if (store.read(audit, limits::transaction_bytes_max) != Ending::done) audit.answer.fault = "they cannot be read";
  if (audit.answer.fault) breaches_.push_back({"elements", "at the end: " + *audit.answer.fault});
  ledger_.counters[1].final_value = audit.answer.moves;
}

std::optional<std::int64_t> LedgerClients::stored(const Key& key) {
  const std::optional<Record>& record = deployment_.tiers.store.row(key).record;
  return record ? parse_counter(record->value.bytes) : std::nullopt;
}

std::vector<checker::Breach> LedgerClients::finish() {
  judge_collections();
  std::vector<std::int64_t>& balances = ledger_.snapshots.emplace_back();
  for (std::uint32_t i = 0; i < account_count; ++i) balances.push_back(stored(key_named("account", i)).value_or(0));
  ledger_.counters[0].final_value = stored(key_named("counter")).value_or(0);
  for (std::uint32_t i = 0; i < 2 * pair_count; ++i) {
    if (stored(key_named("paired", i))) ++ledger_.pairs[i / 2].final_keys;
  }
  checker::Ledger::EditedKey& edited = ledger_.edited_keys[0];
  edited.final_number = stored(key_named("edited")).value_or(0) / put_unit;
  for (const checker::AppliedWrite& write : deployment_.tiers.store.row(key_named("edited")).applied) {
    const std::int64_t number = static_cast<std::int64_t>(write.value) / put_unit;
    std::ranges::find(edited.puts, number, &checker::Ledger::Put::number)->applied = write.version;
  }
  std::ranges::move(checker::check_ledger(ledger_), std::back_inserter(breaches_));
  return breaches_;
}

}  // namespace armazem::sim
