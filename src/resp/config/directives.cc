#include "resp/config/directives.h"

#include <array>

#include "algorithms/pattern.h"
#include "core/text.h"

namespace armazem::resp {
namespace {

using enum Treatment;

constexpr std::string_view always_on_disk = "leave it out; every write is on disk before its answer";
constexpr std::string_view in_foreground =
    "leave it out; the server stays in the foreground and logs to standard error";
constexpr std::string_view no_replication = "there is no replication; several servers share a database; see --store";
constexpr std::string_view own_tls = "use --tls-certificate FILE and --tls-key FILE, which apply to all ports";

constexpr SettingForm any_count{};
constexpr SettingForm any_size{SettingForm::Kind::memory};
constexpr SettingForm number_from(std::int64_t least, std::int64_t most = INT32_MAX) {
  return {SettingForm::Kind::number, least, most};
}
constexpr SettingForm one_of(std::string_view words) { return {.kind = SettingForm::Kind::word, .words = words}; }

constexpr DirectiveRule settable(std::string_view names, SettingForm form, std::string_view advice = {},
                                 Treatment treatment = harmless) {
  const bool takes_several =
      form.kind == SettingForm::Kind::save_points || form.kind == SettingForm::Kind::buffer_limits;
  return {names, treatment, advice, {}, takes_several, form};
}

// The first row with a name decides. drop_in/redis_options.cc reads the values of those that are mapped.
constexpr auto directive_rules = std::to_array<DirectiveRule>({
    {"requirepass", mapped, "use --redis-password-file FILE, or the variable ARMAZEM_REDIS_PASSWORD"},
    {"port aof-load-truncated", mapped},
    {"bind", mapped, "use --listen ADDRESS", {}, true},
    {"protected-mode", mapped, "to serve other machines without a password, use --without-keys"},
    {"unixsocket", mapped, "use --redis-socket PATH"},
    {"unixsocketperm", mapped, "leave it out; the permissions of the socket's directory decide who can connect"},
    {"dir dbfilename appendfilename appenddirname", mapped,
     "use --data DIRECTORY; 'armazem import' copies the data of a Redis"},
    settable("appendonly", one_of(yes_or_no), always_on_disk, mapped),
    {"maxclients", mapped, "use --max-connections NUMBER"},
    settable("loglevel", one_of("debug, verbose, notice, warning, nothing"), "use --log-level LEVEL", mapped),
    {"slowlog-log-slower-than commandlog-execution-slower-than", mapped, "use --slow-log DURATION"},
    settable("notify-keyspace-events", {SettingForm::Kind::event_classes},
             "send CONFIG SET notify-keyspace-events once; the store keeps it", mapped),
    settable("timeout", number_from(0), "send CONFIG SET timeout SECONDS", mapped),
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

    settable("save", {SettingForm::Kind::save_points}, always_on_disk),
    settable("appendfsync", one_of("everysec, always, no"), always_on_disk),
    settable("stop-writes-on-bgsave-error", one_of(yes_or_no), always_on_disk),
    {"maxmemory", harmless, "the data is on disk; --block-cache SIZE sets the memory that caches it"},
    {"maxmemory-policy", harmless, "leave it out; nothing is evicted, as with noeviction"},
    {"databases", harmless, "leave it out; their number is fixed, and CONFIG GET databases shows it"},
    {"io-threads", harmless, "use --threads NUMBER"},
    settable("tcp-keepalive", number_from(0), "leave it out; idle Redis clients get keepalive probes"),
    {"logfile supervised pidfile", harmless, in_foreground},
    settable("lua-time-limit busy-reply-threshold", any_count, "use --script-time DURATION"),
    {"proto-max-bulk-len", harmless, "use --value-max SIZE"},
    {"tls-cert-file tls-key-file", harmless, own_tls},
    {"masterauth", harmless, no_replication},
    settable("client-output-buffer-limit", {SettingForm::Kind::buffer_limits}),
    {"oom-score-adj-values latency-tracking-info-percentiles shutdown-on-sig* ignore-warnings", harmless, {}, {}, true},
    // These tune encodings, memory, files, logs and replication, and Redis can change them while it runs.
    settable("hash-max-listpack-entries hash-max-ziplist-entries zset-max-listpack-entries zset-max-ziplist-entries "
             "set-max-listpack-entries set-max-listpack-value set-max-intset-entries stream-node-max-entries "
             "tracking-table-max-keys slowlog-max-len latency-monitor-threshold acllog-max-len repl-backlog-ttl",
             any_count),
    settable("hash-max-listpack-value hash-max-ziplist-value zset-max-listpack-value zset-max-ziplist-value "
             "hll-sparse-max-bytes stream-node-max-bytes auto-aof-rewrite-min-size",
             any_size),
    settable("active-defrag-ignore-bytes repl-backlog-size", {SettingForm::Kind::memory, 1}),
    settable("client-query-buffer-limit", {SettingForm::Kind::memory, 1 << 20}),
    settable("list-max-listpack-size list-max-ziplist-size", number_from(INT32_MIN)),
    settable("list-compress-depth lfu-decay-time lfu-log-factor hz auto-aof-rewrite-percentage shutdown-timeout "
             "repl-diskless-sync-delay replica-priority slave-priority",
             number_from(0)),
    settable("maxmemory-samples repl-timeout", number_from(1)),
    settable("maxmemory-eviction-tenacity", number_from(0, 100)),
    settable("active-expire-effort", number_from(1, 10)),
    settable("active-defrag-cycle-min active-defrag-cycle-max", number_from(1, 99)),
    settable("active-defrag-threshold-lower active-defrag-threshold-upper", number_from(0, 1000)),
    settable(
        "lazyfree-lazy-eviction lazyfree-lazy-expire lazyfree-lazy-server-del lazyfree-lazy-user-del "
        "lazyfree-lazy-user-flush activedefrag activerehashing jemalloc-bg-thread dynamic-hz rdbcompression "
        "rdb-del-sync-files rdb-save-incremental-fsync aof-rewrite-incremental-fsync aof-use-rdb-preamble "
        "aof-timestamp-enabled no-appendfsync-on-rewrite crash-log-enabled crash-memcheck-enabled latency-tracking "
        "repl-diskless-sync replica-read-only slave-read-only replica-lazy-flush replica-serve-stale-data",
        one_of(yes_or_no)),
    // The others of that kind, and those of later versions.
    {"*-max-listpack-* *-max-ziplist-* stream-node-max-* stream-idmp-* array-s* hash-seed maxmemory-clients "
     "lazyfree-lazy-* lfu-* active-defrag-* disable-thp oom-score-adj io-threads-do-reads events-per-io-thread *cpulist "
     "lookahead prefetch-batch-max-size tcp-backlog max-new-*-per-cycle locale-collate rdbchecksum rdb-version-check "
     "*-incremental-fsync aof-load-corrupt-tail-max-size auto-aof-rewrite-* sanitize-dump-payload always-show-logo "
     "set-proc-title proc-title-template syslog-* log-format log-timestamp-format hide-user-data-from-log "
     "crash-*-enabled slowlog-entry-* commandlog-* key-memory-histograms extended-redis-compatibility",
     harmless},
    // These matter only with a feature that we lack, and whose own directive stops the start.
    {"repl-* replica-* slave-* masteruser primaryauth primaryuser min-*-max-lag dual-channel-replication-enabled "
     "propagation-error-behavior lua-replicate-commands bind-source-addr availability-zone cluster-* tls-* "
     "acl-pubsub-default enable-*-command enable-protected-configs",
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

}  // namespace armazem::resp
