#include "app/node.h"

#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <thread>
#include <utility>

#include "access/access.h"
#include "access/key_ring.h"
#include "app/budgets.h"
#include "app/clock_check.h"
#include "app/credentials.h"
#include "app/housekeeping.h"
#include "app/length_metrics.h"
#include "app/machine_sizes.h"
#include "app/open_ports.h"
#include "app/redis_server.h"
#include "app/redis_server_settings.h"
#include "app/redundancy_watch.h"
#include "app/shared_cache.h"
#include "app/ticker.h"
#include "app/tiers.h"
#include "async/scope.h"
#include "drop_in/dump_saver.h"
#include "http/server/api.h"
#include "http/server/metrics.h"
#include "http/server/server.h"
#include "io/build_info.h"
#include "io/log.h"
#include "monitoring/overview.h"
#include "resp/flushes/flush_relay.h"
#include "resp/introspection/introspection.h"
#include "resp/pubsub/broker.h"
#include "resp/server.h"
#include "resp/tracking/tracking_hub.h"
#include "service/hand_over.h"
#include "service/lister.h"
#include "service/waiter_counts.h"
#include "service/waiter_lines.h"

namespace armazem {
namespace {

CommandKinds command_kinds() {
  CommandKinds kinds;
  for (const resp::Command& command : resp::all_commands()) {
    if (!command.has_keys() && command.exclusive == nullptr) continue;
    kinds.emplace(command.name, command.writes() ? CommandKind::write : CommandKind::read);
  }
  return kinds;
}

constexpr std::size_t admin_connections_max = 256;  // enough for a browser and a few scrapers

// If the store does not answer in this time at the end, another process takes over the leased entries of this one.
constexpr std::chrono::seconds lease_release_timeout{3};

HandOverOptions hand_over_options(const Settings& settings) {
  HandOverOptions options;
  options.lease.is_alone = settings.store != StoreKind::sql;
  options.on_drop = [](std::uint64_t elements) {
    log::warn("elements of blocking pops could not return, because their key has another type now",
              {{"elements", elements}});
  };
  return options;
}

// The first one also has the Unix socket.
std::vector<ListenerOptions> redis_listener_options(const Settings& settings) {
  ListenerOptions options{settings.server.address, settings.redis_port.value_or(0), settings.redis_socket,
                          settings.leaves_core_to_local_clients, settings.redis_port.has_value()};
  if (!settings.as_redis) return {options};
  options.only_its_family = true;
  options.socket_mode = settings.as_redis->socket_mode;
  std::vector<ListenerOptions> all;
  for (const drop_in::BindAddress& one : settings.as_redis->addresses) {
    options.address = one.address;
    all.push_back(options);
    options.socket_path.clear();
  }
  return all;
}

template <class T>
Task<void> warn_if_failed(Task<Result<T>> work, std::string_view message) {
  const Result<T> done = co_await std::move(work);
  if (!done) log::warn(message, {{"error", done.error().message}});
}

// What `armazem serve` consists of. Members are destroyed from the last to the first.
struct ServerNode {
  const Settings& settings;
  Runtime& runtime;
  Tiers tiers;
  const io::ServerCertificate* const certificate;  // nullptr: plain HTTP
  const KeyRing* const keys;                       // nullptr: no API keys
  Password* const password;                        // nullptr: none

  const HostNames hosts{settings.hosts};
  Access access{keys, settings.access, runtime.time, password};
  RandomOpIds ops = {};
  const SharedCache cache{settings, tiers, runtime};
  Applier applier{*tiers.store, cache.get(), runtime.time};
  GroupCommit group_commit{applier, *tiers.write_executor, runtime.time, settings.group_commit};
  const std::unique_ptr<Enqueuer> enqueuer =  // nullptr: no queue
      tiers.publisher ? std::make_unique<Enqueuer>(*tiers.publisher, runtime.loops[0], runtime.time, settings.enqueuer)
                      : nullptr;
  Reader reader{*tiers.store, cache.get(), runtime.time, settings.reader};
  Lister lister{*tiers.store, runtime.time, cache.get()};
  Writer writer{group_commit, enqueuer.get(), runtime.clock, ops, runtime.time, settings.writer, cache.generations()};
  Transactor transactor{*tiers.store, group_commit, runtime.clock, runtime.time};
  // HTTP's requests wait through a failover. The Redis port has its own rule for that (resp/session/store_wait.h).
  Lister http_lister{*tiers.store, runtime.time, cache.get(), {.failover_wait = settings.writer.failover_wait}};
  Transactor http_transactor{*tiers.store, group_commit, runtime.clock, runtime.time, settings.writer.failover_wait};
  const std::unique_ptr<QueueBarrier> barrier =
      enqueuer ? std::make_unique<QueueBarrier>(*enqueuer, runtime.clock, ops) : nullptr;
  Operations operations{*tiers.store, runtime.time, settings.operations, cache.get()};
  Housekeeping housekeeping{*tiers.store, runtime.time, settings};
  ClockCheck clock_check{*tiers.store, runtime.time, runtime.bounds};
  ChangeHub changes{*tiers.changes, runtime.loops[0], runtime.time, http::change_event, settings.changes};
  WaiterLines waiters{*tiers.feed};
  WaiterCounts waiter_counts{waiters, transactor, runtime.time, settings.store == StoreKind::sql};
  LengthMetrics length_metrics{settings.length_metrics, transactor, runtime.time};

