#include "app/redis_habits.h"

#include <array>

#include "core/text.h"

namespace armazem {
namespace {

struct RedisHabit {
  std::string_view names;  // Spaces separate them.
  std::string_view advice;
};

constexpr auto redis_habits = std::to_array<RedisHabit>({
    {"requirepass redis-password", "use --redis-password-file FILE, or the variable ARMAZEM_REDIS_PASSWORD"},
    {"aclfile user", "use --keys FILE; see 'armazem keys --help'"},
    {"bind", "use --listen ADDRESS"},
    {"protected-mode", "to serve other machines without a password, use --without-keys"},
    {"unixsocket", "use --redis-socket PATH"},
    {"unixsocketperm", "leave it out; the permissions of the socket's directory decide who can connect"},
    {"dir dbfilename appendfilename appenddirname",
     "use --data DIRECTORY; 'armazem import' copies the data of a Redis"},
    {"appendonly appendfsync save stop-writes-on-bgsave-error",
     "leave it out; every write is on disk before its answer"},
    {"maxmemory", "the data is on disk; --block-cache SIZE sets the memory that caches it"},
    {"maxmemory-policy", "leave it out; nothing is evicted, as with noeviction"},
    {"databases", "leave it out; their number is fixed, and CONFIG GET databases shows it"},
    {"maxclients", "use --max-connections NUMBER"},
    {"io-threads", "use --threads NUMBER"},
    {"timeout tcp-keepalive", "leave it out; idle Redis clients stay connected, and get keepalive probes"},
    {"loglevel", "use --log-level LEVEL"},
    {"logfile daemonize supervised pidfile",
     "leave it out; the server stays in the foreground and logs to standard error"},
    {"slowlog-log-slower-than", "use --slow-log DURATION"},
    {"lua-time-limit busy-reply-threshold", "use --script-time DURATION"},
    {"proto-max-bulk-len", "use --value-max SIZE"},
    {"notify-keyspace-events", "send CONFIG SET notify-keyspace-events once; the store keeps it"},
    {"tls-port tls-cert-file tls-key-file", "use --tls-certificate FILE and --tls-key FILE, which apply to all ports"},
    {"replicaof slaveof masterauth cluster-enabled sentinel", "several servers share a database; see --store"},
    {"loadmodule", "there are no modules"},
    {"include", "use --config FILE, which is TOML"},
});

}  // namespace

std::string advice_for_redis_setting(std::string_view name) {
  for (const RedisHabit& habit : redis_habits) {
    for (const std::string_view known : split(habit.names, ' ')) {
      if (known == name) return std::string("\n  ").append(name).append(": ").append(habit.advice);
    }
  }
  return {};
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
         "needs no command." +
         advice + "\n";
}

}  // namespace armazem
