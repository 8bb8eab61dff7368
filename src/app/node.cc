#include "app/node.h"

#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <iomanip>
#include <sstream>
#include <thread>
#include <utility>

#include "app/housekeeping.h"
#include "app/tiers.h"
#include "async/scope.h"
#include "http/access/access.h"
#include "http/access/key_ring.h"
#include "http/server/api.h"
#include "http/server/metrics.h"
#include "http/server/server.h"
#include "io/build_info.h"
#include "io/log.h"
#include "service/lister.h"
#include "worker/worker.h"

namespace armazem {
namespace {

// The memory for request bodies and answers of all clients. The largest value must fit in base64, for imports and
// exports.
http::Budgets request_budgets(const Settings& settings) {
  const std::size_t largest = 2 * settings.value_bytes_max;
  return {http::Budget::of_requests(settings.server.inflight_body_bytes_max, largest),
          http::Budget::of_requests(settings.server.answer_bytes_max, largest)};
}

// nullptr without --tls-certificate.
Result<std::unique_ptr<io::ServerCertificate>> open_certificate(const Settings& settings) {
  if (settings.tls_certificate.empty()) return std::unique_ptr<io::ServerCertificate>();
  auto opened = io::ServerCertificate::open(settings.tls_certificate, settings.tls_key);
  if (!opened) return fail(std::move(opened.error()).with_context("--tls-certificate, --tls-key"));
  return opened;
}

// nullptr without --keys.
Result<std::unique_ptr<KeyRing>> open_keys(const Settings& settings) {
  if (settings.keys_file.empty()) return std::unique_ptr<KeyRing>();
  auto opened = KeyRing::open(settings.keys_file);
  if (!opened) return fail(std::move(opened.error()).with_context("--keys"));
  return opened;
}

// Reads the files again if they have changed, or always with `force`, and logs the result. They may be missing.
void reload(Reloadable* files, std::string_view name, bool force) {
  if (files == nullptr) return;
  Result<bool> read = true;
  if (!force) read = files->reload_if_changed();
  else if (Result<void> done = files->reload(); !done) read = fail(std::move(done.error()));
  if (!read) {
    log::error(std::string(name) + ": cannot be used, so the old content stays in force",
               {{"event", "access"}, {"reason", read.error().message}});
  } else if (*read) {
    log::info(std::string(name) + ": reloaded", {{"event", "access"}});
  }
}

// ---- armazem serve

// What `armazem serve` consists of. Members are destroyed from the last to the first.
struct ServerNode {
  const Settings& settings;
  Runtime& runtime;
  Tiers tiers;
  const io::ServerCertificate* const certificate;  // nullptr: plain HTTP
  const KeyRing* const keys;                       // nullptr: no API keys

  const http::HostNames hosts{settings.hosts};
  http::Access access{keys, settings.access, runtime.time};
  RandomOpIds ops = {};
  Applier applier{*tiers.store, tiers.cache.get(), runtime.time};
  GroupCommit group_commit{applier, *tiers.write_executor, runtime.time, settings.group_commit};
  const std::unique_ptr<Enqueuer> enqueuer =  // nullptr: no queue
      tiers.publisher ? std::make_unique<Enqueuer>(*tiers.publisher, runtime.loops[0], runtime.time, settings.enqueuer)
                      : nullptr;
  Reader reader{*tiers.store, tiers.cache.get(), runtime.time, settings.reader};
  Lister lister{*tiers.store, runtime.time};
  Writer writer{group_commit, enqueuer.get(), runtime.clock, ops, runtime.time, settings.writer};
  Transactor transactor{*tiers.store, group_commit, runtime.clock, runtime.time};
  const std::unique_ptr<QueueBarrier> barrier =
      enqueuer ? std::make_unique<QueueBarrier>(*enqueuer, runtime.clock, ops) : nullptr;
  Operations operations{*tiers.store, runtime.time, settings.operations};
  Housekeeping housekeeping{*tiers.store, runtime.time, settings};
  ChangeHub changes{*tiers.changes, runtime.loops[0], runtime.time, http::change_event, settings.changes};

