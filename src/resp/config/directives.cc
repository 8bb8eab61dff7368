#include "resp/config/directives.h"

#include <algorithm>
#include <array>

#include "algorithms/pattern.h"
#include "core/text.h"
#include "ports/key_ledger.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

using enum Treatment;

constexpr std::string_view always_on_disk = "leave it out; by default, every write is on disk before its answer";
constexpr std::string_view in_foreground = "leave it out; the server stays in the foreground";
constexpr std::string_view one_budget = "leave it out; --memory-budget bounds what clients hold";
constexpr std::string_view no_replication = "there is no replication; several servers share a database; see --store";
constexpr std::string_view no_acl_users =
    "there are no ACL users. Keep only a password, or use --keys FILE; see 'armazem keys --help'";
constexpr std::string_view own_tls = "use --tls-certificate FILE and --tls-key FILE, which apply to all ports";

constexpr SettingForm any_count{};
constexpr SettingForm any_size{SettingForm::Kind::memory};
constexpr SettingForm any_text{SettingForm::Kind::text};
constexpr SettingForm ways_to_stop{.kind = SettingForm::Kind::words, .words = "default, save, nosave, now, force"};
constexpr SettingForm number_from(std::int64_t least, std::int64_t most = INT32_MAX) {
  return {SettingForm::Kind::number, least, most};
}
constexpr SettingForm one_of(std::string_view words) { return {.kind = SettingForm::Kind::word, .words = words}; }

constexpr DirectiveRule settable(std::string_view names, SettingForm form, std::string_view advice = {},
                                 Treatment treatment = harmless) {
  return {names, treatment, advice, {}, form.has_several_words(), form};
}