  // Shared by all listeners for values, so that one client has one share of every limit.
  Clients clients{runtime.loops};
  admission::Gate gate{memory_options()};
  ConnectionBudget connections = connection_budget(settings, clients, gate);
  // Apart, so that an administrator is served when an address has used up its share.
  Clients admin_clients{runtime.loops};
  ConnectionBudget admin_connections{admin_clients, admin_connections_max, 0, settings.server.trusted_proxies};

  http::ServerMetrics metrics{settings.server.threads};
  http::ServerMetrics admin_metrics{settings.server.threads};  // separate: admin requests are not load of the service
  SlowRequests slow_requests{settings.slow_log};
  resp::ServerMetrics redis_metrics{settings.server.threads};
  RedundancyWatch redundancy{settings};
  const Exposition exposition{{[this](std::vector<LabelledMetric>& to) {
    http::report_requests(metrics, to);
    if (settings.speaks_redis()) resp::report_commands(redis_metrics, to);
    redundancy.report(to);
    length_metrics.report(to);
  }}};
  Health health{health_checks(tiers, cache.generations())};
  Overview overview{overview_options(), command_kinds(),  health,      exposition,
                    slow_requests,      runtime.loops[0], runtime.time};
  http::AdminHandlers admin_handlers{health, exposition, &overview};
  Reading clock_lead{"armazem_clock_skew_seconds", "How far the hybrid clock is ahead of the wall clock.",
                     [this] { return static_cast<double>(runtime.clock.lead_ms()) / 1000; }};

  const bool separate_admin = !settings.admin_address.empty();
  std::atomic<std::uint16_t> main_port{0};  // for links between the consoles of both listeners; 0: not open yet
  std::atomic<std::uint16_t> admin_port{0};
  http::Api api{http::Router(settings.value_bytes_max, runtime.clock, access.needs_keys() ? nullptr : &hosts, &access,
                             {.metrics = !separate_admin, .other_port = separate_admin ? &admin_port : nullptr}),
                {.reader = &reader,
                 .writer = &writer,
                 .transactor = &http_transactor,
                 .ops = &ops,
                 .barrier = barrier.get(),
                 .lister = &http_lister,
                 .operations = &operations,
                 .changes = &changes,
                 .waiters = &waiter_counts,
                 .clock = &runtime.clock,
                 .value_bytes_max = settings.value_bytes_max,
                 .store_timeout = settings.store_timeout,
                 .mark_restore_point = restore_marker()},
                admin_handlers};
  // Beyond loopback it needs the same API keys.
  const bool admin_needs_key = access.needs_keys() && is_beyond_loopback(settings.admin_address);
  http::Api admin_api{http::Router(settings.value_bytes_max, runtime.clock, admin_needs_key ? nullptr : &hosts,
                                   admin_needs_key ? &access : nullptr, {.store = false, .other_port = &main_port}),
                      {},
                      admin_handlers};
  resp::ScriptStore scripts{transactor};
  const std::shared_ptr<resp::RunningScripts> running_scripts = std::make_shared<resp::RunningScripts>();
  const std::shared_ptr<resp::PopGate> pop_gate = std::make_shared<resp::PopGate>();
  const std::unique_ptr<resp::Broker> broker =  // It is null without the Redis port.
      settings.speaks_redis() ? std::make_unique<resp::Broker>(runtime.loops, *tiers.feed, transactor, runtime.time,
                                                               settings.store == StoreKind::sql)
                              : nullptr;
  HandOver hand_over{transactor, runtime.time, hand_over_options(settings)};
  const std::unique_ptr<drop_in::DumpSaver> saver = settings.as_redis ? make_saver() : nullptr;
  resp::FlushRelay flush_relay{transactor, lister};
  resp::Introspection introspection{runtime.loops, lister, runtime.time, redis_metrics, introspection_options()};
  resp::TrackingHub tracking{runtime.loops, *tiers.feed, transactor, introspection.connections};
  resp::Server redis{redis_services(), redis_options(), redis_metrics};
  std::unique_ptr<Ticker> ticker = nullptr;
  OpenPorts open_ports{settings.authenticates(), {}};
  std::vector<std::unique_ptr<Listener>> redis_listeners = {};
  std::unique_ptr<http::Server> admin_server = nullptr;
  std::unique_ptr<http::Server> server = nullptr;  // See RedisServerSettings::serves_http.

