#include "app/settings.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <ranges>
#include <sstream>
#include <utility>

#include "access/addresses.h"
#include "adapters/bucket/s3_options.h"
#include "core/text.h"
#include "core/units.h"
#include "io/passwords.h"
#include "io/saved_text.h"
#include "io/socket.h"

namespace armazem {
namespace {

using Milliseconds = std::chrono::milliseconds;

std::unexpected<Error> wrong(std::string_view value, const std::string& why) {
  return fail(ErrorCode::invalid_argument, "'" + std::string(value) + "' " + why);
}

template <class T, class Value>
Result<void> put(T& to, Result<Value> value) {
  if (!value) return fail(std::move(value.error()));
  to = static_cast<T>(*std::move(value));
  return {};
}

Result<void> put_text(std::string& to, std::string_view value) {
  to = value;
  return {};
}

Result<void> put_duration(Milliseconds& to, std::string_view value, Milliseconds least = Milliseconds(0)) {
  const Result<Milliseconds> parsed = parse_duration(value);
  if (!parsed || *parsed >= least) return put(to, parsed);
  return wrong(value, "is too short; at least " + std::to_string(least.count()) + "ms");
}

Result<void> put_timeout(Milliseconds& to, std::string_view value) { return put_duration(to, value, Milliseconds(10)); }

template <class T>
Result<void> put_number(T& to, std::string_view value, std::uint64_t least, std::uint64_t most) {
  return put(to, parse_number(value, least, most));
}

Result<void> put_size(std::size_t& to, std::string_view value, std::size_t least, std::size_t most) {
  const Result<std::uint64_t> parsed = parse_size(value);
  if (!parsed || (*parsed >= least && *parsed <= most)) return put(to, parsed);
  return wrong(value, "is out of range; from " + std::to_string(least) + " to " + std::to_string(most) + " bytes");
}

// 0 means the same as auto.
Result<void> put_store_memory(std::size_t& to, std::string_view value, std::size_t least) {
  return value == "0" ? Result<void>() : put_size(to, value, least, std::size_t{1} << 40);
}

template <class T>
Result<void> put_choice(T& to, std::string_view value,
                        std::initializer_list<std::pair<std::string_view, std::type_identity_t<T>>> choices) {
  std::string names;
  for (const auto& [name, meaning] : choices) {
    if (name == value) {
      to = meaning;
      return {};
    }
    names.append(names.empty() ? "" : ", ").append(name);
  }
  return wrong(value, "is not one of: " + names);
}

Result<void> put_flag(bool& to, std::string_view value) {
  return put_choice(to, value, {{"false", false}, {"true", true}});
}

Result<void> put_address(std::string& to, std::string_view value) {
  to = value;
  return io::is_ip_address(to) ? Result<void>() : wrong(value, "is not an IP address");
}

// Messages about URLs do not repeat them, because they contain passwords.
Result<void> put_store(Settings& settings, std::string_view value) {
  settings.store = value == "rocksdb" ? StoreKind::rocksdb : value == "memory" ? StoreKind::memory : StoreKind::sql;
  if (settings.store != StoreKind::sql) return {};
  settings.postgres.url = value;
  for (const std::string_view scheme : {"postgres://", "postgresql://", "cockroachdb://"}) {
    if (value.starts_with(scheme)) return {};
  }
  return fail(ErrorCode::invalid_argument, "must be rocksdb, memory, or a URL that begins with postgres://");
}

// A server would create a directory of that name, and show it in the log.
Result<void> put_data(std::string& to, std::string_view value) {
  if (value.find("://") == value.npos || !io::may_hold_password(value)) return put_text(to, value);
  return fail(ErrorCode::invalid_argument, "must be a directory; give the URL of a database with --store");
}

Result<void> put_archive(Settings& settings, std::string_view value) {
  if (value.starts_with("file:///")) value.remove_prefix(std::string_view("file://").size());
  settings.archive_url = value;
  settings.rocksdb.keeps_logs = true;
  if (value.find("://") == value.npos) return {};
  if (!value.starts_with("s3://"))
    return fail(ErrorCode::invalid_argument, "must be s3://BUCKET/PREFIX or a directory");
  const Result<S3Options> parsed = parse_s3_url(value, [](const char*) { return std::string(); });
  return parsed ? Result<void>() : fail(parsed.error());
}

Result<void> put_eviction_policy(Settings& settings, std::string_view value) {
  const std::optional<EvictionPolicy> policy = eviction_policy_named(value);
  if (!policy) return wrong(value, "is not one of: " + std::string(eviction_policy_names));
  settings.data_limit.policy = *policy;
  return {};
}

// The lag of a healthy archive must stay below the minute at which it is reported.
Result<void> put_archive_every(Settings& settings, std::string_view value) {
  Result<void> done = put_timeout(settings.archive.every, value);
  if (!done || settings.archive.every <= std::chrono::seconds(30)) return done;
  return wrong(value, "is too long; at most 30s");
}

// With TLS, the scheme has one more letter: an s.
Result<void> put_url(std::string& to, std::string_view value, const std::string& scheme) {
  to = value;
  if (value.starts_with(scheme + "://") || value.starts_with(scheme + "s://")) return {};
  return fail(ErrorCode::invalid_argument,
              "must be none, or a URL that begins with " + scheme + ":// or " + scheme + "s://");
}

// "250ms", "-5s".
Result<void> put_offset(Milliseconds& to, std::string_view value) {
  const bool back = value.starts_with('-');
  const Result<void> done = put_duration(to, value.substr(back ? 1 : 0));
  if (back) to = -to;
  return done;
}

// A list separated by commas; `check` says what is wrong with an item.
template <class Check>
Result<void> put_list(std::vector<std::string>& to, std::string_view value, Check check) {
  for (const auto part : std::views::split(value, ',')) {
    const std::string_view item(part.begin(), part.end());
    if (Result<void> checked = check(item); !checked) return checked;
    to.emplace_back(item);
  }
  return {};
}

// "store.example,armazem"
Result<void> put_hosts(std::vector<std::string>& to, std::string_view value) {
  return put_list(to, value, [](std::string_view name) -> Result<void> {
    if (is_host_name(name)) return {};
    return wrong(name, "is not a host name; write names without scheme and port, separated by commas");
  });
}

// "api-1=http://10.0.0.1:8000,worker-1=http://10.0.0.2:8100"
Result<void> put_peers(std::vector<std::string>& to, std::string_view value) {
  return put_list(to, value, [](std::string_view peer) -> Result<void> {
    const Result<Endpoint> endpoint = endpoint_of(peer.substr(peer.find('=') + 1), "");
    return endpoint ? Result<void>() : fail(endpoint.error());
  });
}

Result<void> put_origins(std::vector<std::string>& to, std::string_view value) {
  return put_list(to, value, [&](std::string_view origin) -> Result<void> {
    const std::size_t host = origin.find("://") + 3;
    const bool has_host = host > 3 && host < origin.size() && origin.find_first_of(" /", host) == origin.npos;
    if (value == "*" || has_host) return {};
    return wrong(origin, "is not an origin; write for example https://app.example, or *");
  });
}

// "100:500": requests per `span`, and the largest burst; "100": bursts of as many as in that time.
Result<void> put_rate(Rate& to, std::string_view value, std::chrono::seconds span = std::chrono::seconds(1)) {
  constexpr std::uint64_t most = 1'000'000;
  const std::size_t colon = value.find(':');
  const bool has_burst = colon != value.npos;
  const Result<std::uint64_t> rate = parse_number(value.substr(0, colon), has_burst ? 1 : 0, most);
  if (!rate) return fail(rate.error());
  const Result<std::uint64_t> burst = has_burst ? parse_number(value.substr(colon + 1), 1, most) : rate;
  if (!burst) return fail(Error(burst.error()).with_context("the burst after the colon"));
  to = Rate::per(span, *rate, *burst);
  return {};
}

// "127.0.0.1:9100", "[::1]:9100"
Result<void> put_admin_listen(Settings& settings, std::string_view value) {
  const std::size_t colon = value.rfind(':');
  std::string address(value.substr(0, colon));
  const bool brackets = address.starts_with('[') && address.ends_with(']');
  if (brackets) address = address.substr(1, address.size() - 2);
  const bool six = address.find(':') != address.npos;
  if (colon == value.npos || brackets != six || !io::is_ip_address(address)) {
    return wrong(value, "is not an address and port; write for example 127.0.0.1:9100 or [::1]:9100, or none");
  }
  settings.admin_address = std::move(address);
  return put_number(settings.admin_port, value.substr(colon + 1), 0, 65535);
}

constexpr std::size_t KiB = 1024;
constexpr std::size_t MiB = 1024 * KiB;
constexpr std::size_t TiB = 1024 * 1024 * MiB;

template <class... Each>
constexpr unsigned commands(Each... command) {
  return (bit_of(command) | ...);
}
constexpr unsigned for_serve = commands(Command::serve);
constexpr unsigned for_worker = commands(Command::worker);
constexpr unsigned for_both = commands(Command::serve, Command::worker);
constexpr unsigned for_listeners = commands(Command::serve, Command::worker, Command::health);
constexpr unsigned for_tiers =  // those that open store or queue
    commands(Command::serve, Command::worker, Command::migrate, Command::dead_letters);

Result<void> put_redis_port(Settings& settings, std::string_view text) {
  settings.redis_port.reset();
  return text.empty() || text == "none" ? Result<void>() : put_number(settings.redis_port.emplace(), text, 0, 65535);
}

Result<void> put_script_time(Milliseconds& to, std::string_view value) {
  constexpr std::chrono::hours most{1};
  Result<void> done = put_timeout(to, value);
  if (!done || to <= most) return done;
  return wrong(value, "is too long; at most " + std::to_string(most.count()) + "h");
}

#define PUT [](Settings & s, std::string_view v) -> Result<void>
constexpr Setting table[] = {
    {"listen", "127.0.0.1", "IP address", for_listeners, PUT { return put_address(s.server.address, v); },
     "Address to listen on. With `serve`, any address but loopback also needs `--keys`, a password, or "
     "`--without-keys`."},
    {"port", "8000", "number", for_listeners, PUT { return put_number(s.server.port, v, 0, 65535); },
     "Port; 0: any free port, which the log shows. A worker serves /health and /metrics there, by default on 8100."},
    {"redis-port", "none", "number", for_serve, put_redis_port,
     "Also speak the Redis protocol, on this port; 0: any free port, which the log shows. It has the same address, "
     "certificate, API keys and limits as HTTP."},
    {"redis-socket", "none", "path", for_serve, PUT { return put_text(s.redis_socket, v); },
     "Speak the Redis protocol on this Unix socket, with or without `--redis-port`. The rules of `--socket` apply."},
    {"redis-password-file", "none", "file", for_serve, PUT { return put_text(s.password_file, v); },
     "File with a password of your own, like `requirepass`. `ARMAZEM_REDIS_PASSWORD` can hold the password itself. It "
     "counts as an API key with all permissions, also over HTTP, and is read at the start."},
    {"redis-allow-flush", "false", "flag", for_serve, PUT { return put_flag(s.redis_allow_flush, v); },
     "Let FLUSHDB and FLUSHALL delete all of database 0, which is also the store of HTTP."},
    {"redis-pop-at-most-once", "false", "flag", for_serve, PUT { return put_flag(s.redis_pop_at_most_once, v); },
     "Do not keep the element of a blocking pop until its client has it. As in Redis, a crash can then lose a job, but "
     "never delivers one twice."},
    {"script-time", "60s", "duration", for_serve, PUT { return put_script_time(s.script_time.total, v); },
     "Processor time for one Lua script, or for all scripts of one EXEC; from 10ms to 1h. Other writes wait while a "
     "script runs."},
    {"script-time-between-commands", "2s", "duration", for_serve,
     PUT { return put_script_time(s.script_time.without_command, v); },
     "Processor time that a script may use between two of its commands, within `--script-time`."},
    {"socket", "none", "path", for_serve, PUT { return put_text(s.server.socket_path, v); },
     "Also listen on this Unix socket, such as /run/armazem/api.sock: it costs a proxy on the same machine less than a "
     "port. Connections count as ones from 127.0.0.1, and need https if the port does. Every user who can reach the "
     "directory can connect."},
    {"tls-certificate", "none", "file", for_listeners, PUT { return put_text(s.tls_certificate, v); },
     "Certificate for https (PEM, followed by the intermediate certificates). A new one is loaded within two seconds."},
    {"tls-key", "none", "file", for_listeners, PUT { return put_text(s.tls_key, v); },
     "The private key of the certificate (PEM without a passphrase)."},
    {"keys", "none", "file", commands(Command::serve, Command::keys), PUT { return put_text(s.keys_file, v); },
     "API keys, which `armazem keys create` creates. A key grants what its scopes list; requests without a key are "
     "refused. Changes are loaded within two seconds."},
    {"without-keys", "false", "flag", for_serve, PUT { return put_flag(s.without_keys, v); },
     "Allow other machines to connect without API keys. Everybody who can reach the port can then read and write "
     "everything, so use it only behind a proxy that authenticates clients."},
    {"hosts", "none", "names", for_both, PUT { return put_hosts(s.hosts, v); },
     "Without `--keys`: host names of this server, separated by commas. IP addresses and `localhost` always work. "
     "Other names get 421, so that no web site can reach the server through its visitors' browsers."},
    {"admin-listen", "none", "address:port", for_serve, put_admin_listen,
     "A separate listener for /metrics, /cluster, /slow and Swagger UI, which the main one then does not serve. Both "
     "have /health/*, /access, /openapi.json and the console. On loopback it needs no key."},
    {"peers", "none", "URLs", for_serve, PUT { return put_peers(s.overview.peers, v); },
     "All processes of the cluster, this one included, whose figures the console shows: "
     "`api-1=http://10.0.0.1:8000,worker-1=http://10.0.0.2:8100`. Names are optional. A host name with several "
     "addresses stands for one process per address."},
    {"peer-key", "none", "API key", for_serve, PUT { return put_text(s.overview.peer_key, io::without_blanks(v)); },
     "Key with the permission `metrics` for `--peers` that need one."},
    {"balancer-stats", "none", "URL", for_serve, PUT { return put_url(s.overview.balancer, v, "http"); },
     "Statistics page of the HAProxy in front of queue and store, for the console: `http://10.0.0.3:8404/`."},
    {"patroni", "none", "URLs", for_serve, PUT { return put_peers(s.failover.patroni, v); },
     "REST APIs of all nodes of Patroni: `db-1=http://10.0.0.1:8008,…`. Names are optional. With it, the console, the "
     "metrics and `doctor --redundancy` report a failover that would not work."},
    {"etcd", "none", "URLs", for_serve, PUT { return put_peers(s.failover.etcd, v); },
     "Client addresses of all members of Patroni's etcd, like `--patroni`."},
    {"queue-management", "none", "URLs", for_serve, PUT { return put_peers(s.failover.queue_management, v); },
     "Management APIs of all nodes of RabbitMQ, like `--patroni`. They show a queue without a spare member."},
    {"queue-management-user", "none", "name", for_serve, PUT { return put_text(s.failover.queue_management_user, v); },
     "User for `--queue-management`, with the tag `management` and the password of `--queue`. Without it, the user of "
     "`--queue`."},
    {"slow-log", "100ms", "duration", for_serve, PUT { return put_duration(s.slow_log, v); },
     "Requests that take longer are shown in the console and in the log, with what they waited for. 0: none."},
    {"length-metrics", "none", "keys", for_serve, PUT { return put(s.length_metrics, parse_measured_keys(v)); },
     "Up to 200 keys, such as job queues, whose lengths /metrics shows: `queue:default,db2=celery`. Without `dbN=`, a "
     "key is in database 0."},
    {"cors-origins", "none", "origins", for_serve, PUT { return put_origins(s.server.cors_origins, v); },
     "Web pages that may use this server: `https://app.example,https://other.example`, or `*`, which needs `--keys`."},
    {"rate-per-address", "0", "rate", for_serve, PUT { return put_rate(s.access.per_address, v); },
     "Requests per second that one client address may send (IPv6: its /64). `100:500` also allows bursts of 500. "
     "Further requests get 429. 0: no limit."},
    {"rate-per-key", "0", "rate", for_serve, PUT { return put_rate(s.access.per_key, v); },
     "Requests per second with one API key, like `--rate-per-address`."},
    {"bad-keys-per-minute", "30", "number", for_serve,
     PUT { return put_rate(s.access.bad_keys, v, std::chrono::minutes(1)); },
     "Requests with invalid API keys per minute and address. Further ones get 429 instead of 401. Also the number of "
     "different wrong passwords. 0: no limit."},
    {"store", "rocksdb", "choice or URL", for_tiers, put_store,
     "Where the data is: `rocksdb` (on disk), `memory` (lost when the server stops; for tests), or "
     "`postgres://user:password@host:port,host:port/database` (PostgreSQL, CockroachDB)."},
    {"cache", "none", "URL", for_both, PUT { return put_url(s.cache_url, v, "redis"); },
     "Redis or Valkey in front of a shared store, one server or a cluster: "
     "`redis://user:password@host:port,host:port`; `rediss://` with TLS."},
    {"queue", "none", "URL", for_tiers, PUT { return put_url(s.rabbitmq.url, v, "amqp"); },
     "RabbitMQ in front of a shared store: `amqp://user:password@host:port,host:port/vhost`; `amqps://` with TLS. "
     "Workers apply the writes."},
    {"queue-partitions", "1", "number", for_tiers, PUT { return put_number(s.rabbitmq.partitions, v, 1, 64); },
     "Number of queues, over which the writes are spread by key. One is fastest until its leader is the limit. To "
     "change it, run `armazem migrate`, then restart the workers, then the servers."},
    {"queue-in-flight", "1", "number", for_serve,
     PUT { return put_number(s.enqueuer.messages_in_flight_max, v, 1, 64); },
     "Messages per queue that may wait for the workers' replies; later writes share the next message. A higher number "
     "shortens the wait if there are few writes. A lower one saves CPU time. Under load, one more message may wait."},
    {"queue-when", "always", "choice", for_serve,
     PUT { return put_choice(s.writer.queue_when_slow, v, {{"always", false}, {"slow", true}}); },
     "`always`: writes go through the queue. `slow`: only while the store is slow or unavailable; saves CPU time."},
    {"queue-wait", "5s", "duration", for_serve, PUT { return put_duration(s.writer.queue_wait, v); },
     "How long a write waits for workers that are busy. After that the API process applies it itself."},
    {"failover-wait", "9s", "duration", for_serve, PUT { return put_duration(s.writer.failover_wait, v); },
     "How long an HTTP request waits for a SQL store that is unavailable. After that the client gets 503 or 504."},
    {"confirm-timeout", "2s", "duration", for_serve, PUT { return put_timeout(s.enqueuer.confirm_timeout, v); },
     "How long to wait until the queue confirms a write. After that the write goes directly to the store."},
    {"session-wait", "2s", "duration", for_serve, PUT { return put_duration(s.reader.session_wait, v); },
     "How long a read with Armazem-Min-Version waits for a write in the queue. After that the client gets 503."},
    {"cache-ttl", "60s", "duration", for_both, PUT { return put_duration(s.cache_ttl, v, Milliseconds(1000)); },
     "Lifetime of cache entries, and so the greatest age of an answer to `Cache-Control: max-stale`."},
    {"cache-timeout", "100ms", "duration", for_both, PUT { return put_timeout(s.reader.cache_timeout, v); },
     "How long to wait for the cache before reading from the store."},
    {"store-connections", "4", "number", for_both, PUT { return put_number(s.postgres.write_connections, v, 1, 256); },
     "Connections to a SQL store for transactions. For reads there is one more per thread."},
    {"store-confirm-reads", "false", "flag", for_serve, PUT { return put_flag(s.postgres.confirms_reads, v); },
     "Let a standby of PostgreSQL confirm every read of the store. Only for virtual machines whose clocks stand still "
     "while they are paused. A read then takes as long as a write, and fails without a standby."},
    {"lanes", "4", "number", for_worker, PUT { return put_number(s.worker.lanes_max, v, 1, 64); },
     "Batches that a worker may apply at the same time when its queue is long."},
    {"data", "./data", "directory", commands(Command::serve, Command::backup, Command::restore),
     PUT { return put_data(s.rocksdb.path, v); },
     "Data directory of RocksDB. `serve` creates it if it does not exist. Only one server can use it."},
    {"archive", "none", "URL or directory", commands(Command::serve, Command::restore), put_archive,
     "A second copy of the embedded store, about a second behind: an existing directory, or "
     "`s3://bucket/prefix?endpoint=https://host&region=name`."},
    {"archive-credentials", "none", "file", commands(Command::serve, Command::restore),
     PUT { return put_text(s.archive_credentials, v); },
     "File with the lines `AWS_ACCESS_KEY_ID=…` and `AWS_SECRET_ACCESS_KEY=…`. Without it, they come from the environment."},
    {"archive-every", "1s", "duration", for_serve, put_archive_every,
     "How often changes are sent to the archive; at most 30s. A lost disk costs about this much of the writes."},
    {"archive-keep", "auto", "duration", for_serve, PUT { return put_duration(s.archive.keep, v, Milliseconds(1000)); },
     "How far back the archive can be restored. Only the time in which a server runs counts. auto: 7d, or a longer "
     "time that the archive remembers."},
    {"restore-if-empty", "false", "flag", for_serve, PUT { return put_flag(s.restores_if_empty, v); },
     "If the data directory is empty and the archive is not, restore its newest state and continue it."},
    {"threads", "auto", "number", for_both, PUT { return put_number(s.threads, v, 0, 256); },
     "I/O threads. auto: one per available core, within the CPU quota. With at least that many and the embedded store, "
     "Redis clients on the same machine use all but one of them."},
    {"value-max", "auto", "size", for_serve, PUT { return put_size(s.value_bytes_max, v, 1, limits::value_bytes_max); },
     "Largest value. auto: 64MiB, or less if `--memory-budget` is below 1536MiB. Values above 1 MiB do not fit into "
     "the queue and are written directly to the store."},
    {"page-size", "1900", "size", for_serve,
     PUT { return put_size(s.group_commit.page_bytes, v, limits::page_bytes_min, limits::page_bytes_max); },
     "Size at which a page of a large collection is split. The sizes up to which a collection stays one record change in "
     "proportion. It can be changed at any time."},
    {"block-cache", "auto", "size", for_serve,
     PUT { return put_store_memory(s.block_cache_bytes, v, 8 * MiB); },
     "Memory for the store's data, index and filter blocks, including write buffers. auto: an eighth of the memory of "
     "the machine or container, but 256MiB from 1 to 2 GiB, and up to a quarter below that."},
    {"maxmemory", "0", "size", for_serve, PUT { return put(s.data_limit.bytes_max, parse_size(v)); },
     "With a policy that evicts, the most that all keys and values may take. It may be far above the memory. With "
     "`noeviction`, it bounds only the store's caches. 0: no limit."},
    {"maxmemory-policy", "noeviction", "choice", for_serve, put_eviction_policy,
     "Which keys the embedded store evicts at --maxmemory: `allkeys-lru`, `allkeys-lfu`, `allkeys-random`, or only those "
     "with an expiry: `volatile-lru`, `volatile-lfu`, `volatile-random`, `volatile-ttl`."},
    {"evict-existing", "false", "flag", for_serve, PUT { return put_flag(s.evicts_existing, v); },
     "Allows the first start with a policy that evicts, although the stored data exceeds --maxmemory."},
    {"sync", "always", "choice", for_serve,
     PUT {
       using std::chrono::milliseconds;
       return put_choice(s.rocksdb.sync_interval, v, {{"always", milliseconds(0)}, {"1s", milliseconds(1000)}});
     },
     "When the embedded store syncs its log. `always`: before each answer. `1s`: once a second, so a power failure loses "
     "the writes of about the last second. A killed process loses none."},
    {"commit-pipeline", "auto", "choice", for_serve,
     PUT {
       using enum CommitPipeline;
       return put_choice(s.group_commit.pipeline, v, {{"auto", automatic}, {"off", off}, {"always", always}});
     },
     "Whether the embedded store decides further writes during a sync. `auto`: while clients send pipelines; on a slow "
     "disk, it also lets a few returning clients share a sync. `off`: neither. `always`: for every small batch. Each "
     "answer waits for its sync in any case."},
    {"key-filter", "auto", "size", for_serve,
     PUT { return put_size(s.rocksdb.key_filter_bytes, v, 64, std::size_t{16} << 30); },
     "Most memory for the filter that saves writes from reading absent keys. It works well with two bytes for each key that "
     "exists or was deleted within --retention. auto: an eighth of --block-cache, besides it."},
    {"check-key-filter", "false", "flag", for_serve, PUT { return put_flag(s.rocksdb.checks_key_filter, v); },
     "For tests: read each key that this filter calls absent, and end the server if it exists."},
    {"write-buffer", "auto", "size", for_serve, PUT { return put_store_memory(s.write_buffer_bytes, v, MiB); },
     "Memory for writes that are in the log but not yet in a table file. auto: a quarter of `--block-cache`, from 32MiB "
     "to 128MiB, and less in a small container."},
    {"store-reserve", "auto", "size", for_serve, PUT { return put_size(s.rocksdb.reserve_bytes, v, 0, TiB); },
     "With less free disk space than this, writes that add data get 503 store-full or TRYAGAIN. Workers can "
     "still drain a queue. auto: 128MiB. With less room than 192MiB, half of the room, and at least 6MiB."},
    {"max-connections", "16384", "number", for_both,
     PUT { return put_number(s.server.connections_max, v, 1, 1'000'000); },
     "Client connections at the same time. Further ones get 503."},
    {"connections-per-address", "auto", "number", for_both,
     PUT { return put_number(s.server.connections_per_address_max, v, 0, 1'000'000); },
     "Connections of one client address (IPv6: its /64). auto: a quarter of `--max-connections`, not counting those "
     "that are authenticated or from localhost."},
    {"trusted-proxies", "none", "networks", for_both,
     PUT { return put(s.server.trusted_proxies, NetworkList::parse(v)); },
     "Proxies whose X-Forwarded-For header names the client, for all limits per client: `10.0.0.0/8,127.0.0.1`."},
    {"memory-budget", "auto", "size", for_serve, PUT { return put_size(s.memory.bytes, v, 32 * MiB, TiB); },
     "Memory for the requests, running commands and answers of all clients. One request can have half of it, and three "
     "quarters if that is free. auto: half of the memory of the machine or container, at least 256MiB. A small "
     "container gives it only as far as it has it free."},
    {"header-timeout", "10s", "duration", for_serve, PUT { return put_timeout(s.server.header_timeout, v); },
     "Time for the headers of a request from its first byte, and for a TLS handshake. After that the client gets 408."},
    {"body-timeout", "30s", "duration", for_serve, PUT { return put_timeout(s.server.body_timeout, v); },
     "Time for each MiB of a request body. After that the client gets 408."},
    {"idle-timeout", "75s", "duration", for_serve, PUT { return put_timeout(s.server.idle_timeout, v); },
     "How long a connection may stay open without a request."},
    {"send-timeout", "30s", "duration", for_serve, PUT { return put_timeout(s.server.write_timeout, v); },
     "How long a client may take to receive each MiB of an answer."},
    {"watch-heartbeat", "15s", "duration", for_serve, PUT { return put_timeout(s.changes.heartbeat, v); },
     "How often a watch gets a comment when nothing changes. Choose it shorter than the idle timeout of proxies."},
    {"store-timeout", "10s", "duration", for_both, PUT { return put_timeout(s.store_timeout, v); },
     "How long an HTTP request or a worker may wait for the store. After that the client gets 503 or 504."},
    {"redis-store-timeout", "60s", "duration", for_both, PUT { return put_timeout(s.redis_store_timeout, v); },
     "How long a Redis command may wait for the store, as through a failover."},
    {"retention", "24h", "duration", commands(Command::serve, Command::worker, Command::dead_letters),
     PUT { return put_duration(s.purger.retention, v, Milliseconds(1000)); },
     "How long deleted and expired keys are remembered after their last write, so that a delayed copy of an older write cannot restore them. "
     "Also how long a write may wait in the queue."},
    {"purge-interval", "60s", "duration", for_both, PUT { return put_timeout(s.purger.interval, v); },
     "How often what is left of deleted and expired keys is removed from the store, after `--retention`."},
    {"clock-trusted-after", "15m", "duration", for_both, PUT { return put_duration(s.expirer.clock_trusted_after, v); },
     "After the store's clock has jumped ahead, or after a long stop: how long it must keep its new time before expired "
     "values are destroyed by it. 0: at once."},
    {"drain", "0ms", "duration", for_serve, PUT { return put_duration(s.drain, v); },
     "At SIGTERM, before `--grace`: how long new requests are still served, while /health/ready returns 503 and each "
     "answer closes its connection. Load balancers need this time to notice."},
    {"grace", "10s", "duration", for_both, PUT { return put_duration(s.grace, v); },
     "At SIGTERM: how long running requests may take to finish."},
    {"log-level", "info", "choice", for_tiers,
     PUT {
       using enum log::Level;
       return put_choice(
           s.log_level, v,
           {{"trace", trace}, {"debug", debug}, {"info", info}, {"warn", warn}, {"error", error}, {"off", off}});
     },
     "`trace`, `debug`, `info`, `warn`, `error` or `off`. The log never contains values."},
    {"log-format", "auto", "choice", for_tiers,
     PUT {
       using enum log::Format;
       return put_choice(s.log_format, v, {{"auto", std::nullopt}, {"text", text}, {"json", json}});
     },
     "`text`, `json`, or `auto`: text on a terminal, else JSON."},
    {"test-clock-offset", "0ms", "duration", for_both, PUT { return put_offset(s.test_clock_offset, v); },
     "Only for tests of clock skew: shifts the wall clock of this process; may be negative."},
};
#undef PUT

}  // namespace

std::span<const Setting> all_settings() { return table; }

std::string environment_name(std::string_view setting) {
  std::string name = "ARMAZEM_";
  for (const char c : setting) name.push_back(c == '-' ? '_' : static_cast<char>(c >= 'a' && c <= 'z' ? c - 32 : c));
  return name;
}

bool asks_for_default(const Setting& setting, std::string_view value) {
  constexpr std::array<std::string_view, 6> kinds{"number", "size", "duration", "rate", "choice", "flag"};
  return value == "auto" && std::ranges::contains(kinds, setting.kind);
}

Result<void> apply_setting(const Setting& setting, std::string_view value, Settings& settings) {
  if ((value == "none" || value == "auto") && setting.default_value == value) return {};
  Result<void> done =
      value.empty() ? fail(ErrorCode::invalid_argument, "must not be empty") : setting.apply(settings, value);
  if (done) return done;
  done.error().message = io::without_password(std::move(done.error().message), value);
  return fail(std::move(done.error()).with_context("--" + std::string(setting.name)));
}

std::string settings_as_markdown() {
  std::ostringstream text;
  text << "| flag | environment | kind | default | meaning |\n| --- | --- | --- | --- | --- |\n";
  for (const Setting& setting : table) {
    text << "| `--" << setting.name << "` | `" << environment_name(setting.name) << "` | " << setting.kind << " | `"
         << setting.default_value << "` | " << setting.meaning << " |\n";
  }
  return text.str();
}

}  // namespace armazem
