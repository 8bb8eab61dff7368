#include <unistd.h>

#include <memory>
#include <utility>
#include <vector>

#include "app/budgets.h"
#include "app/credentials.h"
#include "app/housekeeping.h"
#include "app/node.h"
#include "app/shared_cache.h"
#include "app/ticker.h"
#include "app/tiers.h"
#include "async/scope.h"
#include "http/server/api.h"
#include "http/server/metrics.h"
#include "http/server/server.h"
#include "io/build_info.h"
#include "io/log.h"
#include "worker/worker.h"

namespace armazem {

Result<void> work(const Settings& settings, const WaitForEnd& wait_for_end) {
  const Result<std::unique_ptr<io::ServerCertificate>> certificate = open_certificate(settings);
  if (!certificate) return fail(certificate.error());
  Runtime runtime(settings, "worker");
  const Result<Tiers> tiers = open_for_worker(settings, runtime);
  if (!tiers) return fail(tiers.error());
  const SharedCache cache(settings, *tiers, runtime);
  Applier applier(*tiers->store, cache.get(), runtime.time);
  Worker worker(*tiers->consumer, applier, *tiers->store, runtime.time, settings.worker);
  Housekeeping housekeeping(*tiers->store, runtime.time, settings);

  const HostNames hosts(settings.hosts);
  Clients clients(runtime.loops);
  admission::Gate gate{settings.memory};
  ConnectionBudget connections = connection_budget(settings, clients, gate);
  http::ServerMetrics metrics(settings.server.threads);
  const Exposition exposition({[&metrics](std::vector<LabelledMetric>& to) { http::report_requests(metrics, to); }});
  Health health(health_checks(*tiers, cache.generations()));
  http::AdminHandlers admin(health, exposition);
  // Without keys: its port is for the monitoring alone.
  http::Api api{
      http::Router(settings.value_bytes_max, runtime.clock, &hosts, nullptr, {.store = false, .pages = false}),
      {},
      admin};
  http::ServerOptions options = settings.server;
  options.certificate = certificate->get();
  const auto server = http::Server::start(std::move(options), runtime.loops, api, connections, gate, metrics);
  if (!server) return fail(server.error());

  const Ticker ticker(runtime.loops[0], runtime.time,
                      [&housekeeping](TaskScope& scope, MonotonicTime now) { housekeeping.tick(scope, now); });
  BackgroundTasks running;
  running.start(runtime.loops[0], worker.run());
  log::info("working", {{"address", settings.server.address},
                        {"port", (*server)->listener().port()},
                        {"lanes_max", settings.worker.lanes_max},
                        {"cache", settings.cache_url.empty() ? "none" : "redis"},
                        {"version", build::version},
                        {"commit", build::commit},
                        {"pid", ::getpid()}});
  wait_for_end([&](bool force) { reload(certificate->get(), "certificate and key", force); });
  health.set_stopping();
  worker.stop();  // finishes the current batches and returns all other messages to the queue
  running.wait();
  return {};
}

}  // namespace armazem