  // Finishes waiting writes. The enqueuer first, because group commit takes the writes that the queue does not.
  ~ServerNode() {
    if (enqueuer) enqueuer->close();
    group_commit.close();
    ticker.reset();  // not before: the writes that waited have deadlines
    changes.close();
    runtime.replies.set_target(nullptr);
  }

  void tick(TaskScope& scope, MonotonicTime now) {
    settings.memory.release_freed_memory();
    group_commit.expire(now);
    if (enqueuer) enqueuer->expire(now);
    changes.expire(now);
    clock_check.tick(scope, now);
    if (broker) broker->tick(scope, now);
    if (settings.speaks_redis()) hand_over.tick(scope, now);
    if (settings.speaks_redis()) introspection.tick(scope, now);
    if (settings.speaks_redis()) tracking.tick(scope, now, housekeeping.sweep_is_failing());
    if (settings.speaks_redis()) waiter_counts.tick(scope, now);
    if (settings.store == StoreKind::sql) running_scripts->tick(scope, transactor);
    if (settings.store == StoreKind::sql && settings.speaks_redis()) flush_relay.tick(scope, now);
    length_metrics.tick(scope, now);
    // With a queue, the workers do this. But a client's cache must hear of an expiry even if no worker runs.
    if (!enqueuer) housekeeping.tick(scope, now);
    else if (tracking.totals.trackers > 0) housekeeping.sweep(scope, now);
  }

  std::unique_ptr<drop_in::DumpSaver> make_saver() {
    const auto settle = [this] {
      return run_at(runtime.loops[0],
                    hand_over.flush(Deadline::after(runtime.time.now(), settings.redis_store_timeout)));
    };
    return std::make_unique<drop_in::DumpSaver>(
        *tiers.store, *tiers.changes,
        drop_in::SaverOptions{settings.as_redis->files, settings.rocksdb.path, tiers.kept_free_bytes, settle,
                              [this] { return broker->settings().values(); }});
  }

  MarkRestorePoint restore_marker() {
    return [this] { return tiers.archiver ? tiers.archiver->mark() : std::nullopt; };
  }

  OverviewOptions overview_options() {
    OverviewOptions options = settings.overview;
    options.risks = [this] {
      std::vector<Risk> risks = redundancy.risks();
      if (auto trouble = tiers.archiver ? tiers.archiver->trouble() : std::nullopt) {
        risks.push_back({"store", "archive", true, std::move(*trouble), "'armazem doctor' shows what can be restored"});
      }
      return risks;
    };
    return options;
  }

  resp::IntrospectionOptions introspection_options() {
    resp::IntrospectionOptions options{connections.places.max(), settings.slow_log, settings.store == StoreKind::sql};
    options.ledger = tiers.ledger;
    options.syncs_each_write = settings.rocksdb.syncs_each_write();
    if (settings.store == StoreKind::rocksdb) {
      options.accepts_writes = [] { return metric_value("armazem_store_healthy") > 0; };
    }
    return options;
  }

  admission::MemoryOptions memory_options() {
    admission::MemoryOptions options = settings.memory;
    options.store_backlog = [this] { return tiers.store->backlog(); };
    options.count_connections = [this] { return connections.places.used(); };
    return options;
  }

