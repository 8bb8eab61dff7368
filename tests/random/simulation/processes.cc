#include "simulation/processes.h"

#include <algorithm>

#include "async/scope.h"

namespace armazem::sim {
namespace {

constexpr std::chrono::milliseconds chore_interval{25};

// As src/http/problem.cc has it, as far as it tells whether anything was done.
std::uint16_t status_of(ErrorCode code) noexcept {
  switch (code) {
    case ErrorCode::invalid_argument: return 400;
    case ErrorCode::outcome_unknown: return 504;
    case ErrorCode::data_damaged:
    case ErrorCode::internal: return 500;
    default: return 503;
  }
}

std::uint16_t status_of(const WriteAnswer& answer) noexcept {
  switch (answer.kind) {
    case WriteAnswer::Kind::created: return 201;
    case WriteAnswer::Kind::replaced: return 200;
    case WriteAnswer::Kind::deleted: return 204;
    case WriteAnswer::Kind::nothing_to_delete: return 404;
    case WriteAnswer::Kind::condition_failed: return 412;
    case WriteAnswer::Kind::accepted: return 202;
  }
  return 500;
}

}  // namespace

SimSharedCache::SimSharedCache(World& world, const Settings& settings, Process& process, SimStore& store,
                               SimCache& cache)
    : store_(&store), ops_(world) {
  if (!settings.with_cache) return;
  start_root(process, cache_.emplace(store_, &cache, process, ops_, settings.trusted_cache).generations().run());
}

Api::Api(World& world, Tiers& tiers, const Settings& settings, std::string name, std::int64_t clock_ahead_ms)
    : process(world, std::move(name)),
      store(tiers.store, world, process),
      cache(tiers.cache, world, process),
      publisher(tiers.broker, world, process),
      clients{world},
      clock(time, settings.shares_time ? &bounds : nullptr),
      world_(world),
      tiers_(tiers),
      settings_(settings),
      ops_(world),
      applier_(store, shared_cache_.get(), process),
      batcher_(applier_, process, process, settings.batcher),
      reader_(store, shared_cache_.get(), process, settings.reader),
      writer_(batcher_, settings.with_queue ? &enqueuer_.emplace(publisher, process, process, settings.enqueuer) : nullptr, clock, ops_,
              process, settings.writer, shared_cache_.generations()),
      operations_(store, process, settings.operations, shared_cache_.get()),
      purger_(store, process, {settings.reader.retention, settings.purge_interval, 500}) {
  process.set_clock(clock_ahead_ms);
  if (enqueuer_) publisher.set_sink(*enqueuer_);
  start_root(process, chores());
  if (settings.shares_time) start_root(process, follow_store_clock());
}

Task<void> Api::follow_store_clock() {
  constexpr std::chrono::milliseconds interval{200};
  while (true) {
    const bool starts = bounds.readings() < TimeBounds::first_readings;
    co_await read_store_clock(store, time, bounds, interval);
    // The others may know the time from before the step, or may not have seen the step yet.
    if (starts && settings_.store_clock.has_stepped(world_.now())) tiers_.order_excused = true;
    if (!std::exchange(listens_, true) && bounds.readings() == 0) world_.count(Seen::started_without_store);
    co_await sleep_until(process.now() + interval);
  }
}

void Api::excuse_wrong_machine() {
  if (bounds.readings() > 0) return;
  const std::int64_t error_ms = process.clock_ahead_ms() - settings_.store_clock.ahead_ms;
  const std::int64_t with_step_ms = std::abs(error_ms) + std::abs(settings_.store_clock.step_ms);
  if (std::chrono::milliseconds(with_step_ms + 2) >= TimeBounds::step_max) tiers_.order_excused = true;
}

Task<void> Api::chores() {
  while (true) {
    co_await sleep_until(process.now() + chore_interval);
    batcher_.expire(process.now());
    if (enqueuer_) enqueuer_->expire(process.now());
    const bool purges = !settings_.with_queue && purger_.due(process.now());
    if (purges) co_await purger_.run();
  }
}

void Api::serve(Request request, Rpc<Response>& to) {
  open_.push_back(&to);
  start_root(process, answer(std::move(request), to));
}

Task<void> Api::answer(Request request, Rpc<Response>& to) {
  while (!listens_) co_await sleep_until(process.now() + std::chrono::milliseconds(2));
  excuse_wrong_machine();
  Response response;
  if (request.element_job) {
    response = co_await run_job(*request.element_job);
  } else if (!request.operations.empty()) {
    response = co_await transact(request);
  } else if (request.kind == checker::Kind::get) {
    response = co_await read(request);
  } else {
    response = co_await write(request);
  }
  excuse_wrong_machine();
  std::erase(open_, &to);
  if (Link::spend(clients.lose_answers)) {
    world_.count(Seen::client_answer_lost);
    co_return;
  }
  world_.after(clients.delay(), nullptr, [&to, response] { to.finish(response); });
}

Task<Response> Api::read(const Request& request) {
  Response response;
  if (request.level == checker::Level::session && !clock.check(request.token)) {
    world_.count(Seen::too_far_ahead);
    response.status = 400;
    co_return response;
  }
  ReadRequest wanted;
  wanted.strong = request.level == checker::Level::strong;
  if (request.level == checker::Level::session) wanted.at_least = request.token;
  if (request.level == checker::Level::stale) wanted.max_stale = std::chrono::seconds::max();
  const Deadline deadline = Deadline::after(process.now(), settings_.writer.store_timeout);
  const Result<ReadAnswer> found = co_await reader_.read(request.key, wanted, deadline);
  if (!found) {
    if (found.error().code == ErrorCode::not_yet_visible) world_.count(Seen::not_yet_visible);
    response.status = status_of(found.error().code);
    co_return response;
  }
  response.status = found->record ? 200 : 404;
  response.from_cache = found->from_cache;
  if (found->from_cache) world_.count(Seen::cache_hits);
  if (found->record) {
    response.version = found->record->version;
    response.value = number_of(found->record->value);
  }
  co_return response;
}

Task<Response> Api::write(const Request& request) {
  Response response;
  if (!clock.check(request.token)) {
    world_.count(Seen::too_far_ahead);
    response.status = 400;
    co_return response;
  }
  WriteRequest wanted{request.kind == checker::Kind::put ? Mutation::Kind::put : Mutation::Kind::remove, request.key};
  if (request.kind == checker::Kind::put) wanted.value = {std::to_string(request.value), "text/plain", ValueForm::text};
  wanted.condition = request.condition;
  wanted.after = request.token;
  wanted.respond_async = request.respond_async;
  if (request.patient) wanted.wait = std::chrono::seconds(1);
  if (!request.idempotency_key.empty()) {
    wanted.op = digest_op_id({request.idempotency_key, wanted.kind, wanted.key.text(), wanted.value.content_type,
                              wanted.value.bytes, wanted.ttl_seconds});
  }
  const WriteResult result = co_await writer_.write(std::move(wanted));
  response.version = result.operation;
  response.status = result.answer ? status_of(*result.answer) : status_of(result.answer.error().code);
  if (result.answer) {
    response.version = result.answer->version;
    response.replayed = result.answer->replayed;
  }
  co_return response;
}

Task<Response> Api::transact(const Request& request) {
  using Answer = OperationList::Answer;
  const std::string receipt = receipt_name(request.idempotency_key, request.operations);
  const OpId op = receipt.empty() ? ops_.next() : stamps::of_request(key_hash(receipt));
  const auto list = std::make_shared<OperationList>(request.operations, OperationList::Mode::atomic, op, receipt);
  list->answer_bytes_max = transactor_.bytes_max();
  const Deadline deadline = Deadline::after(process.now(), settings_.writer.store_timeout);
  Task<Result<Transactor::Done>> deciding = list->only_reads()
                                                ? transactor_.read(*list, list->answer_bytes_max, deadline)
                                                : transactor_.write(list, deadline);
  const Result<Transactor::Done> done = co_await std::move(deciding);
  Response response;
  if (!done) {
    response.status = status_of(done.error().code);
    co_return response;
  }
  response.status = list->answer.kind == Answer::Kind::failed ? 412 : 200;
  response.replayed = list->answer.kind == Answer::Kind::repeated;
  response.results = list->answer.results;
  co_return response;
}

Task<Response> Api::run_job(ElementJob job) {
  const auto transaction = std::make_shared<ElementTransaction>(job);
  const Deadline deadline = Deadline::after(process.now(), settings_.writer.store_timeout);
  Task<Result<Transactor::Done>> deciding = job.kind == ElementJob::Kind::audit
                                                ? transactor_.read(*transaction, transactor_.bytes_max(), deadline)
                                                : transactor_.write(transaction, deadline);
  const Result<Transactor::Done> done = co_await std::move(deciding);
  Response response;
  response.status = !done ? status_of(done.error().code) : *done == Transactor::Done::yes ? 200 : 500;
  // The simulated store also fails with unlisted errors. Here, 500 must mean damage.
  if (!done && done.error().code == ErrorCode::internal) response.status = 504;
  if (done) response.elements = transaction->answer;
  co_return response;
}

Task<Result<OperationState>> Api::look_up(const Key& key, Version operation) {
  const Deadline deadline = Deadline::after(process.now(), std::chrono::seconds(5));
  co_return co_await operations_.look_up(key, operation, deadline);
}

void Api::cut_clients() {
  for (Rpc<Response>* open : open_) {
    world_.after(clients.delay(), nullptr, [open] { open->finish(Response()); });
  }
}

WorkerProcess::WorkerProcess(World& world, Tiers& tiers, const Settings& settings, std::string name, std::int64_t clock_ahead_ms)
    : process(world, std::move(name)),
      store(tiers.store, world, process),
      cache(tiers.cache, world, process),
      consumer(tiers.broker, world, process, settings.prefetch),
      settings_(settings),
      shared_cache_(world, settings, process, store, cache),
      applier_(store, shared_cache_.get(), process),
      worker_(consumer, applier_, store, process, settings.worker),
      purger_(store, process, {settings.worker.retention, settings.purge_interval, 500}) {
  process.set_clock(clock_ahead_ms);
  start_root(process, worker_.run());
  start_root(process, purge());
}

Task<void> WorkerProcess::purge() {
  while (true) {
    co_await sleep_until(process.now() + settings_.purge_interval);
    if (purger_.due(process.now())) co_await purger_.run();
  }
}

}  // namespace armazem::sim
