#include "simulation/deployment.h"

#include <algorithm>

namespace armazem::sim {

Deployment::Deployment(const Plan& plan, Coverage& coverage, bool trace)
    : settings(plan.settings),
      world(plan.seed, coverage, trace),
      tiers{StoreServer(world, settings.store_clock, settings.store_refuses_every), CacheServer(world, settings.cache), Broker(world, settings.partitions)} {
  world.on_crash = [](void* self, Process& process) { static_cast<Deployment*>(self)->crash(process); };
  world.on_crash_context = this;
  world.stall_max = settings.stall_max;
  for (std::uint32_t key = 0; key < settings.keys; ++key) keys.push_back(Key::parse("k" + std::to_string(key)).value());
}

void Deployment::start() {
  apis.resize(settings.apis);
  for (std::size_t i = 0; i < apis.size(); ++i) start_api(i);
  workers.resize(settings.with_queue ? settings.workers : 0);
  for (std::size_t i = 0; i < workers.size(); ++i) start_worker(i);
}

void Deployment::start_api(std::size_t i) {
  const std::string name = "api " + std::to_string(i);
  const std::int64_t ahead = apis[i] != nullptr ? apis[i]->process.clock_ahead_ms() : settings.api_clock_ms[i];
  apis[i] = new Api(world, tiers, settings, name, ahead);
  trace("starts", apis[i]->process);
  if (on_api_start) on_api_start(i);
}

void Deployment::start_worker(std::size_t i) {
  const std::string name = "worker " + std::to_string(i);
  const std::int64_t ahead = workers[i] != nullptr ? workers[i]->process.clock_ahead_ms() : settings.worker_clock_ms[i];
  workers[i] = new WorkerProcess(world, tiers, settings, name, ahead);
  trace("starts", workers[i]->process);
}

void Deployment::trace(std::string_view what, const Process& process) {
  if (world.tracing()) world.trace(process.name() + " " + std::string(what));
}

void Deployment::crash(Process& process) {
  if (!process.alive()) return;
  trace("crashes", process);
  process.kill();
  const Microseconds away = std::max<Microseconds>(crash_span, 1'000);
  for (std::size_t i = 0; i < apis.size(); ++i) {
    if (&apis[i]->process != &process) continue;
    world.count(Seen::crash_api);
    Api* const dead = apis[i];
    dead->cut_clients();
    world.after(world.random.spread(100, 200'000), nullptr, [dead] { dead->publisher.disconnect(); });
    world.after(away, nullptr, [this, i] { if (!apis[i]->process.alive()) start_api(i); });
  }
  for (std::size_t i = 0; i < workers.size(); ++i) {
    if (&workers[i]->process != &process) continue;
    world.count(Seen::crash_worker);
    WorkerProcess* const dead = workers[i];
    world.after(world.random.spread(100, 200'000), nullptr, [dead] { dead->consumer.disconnect(); });
    world.after(away, nullptr, [this, i] { if (!workers[i]->process.alive()) start_worker(i); });
  }
}

void Deployment::heal() {
  if (world.tracing()) world.trace("everything is healed");
  const Microseconds now = world.now();
  StoreServer& store = tiers.store;
  store.down_until = store.hangs_until = store.conflicts_until = store.fails_until = now;
  tiers.cache.down_until = tiers.cache.old_until = tiers.cache.paused_until = now;
  world.stall_max = 0;
  Broker& broker = tiers.broker;
  broker.nacks = broker.lost_publishes = broker.lost_confirms = broker.lost_replies = broker.duplicates = broker.reorders = 0;
  broker.blocked_until = now;
  for (Broker::Queue& queue : broker.queues) queue.missing_until = queue.leaderless_until = now;
  for (std::size_t i = 0; i < apis.size(); ++i) {
    if (!apis[i]->process.alive()) start_api(i);
    Api& api = *apis[i];
    api.process.pause_until(0);
    api.process.crash_at_step(UINT64_MAX);
    for (Link* link : {&api.store.link, &api.cache.link, &api.publisher.link, &api.clients}) link->heal();
  }
  for (std::size_t i = 0; i < workers.size(); ++i) {
    if (!workers[i]->process.alive()) start_worker(i);
    WorkerProcess& worker = *workers[i];
    worker.process.pause_until(0);
    worker.process.crash_at_step(UINT64_MAX);
    for (Link* link : {&worker.store.link, &worker.cache.link, &worker.consumer.link}) link->heal();
  }
  tiers.broker.hand_out();
}

bool Deployment::drain() {
  constexpr Microseconds drained_max = 60'000'000;
  (void)world.run_until(world.now() + settle, [] { return false; });
  const bool empty = world.run_until(world.now() + drained_max, [this] { return tiers.broker.depth() == 0; });
  if (empty) (void)world.run_until(world.now() + settle / 4, [] { return false; });
  return empty;
}

Task<Response> Deployment::send(Process& home, std::size_t to, Request request) {
  auto& answer = *new Rpc<Response>(world, home);
  world.after(settings.client_patience, nullptr, [&answer] { answer.finish(Response()); });
  world.after(world.random.between(20, 200), nullptr, [this, to, &answer, request = std::move(request)]() mutable {
    Api& api = *apis[to];
    if (!api.process.alive()) {
      Response refused;
      refused.refused = true;
      return answer.finish(refused);
    }
    world.after(api.clients.delay(), &api.process, [&api, &answer, request = std::move(request)]() mutable {
      api.serve(std::move(request), answer);
    });
  });
  co_return co_await answer;
}

}  // namespace armazem::sim