  resp::Services redis_services() {
    resp::Services services{
        transactor, *tiers.feed, lister, scripts, access, clients, gate, runtime.time, settings.value_bytes_max};
    services.is_alone = settings.store != StoreKind::sql;
    services.store_timeout = settings.redis_store_timeout;
    services.flush_relay = services.is_alone ? nullptr : &flush_relay;
    services.broker = broker.get();
    services.introspection = &introspection;
    services.tracking = &tracking;
    services.saver = saver.get();
    services.waiters = &waiters;
    services.hand_over = settings.redis_pop_at_most_once ? nullptr : &hand_over;
    services.running_scripts = running_scripts;
    services.pop_gate = pop_gate;
    services.script_time = settings.script_time;
    services.may_flush_database_0 = settings.redis_allow_flush;
    services.mark_restore_point = restore_marker();
    return services;
  }

  resp::ServerOptions redis_options() {
    const http::ServerOptions& same = settings.server;
    return {certificate,
            settings.slow_log.count() > 0 ? &slow_requests : nullptr,
            same.trusted_proxies,
            same.header_timeout,
            same.body_timeout,
            same.idle_timeout,
            same.write_timeout,
            connections.places.client_max()};
  }

  Result<void> listen_for_redis() {
    io::run_to_end(runtime.loops[0], broker->settings().refresh());
    // After a crash, the first client finds the unfinished pops in their places again.
    if (settings.store != StoreKind::sql) {
      io::run_to_end(runtime.loops[0], warn_if_failed(hand_over.recover(), "blocking pops could not be undone yet"));
    }
    if (settings.as_redis) {
      const Deadline deadline = Deadline::after(runtime.time.now(), settings.store_timeout);
      io::run_to_end(runtime.loops[0],
                     warn_if_failed(broker->settings().change(settings.as_redis->live_settings, deadline),
                                    "notify-keyspace-events could not be set"));
    }
    for (const ListenerOptions& options : redis_listener_options(settings)) {
      if (auto added = add_redis_listener(options); !added) return added;
    }
    return {};
  }

  Result<void> add_redis_listener(ListenerOptions options) {
    if (!redis_listeners.empty()) options.port = redis_listeners.front()->port();
    auto started = Listener::start(options, runtime.loops, connections, redis);
    const char* const flags = settings.redis_socket.empty() ? "--redis-port" : "--redis-port, --redis-socket";
    if (!started)
      return fail(std::move(started.error()).with_context(settings.as_redis ? "port, bind, unixsocket" : flags));
    redis_listeners.push_back(std::move(*started));
    if (!options.socket_path.empty()) log::info("Redis socket", {{"path", options.socket_path}});
    if (!options.has_port) return {};
    open_ports.addresses.push_back({options.address, redis_listeners.back()->port()});
    log::info("Redis protocol", {{"address", options.address}, {"port", redis_listeners.back()->port()}});
    return {};
  }

  // Before the first write is stamped.
  void check_clock() {
    BackgroundTasks checking;
    checking.start(runtime.loops[0], clock_check.run());
    checking.wait();
  }

  // The other listeners first: when HTTP is served, their addresses are known to work.
  Result<void> listen() {
    runtime.replies.set_target(enqueuer.get());
    if (settings.store != StoreKind::sql) gate.closed_clients.turn_on([this] { return group_commit.paused_time(); });
    http::ServerOptions options = settings.server;
    options.certificate = certificate;
    options.store_timeout = settings.store_timeout;
    if (separate_admin) {
      http::ServerOptions admin = options;
      admin.cors_origins.clear();
      admin.orders_writes = false;
      admin.address = settings.admin_address;
      admin.port = settings.admin_port;
      admin.socket_path.clear();
      auto started = http::Server::start(admin, runtime.loops, admin_api, admin_connections, gate, admin_metrics);
      if (!started) return fail(std::move(started.error()).with_context("--admin-listen"));
      admin_server = std::move(*started);
      admin_port = admin_server->listener().port();
      open_ports.addresses.push_back({admin.address, admin_port});
      log::info("administration", {{"address", settings.admin_address}, {"port", admin_server->listener().port()}});
    }
    if (auto listening = settings.speaks_redis() ? listen_for_redis() : Result<void>(); !listening) {
      return listening;
    }
    if (settings.slow_log.count() > 0) options.slow_requests = &slow_requests;
    if (!settings.as_redis || settings.as_redis->serves_http) {
      auto started = http::Server::start(options, runtime.loops, api, connections, gate, metrics);
      if (!started) return fail(std::move(started.error()));
      server = std::move(*started);
      main_port = server->listener().port();
      open_ports.addresses.push_back({options.address, main_port});
    }
    note_open_ports(settings, open_ports);
    note_http_port(settings, main_port);
    ticker = std::make_unique<Ticker>(runtime.loops[0], runtime.time,
                                      [this](TaskScope& scope, MonotonicTime now) { tick(scope, now); });
    return {};
  }

