// Our own processes, put together as src/app/node.cc does it, on simulated tiers. One object is one life: after a crash it
// is forgotten as it stands, and a new one begins.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/hybrid_clock.h"
#include "core/stamps.h"
#include "service/applier.h"
#include "service/enqueuer.h"
#include "service/group_commit.h"
#include "service/op_ids.h"
#include "service/operation_list.h"
#include "service/operations.h"
#include "service/purger.h"
#include "service/reader.h"
#include "service/store_clock.h"
#include "service/transactor.h"
#include "service/writer.h"
#include "simulation/broker.h"
#include "simulation/cache_server.h"
#include "simulation/element_jobs.h"
#include "simulation/plan.h"
#include "simulation/store_server.h"
#include "worker/worker.h"

namespace armazem::sim {

// The servers that are not ours.
struct Tiers {
  StoreServer store;
  CacheServer cache;
  Broker broker;
  // An API has met one of the cases in which the guarantees do not promise the order of accepted writes.
  bool order_excused = false;
};

// One HTTP request and its answer, as far as they matter here.
struct Request {
  checker::Kind kind = checker::Kind::get;
  checker::Level level = checker::Level::strong;
  Key key;
  std::uint64_t value = 0;
  Condition condition;
  Version token;                // Armazem-Min-Version
  std::string idempotency_key;  // empty: none
  bool respond_async = false;
  bool patient = false;
  std::vector<StoreOperation> operations = {};  // not empty: an atomic batch
  std::optional<ElementJob> element_job = {};
};

struct Response {
  std::uint16_t status = 0;  // 0: no answer came
  bool refused = false;      // no answer, because nobody listened: certainly no effect
  Version version;           // of the write, of what was read, or with 412 the current one
  std::uint64_t value = 0;
  bool from_cache = false;
  bool replayed = false;
  std::vector<OperationResult> results = {};  // of an atomic batch
  ElementAnswer elements = {};
};

class SimOpIds final : public OpIdSource {
 public:
  explicit SimOpIds(World& world) : world_(world) {}
  OpId next() override { return stamps::of_request(world_.random.next()); }

 private:
  World& world_;
};

// What app/shared_cache.h is to a real process.
class SimSharedCache {
 public:
  SimSharedCache(World& world, const Settings& settings, Process& process, SimStore& store, SimCache& cache);

  // Both return null in a run without a cache.
  [[nodiscard]] TrustedCache* get() noexcept { return cache_ ? &*cache_ : nullptr; }
  [[nodiscard]] const CacheGenerations* generations() noexcept { return cache_ ? &cache_->generations() : nullptr; }

 private:
  SimStore store_;
  SimOpIds ops_;
  std::optional<TrustedCache> cache_;
};

class Api {
 public:
  Api(World& world, Tiers& tiers, const Settings& settings, std::string name, std::int64_t clock_ahead_ms);

  // Serves one request; the answer goes to `answer`, unless the process dies before.
  void serve(Request request, Rpc<Response>& answer);
  Task<Result<OperationState>> look_up(const Key& key, Version operation);
  // Ends its connections: clients that wait learn that no answer will come.
  void cut_clients();
  [[nodiscard]] Transactor& transactor() noexcept { return transactor_; }

  Process process;
  SimStore store;
  SimCache cache;
  SimPublisher publisher;
  Link clients;
  AgreedTime time{process};
  TimeBounds bounds{process};
  HybridClock clock;

 private:
  Task<void> answer(Request request, Rpc<Response>& to);
  Task<Response> read(const Request& request);
  Task<Response> write(const Request& request);
  Task<Response> transact(const Request& request);
  Task<Response> run_job(ElementJob job);
  Task<void> chores();
  Task<void> follow_store_clock();
  void excuse_wrong_machine();

  World& world_;
  Tiers& tiers_;
  const Settings& settings_;
  SimOpIds ops_;
  SimSharedCache shared_cache_{world_, settings_, process, store, cache};
  Applier applier_;
  GroupCommit batcher_;
  std::optional<Enqueuer> enqueuer_;
  Reader reader_;
  Writer writer_;
  Transactor transactor_{store, batcher_, clock, process, settings_.writer.failover_wait};
  Operations operations_;
  Purger purger_;
  std::vector<Rpc<Response>*> open_;
  bool listens_ = !settings_.shares_time;  // It first tries to read the store's clock.
};

class WorkerProcess {
 public:
  WorkerProcess(World& world, Tiers& tiers, const Settings& settings, std::string name, std::int64_t clock_ahead_ms);

  Process process;
  SimStore store;
  SimCache cache;
  SimConsumer consumer;

 private:
  Task<void> purge();

  const Settings& settings_;
  SimSharedCache shared_cache_;
  Applier applier_;
  Worker worker_;
  Purger purger_;
};

}  // namespace armazem::sim
