#include "app/tiers.h"
#include "app/machine_sizes.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <thread>
#include <utility>

#include "adapters/bucket/directory_bucket.h"
#include "adapters/bucket/s3_bucket.h"
#include "adapters/memory/memory_store.h"
#include "adapters/postgres/postgres_store.h"
#include "adapters/rabbitmq/rabbitmq_queue.h"
#include "adapters/redis/redis_cache.h"
#include "adapters/rocksdb/rocksdb_store.h"
#include "adapters/rocksdb/sorted_database.h"
#include "app/archiving.h"
#include "app/data_limit.h"
#include "app/drivers.h"
#include "io/log.h"

namespace armazem {
namespace {

// `writes`: where group commit runs best.
template <class Adapter>
Tiers tiers_of(std::unique_ptr<Adapter> store, Executor& writes) {
  Tiers tiers;
  tiers.changes = store.get();
  tiers.feed = &store->feed();
  tiers.write_executor = &writes;
  tiers.store = std::move(store);
  return tiers;
}

#if ARMAZEM_CLUSTER_DRIVERS
Result<Tiers> open_sql(const Settings& settings, io::LoopGroup& loops) {
  Result<std::unique_ptr<PostgresStore>> store = PostgresStore::open(settings.postgres, loops);
  if (!store) return fail(std::move(store.error()).with_context("--store"));
  return tiers_of(std::move(*store), loops[0]);
}
#else
Result<Tiers> open_sql(const Settings&, io::LoopGroup&) { return without_drivers("PostgreSQL"); }
#endif

std::string variable_or_empty(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

Result<Tiers> open_rocksdb(const Settings& settings, Runtime& runtime) {
  const TimeSource& time = runtime.time;
  if (auto prepared = prepare_for_archive(settings, time); !prepared) {
    return fail(std::move(prepared.error()).with_context("--archive"));
  }
  RocksdbOptions options = settings.rocksdb;
  options.records_start = true;
  Result<std::unique_ptr<RocksdbStore>> store = RocksdbStore::open(options, time);
  if (!store) return fail(std::move(store.error()));
  if (auto limited = begin_data_limit(settings, **store, runtime.loops[0]); !limited) return fail(limited.error());
  auto archiver = start_archiver(settings, (*store)->archive_source(), time);
  if (!archiver) return fail(std::move(archiver.error()).with_context("--archive"));
  RocksdbStore& opened = **store;
  Tiers tiers = tiers_of(std::move(*store), opened.write_executor());
  tiers.kept_free_bytes = [&opened] { return opened.kept_free_bytes(); };
  tiers.ledger = &opened;
  tiers.archiver = std::move(*archiver);
  return tiers;
}

Result<Tiers> open_store(const Settings& settings, Runtime& runtime) {
  Result<Tiers> tiers = settings.store == StoreKind::sql ? open_sql(settings, runtime.loops)
                        : settings.store == StoreKind::rocksdb
                            ? open_rocksdb(settings, runtime)
                            : tiers_of(std::make_unique<MemoryStore>(runtime.time), runtime.loops[0]);
  if (!tiers || settings.cache_url.empty()) return tiers;
  Result<RedisOptions> options = parse_redis_url(settings.cache_url);
  if (!options) return fail(std::move(options.error()).with_context("--cache"));
  options->ttl = settings.cache_ttl;
  options->command_timeout = settings.reader.cache_timeout;
  Result<std::unique_ptr<Cache>> cache = make_redis_cache(std::move(*options), runtime.loops, runtime.time);
  if (!cache) return fail(std::move(cache.error()).with_context("--cache"));
  tiers->cache = std::move(*cache);
  return tiers;
}

Task<void> ask_health(Store& store, Deadline deadline, TierHealth& health) { health = co_await store.health(deadline); }

// Sets `refusal` if the database answers and cannot be used: its schema, or the user's permissions.
Task<void> ask_for_refusal(Store& store, Deadline deadline, Result<void>& refusal) {
  const Key any = Key::parse("migrate").value();
  const Result<std::optional<Record>> read = co_await store.get(any, deadline);
  if (!read && read.error().code == ErrorCode::precondition) refusal = fail(read.error());
}

// The cache may hold values that the store has lost in a restore, or that a crashed process has replaced.
Task<void> renew_cache(Store& store, const TimeSource& time, Deadline deadline, Result<void>& renewed) {
  const Version stamp = Version::make(Tick::from_ms(time.wall_ms()), RandomOpIds().next());
  renewed = co_await renew_generation(store, stamp, deadline);
}

// The first connection creates or upgrades the tables. Waits for that, unless waiting cannot help.
Result<void> migrate_sql(const Settings& settings) {
  constexpr std::chrono::seconds migration_max{60};
  constexpr std::chrono::milliseconds interval{100};
  const SystemTime time;
  io::LoopGroup loops("migrate", 1);
  Result<Tiers> tiers = open_sql(settings, loops);
  if (!tiers) return fail(std::move(tiers.error()));
  const Deadline deadline = Deadline::after(time.now(), migration_max);
  TierHealth health;
  while (true) {
    io::run_to_end(loops[0], ask_health(*tiers->store, deadline, health));
    if (health.ok) {
      Result<void> renewed;
      io::run_to_end(loops[0], renew_cache(*tiers->store, time, deadline, renewed));
      if (renewed) return {};
      health.detail = renewed.error().message;
    }
    Result<void> refusal;
    io::run_to_end(loops[0], ask_for_refusal(*tiers->store, deadline, refusal));
    if (!refusal) return refusal;
    if (deadline.expired(time.now())) return fail(ErrorCode::unavailable, health.detail);
    std::this_thread::sleep_for(interval);
  }
}

// Only a warning: writes can bypass a missing queue, and during a failover a broker may deny queues that it has.
void check_queues(const Settings& settings) {
  RabbitmqOptions options = settings.rabbitmq;
  options.connect_timeout = std::chrono::milliseconds(500);
  options.rpc_timeout = std::chrono::milliseconds(2'000);
  if (const Result<void> checked = check_topology(options); !checked) {
    log::warn("the queues are missing or have other options; run 'armazem migrate'",
              {{"reason", checked.error().message}});
  }
}

// Cache and queue serve several processes, which must also share the store.
Result<void> check_shared_store(const Settings& settings) {
  if (settings.store == StoreKind::sql || (settings.cache_url.empty() && !settings.has_queue())) return {};
  return fail(ErrorCode::invalid_argument,
              "--cache and --queue need a store that all servers and workers share: --store postgres://…");
}

}  // namespace

// A server accepts some writes while the store or the queue is available; a worker needs both.
std::vector<HealthCheck> health_checks(const Tiers& tiers, const CacheGenerations* generations) {
  using Need = HealthCheck::Need;
  std::vector<HealthCheck> checks;
  checks.push_back({"store", tiers.publisher ? Need::alternative : Need::required,
                    [&store = *tiers.store](Deadline deadline) { return store.health(deadline); }});
  // Cache and queue know their health without asking.
  const auto add = [&checks](const char* name, const auto& tier, Need need) {
    checks.push_back({name, need, [&tier](Deadline) { return Task<TierHealth>(tier.health()); }});
  };
  if (tiers.publisher) add("queue", *tiers.publisher, Need::alternative);
  if (tiers.consumer) add("queue", *tiers.consumer, Need::required);
  if (tiers.cache) add("cache", *generations, Need::wanted);
  return checks;
}

Result<Tiers> open_for_server(const Settings& settings, Runtime& runtime) {
  if (auto shared = check_shared_store(settings); !shared) return fail(std::move(shared.error()));
  Result<Tiers> tiers = open_store(settings, runtime);
  if (!tiers || !settings.has_queue()) return tiers;
  check_queues(settings);
  auto publisher = make_rabbitmq_publisher(settings.rabbitmq, runtime.replies);
  if (!publisher) return fail(std::move(publisher.error()).with_context("--queue"));
  tiers->publisher = std::move(*publisher);
  return tiers;
}

Result<Tiers> open_for_worker(const Settings& settings, Runtime& runtime) {
  if (!settings.has_queue() || settings.store != StoreKind::sql) {
    return fail(ErrorCode::invalid_argument, "a worker needs --queue amqp://… and --store postgres://…");
  }
  Result<Tiers> tiers = open_store(settings, runtime);
  if (!tiers) return tiers;
  check_queues(settings);
  auto consumer = make_rabbitmq_consumer(settings.rabbitmq);
  if (!consumer) return fail(std::move(consumer.error()).with_context("--queue"));
  tiers->consumer = std::move(*consumer);
  return tiers;
}

StoreMaker embedded_store_maker(const Settings& settings) {
  const auto open = [&settings](const std::string& folder, const TimeSource& time) -> Result<OpenedStore> {
    RocksdbOptions options = settings.rocksdb;
    options.path = folder;
    options.reserve_bytes = std::min(options.reserve_bytes, reserve_bytes_min);  // A load has no workers to keep going.
    options.keeps_logs = options.keeps_logs && has_outbox(folder);
    Result<std::unique_ptr<RocksdbStore>> store = RocksdbStore::open(options, time);
    if (!store) return fail(std::move(store.error()));
    ChangeLog* const changes = store->get();
    return OpenedStore{std::move(*store), changes};
  };
  return {std::bind_front(write_sorted_database, settings.rocksdb), open};
}

Result<std::unique_ptr<Bucket>> open_archive(const Settings& settings, bool retries) {
  if (!settings.archive_url.starts_with("s3://")) return make_directory_bucket(settings.archive_url);
  Result<S3Options> options = parse_s3_url(settings.archive_url, variable_or_empty);
  if (!options) return fail(std::move(options.error()));
  if (auto read = read_s3_credentials(settings.archive_credentials, variable_or_empty, *options); !read)
    return fail(read.error());
  if (retries) options->retry_time = std::chrono::minutes(1);
  return make_s3_bucket(std::move(*options));
}

std::string place_of_archive(const Settings& settings) {
  if (settings.archive_url.starts_with("s3://")) {
    const S3Options options = parse_s3_url(settings.archive_url, variable_or_empty).value_or(S3Options());
    return options.bucket_url + "/" + options.prefix;
  }
  std::string machine;
  std::ifstream("/etc/machine-id") >> machine;
  std::error_code unknown;
  return machine + (std::filesystem::absolute(settings.archive_url, unknown) / "").lexically_normal().string();
}

Result<std::unique_ptr<Bucket>> open_outbox(const std::string& data) {
  return create_directory_bucket(data + "/outbox");
}

bool has_outbox(const std::string& data) {
  std::error_code unknown;
  return std::filesystem::is_directory(data + "/outbox", unknown);
}

Result<void> back_up_data(const Settings& settings, const std::string& to) {
  if (settings.store != StoreKind::rocksdb) {
    return fail(ErrorCode::invalid_argument,
                "'backup' copies only the embedded store; use the tools of your SQL database "
                "(docs/cluster/cluster-operations.md)");
  }
  const Result<BackupReport> report = back_up(settings.rocksdb, to);
  if (!report) return fail(report.error());
  std::printf("%llu records, %llu bytes, in %s\n", static_cast<unsigned long long>(report->records),
              static_cast<unsigned long long>(report->bytes), to.c_str());
  return {};
}

Result<void> migrate(const Settings& settings) {
  if (settings.store != StoreKind::sql && !settings.has_queue()) {
    return fail(ErrorCode::invalid_argument, "nothing to migrate: give --store postgres://… or --queue amqp://…");
  }
  if (settings.store == StoreKind::sql) {
    if (auto done = migrate_sql(settings); !done) return fail(std::move(done.error()).with_context("--store"));
    std::puts("store: the tables exist");
  }
  if (settings.has_queue()) {
    if (auto done = declare_topology(settings.rabbitmq); !done) {
      return fail(std::move(done.error()).with_context("--queue"));
    }
    std::puts("queue: the queues exist");
  }
  return {};
}

Result<std::unique_ptr<DeadLetterBox>> open_dead_letters(const Settings& settings) {
  if (!settings.has_queue()) {
    return fail(ErrorCode::invalid_argument, "dead letters are in the queue: give --queue amqp://…");
  }
  return make_rabbitmq_dead_letters(settings.rabbitmq);
}

}  // namespace armazem
