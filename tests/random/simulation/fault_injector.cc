#include "simulation/fault_injector.h"

#include <algorithm>

namespace armazem::sim {

FaultInjector::FaultInjector(Deployment& deployment)
    : deployment_(deployment),
      settings_(deployment.settings),
      world_(deployment.world),
      tiers_(deployment.tiers),
      apis_(deployment.apis),
      workers_(deployment.workers) {}

void FaultInjector::arm(const Fault& fault) {
  const bool crash = fault.kind == Fault::Kind::crash_api || fault.kind == Fault::Kind::crash_worker;
  if (fault.kind == Fault::Kind::crash_worker && workers_.empty()) return;
  if (crash && fault.step != 0) {
    deployment_.crash_span = fault.span;
    Process& process = fault.kind == Fault::Kind::crash_api ? apis_[fault.process % apis_.size()]->process
                                                            : workers_[fault.process % workers_.size()]->process;
    return process.crash_at_step(fault.step);
  }
  world_.schedule(fault.at, nullptr, [this, &fault] { if (!disarmed_) strike(fault); });
}

FaultInjector::Links FaultInjector::links_of(const Fault& fault) {
  if (fault.of_worker && !workers_.empty()) {
    WorkerProcess& worker = *workers_[fault.process % workers_.size()];
    return {&worker.process, &worker.store.link, &worker.cache.link, &worker.consumer.link};
  }
  Api& api = *apis_[fault.process % apis_.size()];
  return {&api.process, &api.store.link, &api.cache.link, &api.publisher.link};
}

void FaultInjector::strike(const Fault& fault) {
  if (world_.tracing()) world_.trace("fault: " + describe(fault));
  world_.mix(static_cast<std::uint64_t>(fault.kind));
  using Kind = Fault::Kind;
  if (fault.kind < Kind::store_outage) return strike_process(fault);
  if (fault.kind < Kind::cache_outage) return strike_store(fault);
  if (fault.kind < Kind::queue_blocked) return strike_cache(fault);
  strike_queue(fault);
}

void FaultInjector::strike_process(const Fault& fault) {
  const Microseconds until = world_.now() + fault.span;
  Links links = links_of(fault);
  const bool short_retention = settings_.worker.retention < std::chrono::hours(1);
  switch (fault.kind) {
    case Fault::Kind::crash_api:
      deployment_.crash_span = fault.span;
      return deployment_.crash(apis_[fault.process % apis_.size()]->process);
    case Fault::Kind::crash_worker:
      deployment_.crash_span = fault.span;
      if (!workers_.empty()) deployment_.crash(workers_[fault.process % workers_.size()]->process);
      return;
    case Fault::Kind::pause_api:
      world_.count(Seen::pause_api);
      return apis_[fault.process % apis_.size()]->process.pause_until(until);
    case Fault::Kind::pause_worker: {
      if (workers_.empty()) return;
      world_.count(Seen::pause_worker);
      WorkerProcess* const worker = workers_[fault.process % workers_.size()];
      worker->process.pause_until(until);
      // Its heartbeats are missed, and when it wakes up it still has what others have been given meanwhile.
      if (fault.amount % 2 == 0) {
        world_.after(fault.span / 2, nullptr, [worker, half = fault.span / 2] { worker->consumer.lose_connection(half); });
      }
      return;
    }
    case Fault::Kind::clock_step:
      world_.count(Seen::clock_step);
      return links.process->step_clock(short_retention ? fault.by_ms % 50 : fault.by_ms);
    case Fault::Kind::clock_far: {
      // Servers stamp versions, and nothing is promised of one that is older than the retention.
      if (short_retention && !fault.of_worker) return;
      world_.count(Seen::clock_far);
      Process* const process = links.process;
      // A server that is ahead by the retention takes a token for that of a purged record
      // (docs/use/guarantees.md#in-a-cluster).
      const std::int64_t most_ms = fault.of_worker ? fault.by_ms : settings_.worker.retention.count() / 2;
      const std::int64_t by_ms = std::max<std::int64_t>(std::min(fault.by_ms, most_ms), -3'600'000);
      process->step_clock(by_ms);
      return world_.after(fault.span, nullptr, [process, by_ms] { process->step_clock(-by_ms); });
    }
    default: return;
  }
}

void FaultInjector::strike_store(const Fault& fault) {
  const Microseconds until = world_.now() + fault.span;
  Link& link = *links_of(fault).store;
  StoreServer& store = tiers_.store;
  switch (fault.kind) {
    case Fault::Kind::store_power:
      store.lose_power();
      [[fallthrough]];
    case Fault::Kind::store_outage:
      world_.count(Seen::store_outage);
      store.down_until = until;
      return;
    case Fault::Kind::store_hang:
      world_.count(Seen::store_hang);
      store.hangs_until = until;
      return;
    case Fault::Kind::store_conflicts:
      world_.count(Seen::store_conflicts);
      store.conflicts_until = until;
      return;
    case Fault::Kind::store_fails:
      world_.count(Seen::store_fails);
      store.fails_until = until;
      return;
    case Fault::Kind::store_slow:
      world_.count(Seen::store_slow);
      link.slow_until = until;
      link.slow_by = fault.amount * 60'000;
      return;
    case Fault::Kind::store_answer_lost:
      world_.count(Seen::store_answer_lost);
      link.lose_answers = static_cast<unsigned>(fault.amount);
      return;
    case Fault::Kind::store_request_lost:
      world_.count(Seen::store_request_lost);
      link.lose_requests = static_cast<unsigned>(fault.amount);
      return;
    default: link.cut_until = until;
  }
}

void FaultInjector::strike_cache(const Fault& fault) {
  if (!settings_.with_cache) return;
  const Microseconds until = world_.now() + fault.span;
  Link& link = *links_of(fault).cache;
  CacheServer& cache = tiers_.cache;
  switch (fault.kind) {
    case Fault::Kind::cache_outage:
      world_.count(Seen::cache_outage);
      cache.down_until = until;
      return;
    case Fault::Kind::cache_pause:
      world_.count(Seen::cache_pause);
      cache.paused_until = until;
      return;
    case Fault::Kind::cache_failover:
      world_.count(Seen::cache_failover);
      // The old primary gives up when it has not seen the others for a while.
      return cache.fail_over(fault.amount, fault.span);
    case Fault::Kind::cache_restart:
      world_.count(Seen::cache_restart);
      return cache.restart();
    case Fault::Kind::cache_eviction:
      for (const Key& key : deployment_.keys) {
        world_.count(Seen::cache_eviction);
        cache.primary.remove(key);
      }
      return;
    case Fault::Kind::cache_slow:
      world_.count(Seen::cache_slow);
      link.slow_until = until;
      link.slow_by = fault.amount * 15'000;
      return;
    case Fault::Kind::cache_answer_lost:
      world_.count(Seen::cache_answer_lost);
      link.lose_answers = static_cast<unsigned>(fault.amount);
      return;
    default: link.cut_until = until;
  }
}

void FaultInjector::strike_queue(const Fault& fault) {
  if (!settings_.with_queue) return;
  const Microseconds until = world_.now() + fault.span;
  const auto amount = static_cast<unsigned>(fault.amount);
  Broker& broker = tiers_.broker;
  Broker::Queue& queue = broker.queues[fault.amount % broker.queues.size()];
  switch (fault.kind) {
    case Fault::Kind::queue_blocked:
      world_.count(Seen::queue_blocked);
      broker.blocked_until = until;
      return;
    case Fault::Kind::queue_publisher_lost:
      world_.count(Seen::queue_connection_lost);
      return apis_[fault.process % apis_.size()]->publisher.lose_connection(fault.span);
    case Fault::Kind::queue_consumer_lost:
      world_.count(Seen::queue_connection_lost);
      return workers_[fault.process % workers_.size()]->consumer.lose_connection(fault.span);
    case Fault::Kind::queue_failover:
      world_.count(Seen::queue_failover);
      return broker.fail_over(fault.amount % broker.queues.size(), fault.span);
    case Fault::Kind::queue_unroutable:
      queue.missing_until = until;
      return;
    case Fault::Kind::queue_nack: broker.nacks = amount; return;
    case Fault::Kind::queue_confirm_lost: broker.lost_confirms = amount; return;
    case Fault::Kind::queue_publish_lost: broker.lost_publishes = amount; return;
    case Fault::Kind::queue_reply_lost: broker.lost_replies = amount; return;
    case Fault::Kind::queue_duplicate: broker.duplicates = amount; return;
    case Fault::Kind::queue_reorder: broker.reorders = amount; return;
    case Fault::Kind::queue_slow: {
      world_.count(Seen::queue_slow);
      Link& link = *links_of(fault).queue;
      link.slow_until = until;
      link.slow_by = fault.amount * 60'000;
      return;
    }
    case Fault::Kind::queue_cut: return cut_from_queue(fault);
    default: apis_[fault.process % apis_.size()]->clients.lose_answers = amount;
  }
}

// A connection over which nothing comes any more ends in the end.
void FaultInjector::cut_from_queue(const Fault& fault) {
  world_.count(Seen::queue_connection_lost);
  links_of(fault).queue->cut_until = world_.now() + fault.span;
  const auto lost = [this, &fault] {
    if (fault.of_worker && !workers_.empty()) return workers_[fault.process % workers_.size()]->consumer.lose_connection(500);
    apis_[fault.process % apis_.size()]->publisher.lose_connection(500);
  };
  world_.after(fault.span, nullptr, lost);
}

}  // namespace armazem::sim