// The first row with a name decides. drop_in/redis_options.cc reads the values of those that are mapped.
constexpr auto directive_rules = std::to_array<DirectiveRule>({
    {"requirepass", mapped, "use --redis-password-file FILE, or the variable ARMAZEM_REDIS_PASSWORD"},
    {"port", mapped},
    settable("aof-load-truncated", one_of(yes_or_no), {}, mapped),
    {"bind", mapped, "use --listen ADDRESS", {}, true},
    {"protected-mode", mapped, "to serve other machines without a password, use --without-keys"},
    {"unixsocket", mapped, "use --redis-socket PATH"},
    {"unixsocketperm", mapped, "leave it out; the permissions of the socket's directory decide who can connect"},
    {"dir dbfilename appendfilename appenddirname", mapped,
     "use --data DIRECTORY; 'armazem import' copies the data of a Redis"},
    settable("appendonly", one_of(yes_or_no), always_on_disk, mapped),
    {"maxclients", mapped, "use --max-connections NUMBER"},
    {"loglevel", mapped, "use --log-level LEVEL"},
    {"logfile", mapped, "redirect standard error, which has the log"},
    {"pidfile supervised", mapped, in_foreground},
    {"proto-max-bulk-len", mapped, "use --value-max SIZE"},
    {"client-output-buffer-limit", mapped, one_budget, {}, true},
    settable("tcp-keepalive", number_from(0), "send CONFIG SET tcp-keepalive SECONDS", mapped),
    {"slowlog-log-slower-than commandlog-execution-slower-than", mapped, "use --slow-log DURATION"},
    settable("notify-keyspace-events", {SettingForm::Kind::event_classes},
             "send CONFIG SET notify-keyspace-events once; the store keeps it", mapped),
    settable("timeout", number_from(0), "send CONFIG SET timeout SECONDS", mapped),
    settable("maxmemory", any_size, {}, mapped),
    settable("maxmemory-policy", one_of(eviction_policy_names), {}, mapped),
    {"include", mapped, "use --config FILE, which is TOML"},
    {"aclfile", mapped, no_acl_users, ""},
    {"user", mapped, no_acl_users, {}, true},
    settable("save", {SettingForm::Kind::save_points}, always_on_disk, mapped),
    settable("shutdown-on-sigterm shutdown-on-sigint", ways_to_stop, {}, mapped),

    {"redis-password", stops, "use --redis-password-file FILE, or the variable ARMAZEM_REDIS_PASSWORD"},
    {"rename-command", stops, "commands cannot be renamed or hidden. Leave it out if clients may use that command"},
    {"replicaof|slaveof", stops, no_replication, "no one"},
    {"sentinel", stops, no_replication},
    {"cluster-enabled", stops, no_replication, "no"},
    {"min-replicas-to-write|min-slaves-to-write", stops, no_replication, "0"},
    {"loadmodule", stops, "there are no modules. Leave it out if your application uses none, or else keep Redis"},
    {"tls-port", stops,
     "use --tls-certificate FILE and --tls-key FILE, which apply to all ports. They check no client certificates, so set "
     "a password if your clients had to show one",
     "0"},
    {"rdma-port", stops, "there is no RDMA; clients must use TCP", "0"},
    {"import-mode", stops, "leave it out; keys always expire", "no"},
    {"daemonize", stops, in_foreground, "no"},
    {"unixsocketgroup", stops, "leave it out; give the socket's directory that group and the setgid bit", ""},
    {"syslog-enabled", stops, "leave it out; send standard error to syslog, as systemd does", "no"},
    {"log-format log-timestamp-format", stops, "leave it out; --log-format chooses text or JSON", "legacy"},
    {"slowlog-max-len|commandlog-slow-execution-max-len", stops, "leave it out; the slow log has 128 entries", "128"},
    {"locale-collate", stops, "leave it out; texts are ordered by their bytes", ""},
    {"client-query-buffer-limit", stops, one_budget, "1073741824"},
    {"maxmemory-clients", stops, one_budget, "0"},
    {"oom-score-adj", stops, "leave it out; use OOMScoreAdjust of systemd, or oom_score_adj of Docker", "no"},
    {"server-cpulist|server_cpulist bio-cpulist|bio_cpulist aof-rewrite-cpulist|aof_rewrite_cpulist "
     "bgsave-cpulist|bgsave_cpulist",
     stops, "leave it out; choose the processors with taskset or a cpuset", ""},
    {"socket-mark-id", stops, "leave it out; sockets get no mark", "0"},
    {"mptcp", stops, "leave it out; there is no multipath TCP", "no"},
    {"availability-zone", stops, "leave it out; one server has no replica that clients could prefer", ""},

    settable("appendfsync", one_of("everysec, always, no"), always_on_disk),
    settable("stop-writes-on-bgsave-error", one_of(yes_or_no), always_on_disk),
    {"databases", harmless, "leave it out; their number is fixed, and CONFIG GET databases shows it"},
    {"io-threads", harmless, "use --threads NUMBER"},
    settable("busy-reply-threshold|lua-time-limit", any_count, "use --script-time DURATION"),
    {"tls-cert-file tls-key-file", harmless, own_tls},
    {"masterauth masteruser", harmless, no_replication, ""},
    {"rdma-bind", harmless, {}, {}, true},
    {"ignore-warnings", harmless, {}, {}, true, any_text},
    // These tune encodings, memory, files and logs, or matter only with replicas, Redis Cluster or ACL users. They are all
    // the others that Redis 7.2 can change while it runs, except those of TLS.
    settable("hash-max-listpack-entries|hash-max-ziplist-entries zset-max-listpack-entries|zset-max-ziplist-entries "
             "set-max-listpack-entries set-max-listpack-value set-max-intset-entries stream-node-max-entries "
             "tracking-table-max-keys latency-monitor-threshold acllog-max-len repl-backlog-ttl cluster-node-timeout",
             any_count),
    settable("hash-max-listpack-value|hash-max-ziplist-value zset-max-listpack-value|zset-max-ziplist-value "
             "hll-sparse-max-bytes stream-node-max-bytes auto-aof-rewrite-min-size cluster-link-sendbuf-limit",
             any_size),
    settable("active-defrag-ignore-bytes repl-backlog-size", {SettingForm::Kind::memory, 1}),
    settable("list-max-listpack-size|list-max-ziplist-size", number_from(INT32_MIN)),
    settable("list-compress-depth lfu-decay-time lfu-log-factor hz auto-aof-rewrite-percentage shutdown-timeout "
             "repl-diskless-sync-delay repl-diskless-sync-max-replicas replica-priority|slave-priority "
             "min-replicas-max-lag|min-slaves-max-lag cluster-migration-barrier "
             "cluster-replica-validity-factor|cluster-slave-validity-factor",
             number_from(0)),
    settable("maxmemory-samples repl-timeout repl-ping-replica-period|repl-ping-slave-period", number_from(1)),
    settable("maxmemory-eviction-tenacity", number_from(0, 100)),
    settable("active-expire-effort", number_from(1, 10)),
    settable("active-defrag-cycle-min active-defrag-cycle-max", number_from(1, 99)),
    settable("active-defrag-threshold-lower active-defrag-threshold-upper", number_from(0, 1000)),
    settable("active-defrag-max-scan-fields", number_from(1, INT64_MAX)),
    settable("replica-announce-port|slave-announce-port cluster-announce-port cluster-announce-bus-port "
             "cluster-announce-tls-port",
             number_from(0, UINT16_MAX)),
    settable(
        "lazyfree-lazy-eviction lazyfree-lazy-expire lazyfree-lazy-server-del lazyfree-lazy-user-del "
        "lazyfree-lazy-user-flush activedefrag activerehashing jemalloc-bg-thread dynamic-hz rdbcompression "
        "rdb-del-sync-files rdb-save-incremental-fsync aof-rewrite-incremental-fsync aof-use-rdb-preamble "
        "aof-disable-auto-gc aof-timestamp-enabled no-appendfsync-on-rewrite crash-log-enabled crash-memcheck-enabled latency-tracking "
        "repl-diskless-sync repl-disable-tcp-nodelay replica-read-only|slave-read-only replica-announced "
        "replica-lazy-flush|slave-lazy-flush replica-serve-stale-data|slave-serve-stale-data "
        "replica-ignore-maxmemory|slave-ignore-maxmemory replica-ignore-disk-write-errors "
        "cluster-replica-no-failover|cluster-slave-no-failover cluster-require-full-coverage "
        "cluster-allow-reads-when-down cluster-allow-pubsubshard-when-down cluster-allow-replica-migration",
        one_of(yes_or_no)),
    settable("sanitize-dump-payload", one_of("no, yes, clients")),
    settable("acl-pubsub-default", one_of("allchannels, resetchannels")),
    settable("repl-diskless-load", one_of("disabled, on-empty-db, swapdb")),
    settable("propagation-error-behavior", one_of("ignore, panic, panic-on-replicas")),
    settable("cluster-preferred-endpoint-type", one_of("ip, hostname, unknown-endpoint")),
    settable("oom-score-adj-values", {SettingForm::Kind::oom_scores}),
    settable("latency-tracking-info-percentiles", {SettingForm::Kind::percentiles}),
    settable("proc-title-template bind-source-addr replica-announce-ip|slave-announce-ip cluster-announce-ip "
             "cluster-announce-hostname cluster-announce-human-nodename",
             any_text),
    // Those of that kind that Redis reads only at its start, and those of later versions.
    {"*-max-listpack-* *-max-ziplist-* stream-node-max-* stream-idmp-* array-s* hash-seed "
     "lazyfree-lazy-* lfu-* active-defrag-* disable-thp io-threads-do-reads events-per-io-thread "
     "lookahead prefetch-batch-max-size tcp-backlog max-new-*-per-cycle rdbchecksum rdb-version-check "
     "*-incremental-fsync aof-load-corrupt-tail-max-size auto-aof-rewrite-* always-show-logo "
     "set-proc-title syslog-* hide-user-data-from-log "
     "crash-*-enabled slowlog-entry-* commandlog-* key-memory-histograms extended-redis-compatibility",
     harmless},
    // These matter only with a feature that we lack, and whose own directive stops the start.
    {"repl-* replica-* slave-* primaryauth primaryuser min-*-max-lag dual-channel-replication-enabled "
     "lua-replicate-commands cluster-* tls-* enable-*-command enable-protected-configs rdma-* "
     "slot-migration-*",
     harmless},
});