  http::Budgets budgets = request_budgets(settings);
  http::ServerMetrics metrics{settings.server.threads};
  http::ServerMetrics admin_metrics{settings.server.threads};  // separate: admin requests are not load of the service
  http::SlowRequests slow_requests{settings.slow_log};
  http::AdminHandlers admin_handlers{
      health_checks(tiers), metrics,
      [this](const http::Request& request, http::Response& response) { return overview.show(request, response); }};
  http::Overview overview{settings.overview, admin_handlers, metrics, slow_requests, runtime.loops[0], runtime.time};
  Reading clock_lead{"armazem_clock_skew_seconds", "How far the hybrid clock is ahead of the wall clock.",
                     [this] { return static_cast<double>(runtime.clock.lead_ms()) / 1000; }};

  const bool separate_admin = !settings.admin_address.empty();
  std::atomic<std::uint16_t> main_port{0};  // for links between the consoles of both listeners; 0: not open yet
  std::atomic<std::uint16_t> admin_port{0};
  http::Api api{http::Router(settings.value_bytes_max, runtime.clock, keys == nullptr ? &hosts : nullptr, &access,
                             {.metrics = !separate_admin, .other_port = separate_admin ? &admin_port : nullptr}),
                {.reader = &reader,
                 .writer = &writer,
                 .transactor = &transactor,
                 .ops = &ops,
                 .barrier = barrier.get(),
                 .lister = &lister,
                 .operations = &operations,
                 .changes = &changes,
                 .clock = &runtime.clock,
                 .value_bytes_max = settings.value_bytes_max,
                 .store_timeout = settings.store_timeout},
                admin_handlers,
                [this](TaskScope& scope, MonotonicTime now) { tick(scope, now); }};
  // Beyond loopback it needs the same API keys.
  const bool admin_needs_key = keys != nullptr && is_beyond_loopback(settings.admin_address);
  http::Api admin_api{http::Router(settings.value_bytes_max, runtime.clock, admin_needs_key ? nullptr : &hosts,
                                   admin_needs_key ? &access : nullptr, {.store = false, .other_port = &main_port}),
                      {},
                      admin_handlers};
  std::unique_ptr<http::Server> admin_server = nullptr;
  std::unique_ptr<http::Server> server = nullptr;
  std::size_t freed_before = 0;  // at the last look: bytes of large bodies and answers, since the start
  std::size_t freed_at_trimming = 0;

  // Finishes waiting writes. The enqueuer first, because group commit takes the writes that the queue does not.
  ~ServerNode() {
    if (enqueuer) enqueuer->close();
    group_commit.close();
    changes.close();
    runtime.replies.set_target(nullptr);
  }

  void tick(TaskScope& scope, MonotonicTime now) {
    group_commit.expire(now);
    if (enqueuer) enqueuer->expire(now);
    changes.expire(now);
    if (!enqueuer) housekeeping.tick(scope, now);  // with a queue, the workers do it
  }

  // The admin listener first: when values are served, its address is known to work.
  Result<void> listen() {
    runtime.replies.set_target(enqueuer.get());
    http::ServerOptions options = settings.server;
    options.certificate = certificate;
    if (separate_admin) {
      http::ServerOptions admin = options;
      admin.cors_origins.clear();
      admin.address = settings.admin_address;
      admin.port = settings.admin_port;
      admin.socket_path.clear();
      admin.connections_max = 256;  // enough for a browser and a few scrapers
      admin.connections_per_address_max = 0;
      auto started = http::Server::start(admin, runtime.loops, admin_api, budgets, admin_metrics);
      if (!started) return fail(std::move(started.error()).with_context("--admin-listen"));
      admin_server = std::move(*started);
      admin_port = admin_server->port();
      log::info("administration", {{"address", settings.admin_address}, {"port", admin_server->port()}});
    }
    if (settings.slow_log.count() > 0) options.slow_requests = &slow_requests;
    auto started = http::Server::start(options, runtime.loops, api, budgets, metrics);
    if (!started) return fail(std::move(started.error()));
    server = std::move(*started);
    main_port = server->port();
    return {};
  }

