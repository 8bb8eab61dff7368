// What clients ask about the server. Only what is true here is answered, and nothing is counted for it: some clients ask
// on every connection.
#include <algorithm>
#include <array>
#include <utility>

#include "core/redis_names.h"
#include "io/build_info.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/help.h"
#include "resp/protocol/words.h"
#include "resp/session.h"

namespace armazem::resp {
namespace {

constexpr std::size_t names_asked_max = 256;

void time_of_store(Call& call) {
  call.reply.array(2);
  call.reply.bulk(std::to_string(call.view.now_ms() / 1000));
  call.reply.bulk(std::to_string(call.view.now_ms() % 1000 * 1000));
}

void info(Session& session, Arguments arguments, Reply& reply) {
  const auto uptime =
      std::chrono::duration_cast<std::chrono::seconds>(MonotonicClock::now() - session.services.started);
  const std::array<std::pair<std::string_view, std::string>, 6> sections{{
      {"Server",
       "redis_version:" + std::string(redis_version) + "\r\narmazem_version:" + std::string(build::version) +
           "\r\nredis_mode:standalone\r\narch_bits:64\r\nuptime_in_seconds:" + std::to_string(uptime.count()) + "\r\n"},
      {"Memory", "maxmemory:0\r\nmaxmemory_policy:noeviction\r\n"},
      {"Persistence", "loading:0\r\naof_enabled:1\r\n"},
      {"Replication", "role:master\r\nconnected_slaves:0\r\n"},
      {"Cluster", "cluster_enabled:0\r\n"},
      {"Keyspace", ""},
  }};
  const auto is_asked = [&](std::string_view name) {
    return std::ranges::any_of(arguments.subspan(1), [name](std::string_view asked) { return is_word(asked, name); });
  };
  const bool all = arguments.size() == 1 || is_asked("all") || is_asked("default") || is_asked("everything");
  std::string text;
  for (const auto& [name, lines] : sections) {
    if (all || is_asked(in_lower_case(name))) {
      text.append(text.empty() ? "# " : "\r\n# ").append(name).append("\r\n").append(lines);
    }
  }
  reply.text(text);
}

void config(Session& session, Arguments arguments, Reply& reply) {
  if (is_word(arguments[1], "set"))
    return reply.error("ERR CONFIG SET is not supported: settings are those of the server");
  if (is_word(arguments[1], "help")) return list_subcommands(reply, {"GET <pattern> [<pattern> ...]"});
  if (!is_word(arguments[1], "get")) return reply.error(unknown_subcommand_error(arguments));
  const Arguments patterns = arguments.subspan(2);
  if (patterns.empty() || patterns.size() > names_asked_max) return reply.error(arity_error("config|get"));
  std::vector<std::pair<std::string_view, std::string>> settings{
      {"appendfsync", "always"},
      {"appendonly", "yes"},
      {"databases", std::to_string(redis_databases)},
      {"maxmemory", "0"},
      {"maxmemory-policy", "noeviction"},
      {"notify-keyspace-events", ""},
      {"proto-max-bulk-len", std::to_string(session.services.value_bytes_max)},
      {"save", ""},
      {"timeout", "0"},
  };
  std::erase_if(settings, [&](const auto& setting) {
    return std::ranges::none_of(patterns, [&](std::string_view pattern) {
      return matches_pattern(in_lower_case(excerpt(pattern)), setting.first);
    });
  });
  reply.map(settings.size());
  for (const auto& [name, value] : settings) {
    reply.bulk(name);
    reply.bulk(value);
  }
}

// ---- COMMAND

void describe_command(const Command& command, Reply& reply) {
  constexpr std::size_t fields = 10;
  std::vector<std::string_view> flags;
  const bool finds_own_keys = command.keys.first == 0 && command.adjust_keys != nullptr;
  if (command.keys.first != 0 && command.on_data != nullptr)
    flags.emplace_back(command.writes() ? "write" : "readonly");
  if (command.on_data == nullptr || command.runs_script()) flags.emplace_back("noscript");
  if (command.role == Command::Role::before_auth) flags.emplace_back("no_auth");
  if (finds_own_keys) flags.emplace_back("movablekeys");
  reply.array(fields);
  reply.bulk(command.name);
  reply.integer(command.arity);
  reply.set(flags.size());
  for (const std::string_view flag : flags) reply.status(flag);
  for (const int position : {command.keys.first, command.keys.last, command.keys.step}) reply.integer(position);
  for (int empty = 0; empty < 4; ++empty) reply.set(0);  // categories, tips, key specifications, subcommands
}

void command_getkeys(Arguments arguments, Reply& reply) {
  const Command* const command = find_command(arguments.front());
  if (command == nullptr) return reply.error("ERR Invalid command specified");
  if (!command->takes(arguments.size())) return reply.error("ERR Invalid number of arguments specified for command");
  KeyUses uses = command->key_uses(arguments);
  uses.erase(std::ranges::unique(uses, {}, &KeyUse::argument).begin(), uses.end());
  if (uses.empty()) return reply.error("ERR The command has no key arguments");
  reply.array(uses.size());
  for (const KeyUse& use : uses) reply.bulk(arguments[use.argument]);
}

// There is no DOCS: when it is refused, redis-cli shows its own help and hints for arguments.
void command(Session& /*session*/, Arguments arguments, Reply& reply) {
  const std::string what = arguments.size() == 1 ? "info" : in_lower_case(excerpt(arguments[1]));
  const Arguments rest = arguments.subspan(std::min<std::size_t>(2, arguments.size()));
  if (what == "getkeys" && !rest.empty()) return command_getkeys(rest, reply);
  if (rest.size() > names_asked_max) return reply.error(arity_error("command|" + what));
  if (what == "count") return reply.integer(all_commands().size());
  if (what == "help") {
    return list_subcommands(reply, {"COUNT", "GETKEYS <command> [<argument> ...]", "INFO [<command> ...]", "LIST"});
  }
  if (what != "info" && (what != "list" || !rest.empty())) return reply.error(unknown_subcommand_error(arguments));
  reply.array(rest.empty() ? all_commands().size() : rest.size());
  for (const std::string_view name : rest) {
    const Command* const found = find_command(name);
    found != nullptr ? describe_command(*found, reply) : reply.null();
  }
  if (!rest.empty()) return;
  for (const Command& one : all_commands()) what == "list" ? reply.bulk(one.name) : describe_command(one, reply);
}

constexpr auto server_rows = std::to_array<Command>({
    {.name = "command", .arity = -1, .on_session = command},
    {.name = "config", .arity = -2, .on_session = config},
    {.name = "info", .arity = -1, .on_session = info},
    {.name = "time", .arity = 1, .on_data = time_of_store},
});

}  // namespace

std::span<const Command> server_commands() { return server_rows; }

}  // namespace armazem::resp
