#include "resp/commands/missing_commands.h"

#include <algorithm>
#include <array>

#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

struct MissingGroup {
  std::string_view parent;  // If it is not empty, the names are its subcommands.
  std::string_view names;
  std::string_view remedy;
  bool error_has_remedy = false;
};

constexpr std::string_view use_own_figures = "use INFO, SLOWLOG, /metrics or 'armazem doctor'";

constexpr auto missing_groups = std::to_array<MissingGroup>({
    {"", "dump restore",
     "Armazem has no DUMP or RESTORE; use COPY, 'armazem export' or 'armazem import --from redis://...'", true},
    {"", "save bgsave lastsave bgrewriteaof",
     "every write is on disk before its answer; for a copy, use 'armazem backup'", true},
    {"", "function fcall fcall_ro", "Armazem has no functions; use EVAL", true},
    {"", "hexpire hexpireat hexpiretime hgetex hpersist hpexpire hpexpireat hpexpiretime hpttl hsetex httl",
     "fields of a hash do not expire; use keys that do, or set the client up for Redis 7.2"},
    {"", "delex delifeq digest hgetdel msetex xackdel xdelex", "use a script, or set the client up for Redis 7.2"},
    {"", "asking clusterscan sentinel", "set the client up for a standalone server"},
    {"", "failover migrate psync replconf replicaof restore-asking slaveof sync",
     "copy data with 'armazem import' or 'armazem export'"},
    {"", "module bf.* cf.* cms.* ft.* graph.* json.* tdigest.* topk.* ts.* vadd vsim",
     "there are no modules; keep Redis for this feature"},
    {"", "commandlog debug latency lolwut pfdebug pfselftest", use_own_figures},
    {"", "acl", "manage API keys with 'armazem keys'"},
    {"", "shutdown", "stop the server with SIGTERM"},
    {"", "swapdb", "use RENAME or MOVE inside MULTI"},
    {"", "waitaof", "leave it out: by default, every write is on disk before its answer"},
    {"client", "capa maint_notifications", ""},
    {"client", "import-source", "leave it out: keys always expire"},
    {"client", "pause unpause", "stop the clients instead; 'armazem backup' needs no pause"},
    {"command", "docs", ""},
    {"command", "getkeysandflags", "use COMMAND GETKEYS"},
    {"config", "resetstat rewrite", "leave it out: counters only grow, and settings are not written to a file"},
    {"memory", "doctor malloc-stats purge stats", use_own_figures},
    {"script", "debug show", "debug the script on Redis"},
});

// Returns the name in the list that stands for `given`.
std::optional<std::string_view> find_listed_name(std::string_view names, std::string_view given) noexcept {
  while (!names.empty()) {
    const std::string_view name = names.substr(0, names.find(' '));
    const std::size_t star = name.find('*');
    if (is_word(given.substr(0, star), name.substr(0, star))) return name;
    names.remove_prefix(std::min(names.size(), name.size() + 1));
  }
  return std::nullopt;
}

}  // namespace

std::optional<MissingCommand> find_missing_command(Arguments arguments) noexcept {
  for (const MissingGroup& group : missing_groups) {
    if (group.parent.empty()) {
      const std::optional<std::string_view> name = find_listed_name(group.names, arguments[0]);
      if (name) return MissingCommand{*name, {}, group.remedy, group.error_has_remedy};
    } else if (arguments.size() > 1 && is_word(arguments[0], group.parent)) {
      const std::optional<std::string_view> name = find_listed_name(group.names, arguments[1]);
      if (name) return MissingCommand{group.parent, *name, group.remedy};
    }
  }
  return std::nullopt;
}

}  // namespace armazem::resp
