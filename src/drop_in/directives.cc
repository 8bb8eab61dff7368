#include "drop_in/directives.h"

#include <array>

#include "algorithms/pattern.h"
#include "core/text.h"

namespace armazem::drop_in {
namespace {

using enum Treatment;

constexpr std::string_view always_on_disk = "leave it out; every write is on disk before its answer";
constexpr std::string_view in_foreground =
    "leave it out; the server stays in the foreground and logs to standard error";
constexpr std::string_view no_replication = "there is no replication; several servers share a database; see --store";
constexpr std::string_view own_tls = "use --tls-certificate FILE and --tls-key FILE, which apply to all ports";

// The first row with a name decides. redis_options.cc reads the values of those that are mapped.
constexpr auto directive_rules = std::to_array<DirectiveRule>({
    {"requirepass", mapped, "use --redis-password-file FILE, or the variable ARMAZEM_REDIS_PASSWORD"},
    {"port aof-load-truncated", mapped},
    {"bind", mapped, "use --listen ADDRESS", {}, true},
    {"protected-mode", mapped, "to serve other machines without a password, use --without-keys"},
    {"unixsocket", mapped, "use --redis-socket PATH"},
    {"unixsocketperm", mapped, "leave it out; the permissions of the socket's directory decide who can connect"},
    {"dir dbfilename appendfilename appenddirname", mapped,
     "use --data DIRECTORY; 'armazem import' copies the data of a Redis"},
    {"appendonly", mapped, always_on_disk},
    {"maxclients", mapped, "use --max-connections NUMBER"},
    {"loglevel", mapped, "use --log-level LEVEL"},
    {"slowlog-log-slower-than commandlog-execution-slower-than", mapped, "use --slow-log DURATION"},
    {"notify-keyspace-events", mapped, "send CONFIG SET notify-keyspace-events once; the store keeps it"},
    {"include", mapped, "use --config FILE, which is TOML"},

    {"aclfile", stops, "there are no ACL users. Keep only a password, or use --keys FILE; see 'armazem keys --help'",
     ""},
    {"user", stops,
     "there are no ACL users. Keep only a password, or use --keys FILE; see 'armazem keys --help'. A line "
     "'user default' that CONFIG REWRITE has added can go, if requirepass has its password"},
    {"redis-password", stops, "use --redis-password-file FILE, or the variable ARMAZEM_REDIS_PASSWORD"},
    {"rename-command", stops, "commands cannot be renamed or hidden. Leave it out if clients may use that command"},
    {"replicaof slaveof", stops, no_replication, "no one"},
    {"sentinel", stops, no_replication},
    {"cluster-enabled", stops, no_replication, "no"},
    {"min-replicas-to-write min-slaves-to-write", stops, no_replication, "0"},
    {"loadmodule", stops, "there are no modules. Leave it out if your application uses none, or else keep Redis"},
    {"tls-port", stops, own_tls, "0"},
    {"daemonize", stops, in_foreground, "no"},
    {"unixsocketgroup", stops, "leave it out; give the socket's directory that group and the setgid bit", ""},

    {"save", harmless, always_on_disk, {}, true},
    {"appendfsync stop-writes-on-bgsave-error", harmless, always_on_disk},
    {"maxmemory", harmless, "the data is on disk; --block-cache SIZE sets the memory that caches it"},
    {"maxmemory-policy", harmless, "leave it out; nothing is evicted, as with noeviction"},
    {"databases", harmless, "leave it out; their number is fixed, and CONFIG GET databases shows it"},
    {"io-threads", harmless, "use --threads NUMBER"},
    {"timeout tcp-keepalive", harmless, "leave it out; idle Redis clients stay connected, and get keepalive probes"},
    {"logfile supervised pidfile", harmless, in_foreground},
    {"lua-time-limit busy-reply-threshold", harmless, "use --script-time DURATION"},
    {"proto-max-bulk-len", harmless, "use --value-max SIZE"},
    {"tls-cert-file tls-key-file", harmless, own_tls},
    {"masterauth", harmless, no_replication},
    {"client-output-buffer-limit oom-score-adj-values latency-tracking-info-percentiles shutdown-on-sig* "
     "ignore-warnings",
     harmless,
     {},
     {},
     true},
    // These tune encodings, memory and threads.
    {"*-max-listpack-* *-max-ziplist-* set-max-intset-entries list-compress-depth hll-sparse-max-bytes stream-node-max-* "
     "stream-idmp-* array-s* hash-seed maxmemory-samples maxmemory-clients maxmemory-eviction-tenacity lazyfree-lazy-* "
     "lfu-* activedefrag active-defrag-* active-expire-effort activerehashing jemalloc-bg-thread disable-thp "
     "oom-score-adj hz dynamic-hz io-threads-do-reads events-per-io-thread *cpulist lookahead prefetch-batch-max-size "
     "tcp-backlog max-new-*-per-cycle client-query-buffer-limit tracking-table-max-keys locale-collate",
     harmless},
    // These tune how Redis writes its files and its logs.
    {"rdbcompression rdbchecksum rdb-del-sync-files rdb-version-check *-incremental-fsync aof-use-rdb-preamble "
     "aof-timestamp-enabled aof-load-corrupt-tail-max-size auto-aof-rewrite-* no-appendfsync-on-rewrite "
     "sanitize-dump-payload shutdown-timeout always-show-logo set-proc-title proc-title-template syslog-* log-format "
     "log-timestamp-format hide-user-data-from-log crash-*-enabled slowlog-max-len slowlog-entry-* commandlog-* "
     "latency-tracking latency-monitor-threshold key-memory-histograms extended-redis-compatibility",
     harmless},
    // These matter only with a feature that we lack, and whose own directive stops the start.
    {"repl-* replica-* slave-* masteruser primaryauth primaryuser min-*-max-lag dual-channel-replication-enabled "
     "propagation-error-behavior lua-replicate-commands bind-source-addr availability-zone cluster-* tls-* "
     "acllog-max-len acl-pubsub-default enable-*-command enable-protected-configs",
     harmless},
});

}  // namespace

const DirectiveRule* find_rule(std::string_view name) {
  for (const DirectiveRule& rule : directive_rules) {
    for (const std::string_view pattern : split(rule.names, ' ')) {
      if (matches_pattern(pattern, name)) return &rule;
    }
  }
  return nullptr;
}

std::string advice_for_redis_setting(std::string_view name) {
  const DirectiveRule* const rule = find_rule(name);
  if (rule == nullptr || rule->advice.empty()) return {};
  return std::string("\n  ").append(name).append(": ").append(rule->advice);
}

std::string advice_for_redis_arguments(const std::vector<std::string_view>& arguments) {
  if (arguments.empty()) return {};
  const std::string_view first = arguments.front();
  const bool names_redis = first.ends_with("redis-server") || first.ends_with("valkey-server");
  if (!names_redis && first != "serve" && !first.starts_with("--")) return {};
  std::string advice;
  for (const std::string_view word : arguments) {
    // Our client commands have --timeout, too.
    if (!word.starts_with("--") || (word.starts_with("--timeout") && first.starts_with("--"))) continue;
    advice += advice_for_redis_setting(word.substr(0, word.find_first_of("= ")).substr(2));
  }
  if (advice.empty() && !names_redis) return {};
  return "armazem: these are arguments of redis-server. Use 'armazem serve --redis-port 6379'; the container image "
         "needs no command. Or keep them, with 'armazem redis-server' or the image armazem-redis." +
         advice + "\n";
}

}  // namespace armazem::drop_in