// Returns the entry of the rule's names that has this one, as its spellings. It is empty if there is none.
std::vector<std::string_view> entry_with_name(const DirectiveRule& rule, std::string_view name) {
  for (const std::string_view entry : split(rule.names, ' ')) {
    std::vector<std::string_view> spellings = split(entry, '|');
    if (std::ranges::any_of(spellings, [name](auto pattern) { return matches_pattern(pattern, name); }))
      return spellings;
  }
  return {};
}

}  // namespace

const DirectiveRule* find_rule(std::string_view name) {
  for (const DirectiveRule& rule : directive_rules) {
    if (!entry_with_name(rule, name).empty()) return &rule;
  }
  return nullptr;
}

std::optional<std::string_view> harmless_value_of(std::string_view name) {
  for (const DirectiveRule& rule : directive_rules) {
    if (rule.harmless_value && !entry_with_name(rule, name).empty()) return rule.harmless_value;
  }
  return std::nullopt;
}

bool is_same_setting(std::string_view value, std::optional<std::string_view> present) {
  if (!present) return false;
  const std::optional<std::uint64_t> bytes = parse_memory(value);
  return value == *present || is_word(value, *present) || (bytes && bytes == parse_memory(*present));
}

std::vector<std::string_view> DirectiveRule::spellings_of(std::string_view name) const {
  std::vector<std::string_view> spellings = entry_with_name(*this, name);
  std::erase_if(spellings, [](std::string_view one) { return one.contains('*'); });
  return spellings;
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