  // Returns freed memory to the system when large requests have ended; glibc keeps it otherwise. Each thread's own heap
  // may still keep some MiB.
  void release_memory() {
    const std::size_t freed = budgets.bodies.given_back() + budgets.answers.given_back();
    // While large requests come and go, they use the freed memory again.
    const bool quiet = freed == std::exchange(freed_before, freed);
    if (quiet && std::exchange(freed_at_trimming, freed) != freed) ::malloc_trim(0);
  }

  // Serves everything for the time of --drain, but /health/ready returns 503 and each answer closes its connection.
  // Then accepts no more connections and lets running requests end within --grace.
  void stop() {
    admin_handlers.set_stopping();
    if (settings.drain.count() > 0) {
      server->drain();
      std::this_thread::sleep_for(settings.drain);
    }
    if (enqueuer) enqueuer->stop_waiting();
    const std::size_t cut = server->stop(settings.grace);
    if (admin_server) admin_server->stop(std::chrono::milliseconds(0));
    if (cut > 0) log::warn("connections were cut at the end of the grace time", {{"connections", cut}});
  }
};

// An older version, or its owner, may have created the directory with other rights.
void warn_about_open_data(const Settings& settings) {
  struct stat found{};
  if (settings.store != StoreKind::rocksdb || ::stat(settings.rocksdb.path.c_str(), &found) != 0) return;
  if ((found.st_mode & S_IXOTH) == 0) return;
  log::warn("other users of this machine may read all values: chmod 700 the data directory",
            {{"data", settings.rocksdb.path}});
}

void log_start(const Settings& settings, std::uint16_t port) {
  const std::string scheme = settings.tls_certificate.empty() ? "http://" : "https://";
  const StoreKind store = settings.store;
  log::info("listening", {{"address", settings.server.address},
                          {"port", port},
                          {"url", scheme + io::HostPort{settings.server.address, port}.text()},
                          {"store", store == StoreKind::sql      ? "sql"
                                    : store == StoreKind::memory ? "memory"
                                                                 : "rocksdb"},
                          {"data", store == StoreKind::rocksdb ? settings.rocksdb.path : ""},
                          {"cache", settings.cache_url.empty() ? "none" : "redis"},
                          {"queue", settings.has_queue() ? "rabbitmq" : "none"},
                          {"keys", settings.keys_file.empty() ? "none" : settings.keys_file},
                          {"threads", settings.server.threads},
                          {"version", build::version},
                          {"commit", build::commit},
                          {"pid", ::getpid()}});
}

// ---- armazem worker

Task<void> keep_house(TaskScope& scope, Housekeeping& housekeeping, const TimeSource& time, const bool& stopping) {
  constexpr std::chrono::milliseconds interval{200};
  while (!stopping) {
    housekeeping.tick(scope, time.now());
    co_await sleep_until(time.now() + interval);
  }
}

Task<void> run_worker(io::IoLoop& loop, Worker& worker, Housekeeping& housekeeping, const TimeSource& time) {
  TaskScope scope(loop);
  bool stopping = false;
  scope.spawn(keep_house(scope, housekeeping, time, stopping));
  co_await worker.run();
  stopping = true;
  co_await scope.join();
}

}  // namespace

Result<void> serve(const Settings& settings, const WaitForEnd& wait_for_end) {
  const Result<std::unique_ptr<io::ServerCertificate>> certificate = open_certificate(settings);
  if (!certificate) return fail(certificate.error());
  const Result<std::unique_ptr<KeyRing>> keys = open_keys(settings);
  if (!keys) return fail(keys.error());
  Runtime runtime(settings, "http");
  Result<Tiers> tiers = open_for_server(settings, runtime);
  if (!tiers) return fail(std::move(tiers.error()));
  ServerNode node{settings, runtime, std::move(*tiers), certificate->get(), keys->get()};
  if (Result<void> listening = node.listen(); !listening) return listening;
  warn_about_open_data(settings);
  log_start(settings, node.server->port());
  wait_for_end([&](bool force) {
    reload(certificate->get(), "certificate and key", force);
    reload(keys->get(), "API keys", force);
    node.release_memory();
  });
  node.stop();
  return {};
}

Result<void> work(const Settings& settings, const WaitForEnd& wait_for_end) {
  const Result<std::unique_ptr<io::ServerCertificate>> certificate = open_certificate(settings);
  if (!certificate) return fail(certificate.error());
  Runtime runtime(settings, "worker");
  const Result<Tiers> tiers = open_for_worker(settings, runtime);
  if (!tiers) return fail(tiers.error());
  Applier applier(*tiers->store, tiers->cache.get(), runtime.time);
  Worker worker(*tiers->consumer, applier, *tiers->store, runtime.time, settings.worker);
  Housekeeping housekeeping(*tiers->store, runtime.time, settings);

  const http::HostNames hosts(settings.hosts);
  http::Budgets budgets = request_budgets(settings);
  http::ServerMetrics metrics(settings.server.threads);
  http::AdminHandlers admin(health_checks(*tiers), metrics);
  // Without keys: its port is for the monitoring alone.
  http::Api api{
      http::Router(settings.value_bytes_max, runtime.clock, &hosts, nullptr, {.store = false, .pages = false}),
      {},
      admin};
  http::ServerOptions options = settings.server;
  options.certificate = certificate->get();
  const auto server = http::Server::start(std::move(options), runtime.loops, api, budgets, metrics);
  if (!server) return fail(server.error());

  BackgroundTasks running;
  running.start(runtime.loops[0], run_worker(runtime.loops[0], worker, housekeeping, runtime.time));
  log::info("working", {{"address", settings.server.address},
                        {"port", (*server)->port()},
                        {"lanes_max", settings.worker.lanes_max},
                        {"cache", settings.cache_url.empty() ? "none" : "redis"},
                        {"version", build::version},
                        {"commit", build::commit},
                        {"pid", ::getpid()}});
  wait_for_end([&](bool force) { reload(certificate->get(), "certificate and key", force); });
  admin.set_stopping();
  worker.stop();  // finishes the current batches and returns all other messages to the queue
  running.wait();
  return {};
}

// ---- Memory

std::string memory_as_text(const Settings& settings) {
  constexpr std::size_t program_bytes = std::size_t{64} << 20;
  const http::Budgets budgets = request_budgets(settings);
  const std::size_t page = limits::scan_bytes_max + settings.value_bytes_max;
  const std::pair<std::size_t, std::string_view> parts[] = {
      {program_bytes, "the program, its threads and pages"},
      {settings.store == StoreKind::rocksdb ? settings.rocksdb.block_cache_bytes : 0,
       "blocks and write buffers of the store (--block-cache)"},
      {settings.group_commit.pending_bytes_max,
       "writes that wait for the store (grows with --value-max and --inflight-bytes)"},
      {4 * settings.group_commit.transaction_bytes_max,
       "values that a batch of transactions reads and writes (grows with --value-max)"},
      {2 * budgets.bodies.max(), "request bodies, twice while they are read (--inflight-bytes)"},
      {budgets.answers.max(), "answers that clients have not received yet (--answer-bytes)"},
      {ListerOptions().pages_max * page, "pages of lists (grows with --value-max)"},
      {settings.server.connections_max * http::connection_bytes_max,
       "headers and small answers of connections (--max-connections)"},
  };
  std::ostringstream text;
  std::size_t total = 0;
  constexpr int column = 14;  // for the digits of 99 TB
  for (const auto& [bytes, what] : parts) {
    text << std::setw(column) << bytes << "  " << what << '\n';
    total += bytes;
  }
  text << std::setw(column) << total << "  total\n";
  return text.str();
}

}  // namespace armazem