  // Serves all other commands until the last popped job has had its time. Returns what is left of --grace.
  std::chrono::milliseconds end_pops() {
    pop_gate->close();
    const MonotonicTime begun = MonotonicClock::now();
    const auto end = [&] { return std::min(pop_gate->last_pop() + resp::hand_over_grace, begun + settings.grace / 2); };
    while (MonotonicClock::now() < end()) std::this_thread::sleep_until(end());
    return settings.grace - std::chrono::floor<std::chrono::milliseconds>(MonotonicClock::now() - begun);
  }

  // Serves everything for the time of --drain, but /health/ready returns 503 and each answer closes its connection.
  // Then ends the blocking pops. Then accepts no more connections and lets running requests end within --grace.
  void stop() {
    health.set_stopping();
    if (server && settings.drain.count() > 0) {
      server->listener().drain();
      std::this_thread::sleep_for(settings.drain);
    }
    const std::chrono::milliseconds grace = end_pops();
    if (enqueuer) enqueuer->stop_waiting();
    ticker->hurry();
    flush_relay.stop(MonotonicClock::now() + grace);
    for (const auto& listener : redis_listeners) listener->begin_stop(grace);
    std::size_t cut = server ? server->listener().stop(grace) : 0;
    for (const auto& listener : redis_listeners) cut += listener->join();
    const Deadline deadline = Deadline::after(runtime.time.now(), lease_release_timeout);
    io::run_to_end(runtime.loops[0], warn_if_failed(hand_over.close(deadline), "the last blocking pops may repeat"));
    if (broker) {
      io::run_to_end(runtime.loops[0], broker->counts().release(deadline));
      io::run_to_end(runtime.loops[0], waiter_counts.release(deadline));
    }
    if (admin_server) admin_server->listener().stop(std::chrono::milliseconds(0));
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

void warn_about_little_memory() {
  const std::size_t bytes = usable_memory();
  if (bytes < memory_bytes_min) {
    log::warn("there is too little memory, so the system may kill the server under load: raise the container's limit",
              {{"bytes", bytes}, {"minimum", memory_bytes_min}});
  }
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
                          {"has_password", settings.has_password()},
                          {"threads", settings.server.threads},
                          {"version", build::version},
                          {"commit", build::commit},
                          {"pid", ::getpid()}});
}

}  // namespace

Result<void> serve(const Settings& settings, const WaitForEnd& wait_for_end) {
  const Result<std::unique_ptr<io::ServerCertificate>> certificate = open_certificate(settings);
  if (!certificate) return fail(certificate.error());
  const Result<std::unique_ptr<KeyRing>> keys = open_keys(settings);
  if (!keys) return fail(keys.error());
  const Result<std::unique_ptr<Password>> password = open_password(settings);
  if (!password) return fail(password.error());
  // An empty directory has nothing to convert, and may restore while its predecessor still has the ports.
  if (std::error_code unknown; std::filesystem::exists(settings.rocksdb.path + "/CURRENT", unknown)) {
    if (Result<void> free = check_ports_are_free(settings); !free) return free;
  }
  warn_about_little_memory();
  Runtime runtime(settings, "http");
  Result<Tiers> tiers = open_for_server(settings, runtime);
  if (!tiers) return fail(std::move(tiers.error()));
  ServerNode node{settings, runtime, std::move(*tiers), certificate->get(), keys->get(), password->get()};
  node.check_clock();
  if (Result<void> listening = node.listen(); !listening) return listening;
  warn_about_open_data(settings);
  if (node.server) log_start(settings, node.server->listener().port());
  const int signal = wait_for_end([&](bool force) {
    reload(certificate->get(), "certificate and key", force);
    reload(keys->get(), "API keys", force);
  });
  node.stop();
  if (node.tiers.archiver) node.tiers.archiver->note_clean_stop();
  return node.saver ? node.saver->save_at_stop(signal) : Result<void>();
}

}  // namespace armazem
