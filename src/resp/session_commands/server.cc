// What clients ask about the server. Only what is true here is answered. INFO has its own file.
#include <algorithm>
#include <array>
#include <utility>

#include "algorithms/pattern.h"
#include "core/counter_text.h"
#include "core/redis_names.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/keyspace_events.h"
#include "resp/commands/subcommands.h"
#include "resp/introspection/introspection.h"
#include "resp/limits.h"
#include "resp/permissions.h"
#include "resp/protocol/words.h"
#include "resp/pubsub/broker.h"
#include "resp/session/saver.h"
#include "resp/session/session.h"
#include "resp/session/store_wait.h"
#include "resp/session_commands/stateless.h"

namespace armazem::resp {
namespace {

void time_of_store(Call& call) {
  call.reply.array(2);
  call.reply.bulk(std::to_string(call.view.now_ms() / 1000));
  call.reply.bulk(std::to_string(call.view.now_ms() % 1000 * 1000));
}

constexpr std::string_view notification_setting = "notify-keyspace-events";

void config_get(Session& session, Arguments arguments, Reply& reply) {
  const Arguments patterns = arguments.subspan(2);
  if (patterns.size() > names_asked_max) return reply.error(arity_error("config|get"));
  const IntrospectionOptions& options = session.services.introspection->options;
  const std::int64_t slow_us = options.slow_time / std::chrono::microseconds(1);
  std::vector<std::pair<std::string_view, std::string>> settings{
      {"appendfsync", "always"},
      {"appendonly", "yes"},
      {"databases", std::to_string(redis_databases)},
      {"maxclients", std::to_string(options.connections_max)},
      {"maxmemory", "0"},
      {"maxmemory-policy", "noeviction"},
      {notification_setting, event_classes_text(session.services.broker->notifications().classes())},
      {"proto-max-bulk-len", std::to_string(session.services.value_bytes_max)},
      {"save", ""},
      {"slowlog-log-slower-than", std::to_string(slow_us > 0 ? slow_us : -1)},
      {"slowlog-max-len", std::to_string(slow_commands_max)},
      {"timeout", "0"},
  };
  if (const Saver* const saver = session.services.saver) {
    settings.emplace_back("dbfilename", saver->state().file_name);
    settings.emplace_back("dir", saver->state().folder);
  }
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

Task<void> config_set(Session& session, Arguments arguments, Reply& reply) {
  if (arguments.size() != 4 || !is_word(arguments[2], notification_setting)) {
    co_return reply.error(
        "ERR CONFIG SET is not supported, except for notify-keyspace-events: settings are those of the server");
  }
  const std::optional<EventClasses> classes = parse_event_classes(arguments[3]);
  if (!classes) {
    co_return reply.error(
        "ERR CONFIG SET failed (possibly related to argument 'notify-keyspace-events') - Invalid event class character. "
        "Use 'Ag$lshzxeKEtd'.");
  }
  NotificationSetting& setting = session.services.broker->notifications();
  if (!session.identity.may_somewhere(Right::admin, "config")) {
    co_return reply.error(no_permission_for_command("config|set", "'admin'"));
  }
  session.identity.log_operation("config set");
  const Result<bool> changed =
      co_await call_store(session, [&](Deadline until) { return setting.change(*classes, until); });
  if (!changed) co_return reply.error(store_error(session, changed.error()));
  *changed ? reply.ok() : reply.error(upgrade_before_messages);
}

constexpr auto config_rows = std::to_array<Subcommand>({
    {"get", -3, "GET <pattern> [<pattern> ...]", config_get},
    {"set", -4, "SET notify-keyspace-events <classes>", nullptr, config_set},
});

// ---- COMMAND

void describe_command(const Command& command, Reply& reply) {
  constexpr std::size_t fields = 10;
  std::vector<std::string_view> shown;
  const bool finds_own_keys = command.keys.first == 0 && command.adjust_keys != nullptr;
  if (command.for_script() == nullptr) {
    shown.emplace_back("noscript");
  } else if (command.has_keys()) {
    shown.emplace_back(command.writes() ? "write" : "readonly");
  }
  if (command.has(flags::blocks)) shown.emplace_back("blocking");
  if (command.has(flags::before_auth)) shown.emplace_back("no_auth");
  if (finds_own_keys) shown.emplace_back("movablekeys");
  reply.array(fields);
  reply.bulk(command.name);
  reply.integer(command.arity);
  reply.set(shown.size());
  for (const std::string_view flag : shown) reply.status(flag);
  for (const int position : {command.keys.first, command.keys.last, command.keys.step}) reply.integer(position);
  for (int empty = 0; empty < 4; ++empty) reply.set(0);  // categories, tips, key specifications, subcommands
}

void command_getkeys(Arguments all, Reply& reply) {
  const Arguments arguments = all.subspan(2);
  const Command* const command = find_command(arguments.front());
  if (command == nullptr) return reply.error("ERR Invalid command specified");
  if (!command->takes(arguments.size())) return reply.error("ERR Invalid number of arguments specified for command");
  KeyUses uses = command->key_uses(arguments);
  uses.erase(std::ranges::unique(uses, {}, &KeyUse::argument).begin(), uses.end());
  if (uses.empty()) return reply.error("ERR The command has no key arguments");
  reply.array(uses.size());
  for (const KeyUse& use : uses) reply.bulk(arguments[use.argument]);
}

void command_count(Arguments /*arguments*/, Reply& reply) { reply.integer(all_commands().size()); }

void describe_all_commands(Reply& reply) {
  reply.array(all_commands().size());
  for (const Command& one : all_commands()) describe_command(one, reply);
}

void command_info(Arguments arguments, Reply& reply) {
  const Arguments names = arguments.subspan(2);
  if (names.empty()) return describe_all_commands(reply);
  if (names.size() > names_asked_max) return reply.error(arity_error("command|info"));
  reply.array(names.size());
  for (const std::string_view name : names) {
    const Command* const found = find_command(name);
    found != nullptr ? describe_command(*found, reply) : reply.null();
  }
}

void command_list(Arguments /*arguments*/, Reply& reply) {
  reply.array(all_commands().size());
  for (const Command& one : all_commands()) reply.bulk(one.name);
}

// There is no DOCS: when it is refused, redis-cli shows its own help and hints for arguments.
constexpr auto command_rows = std::to_array<Subcommand>({
    stateless_subcommand<command_count>("count", -2, "COUNT"),
    stateless_subcommand<command_getkeys>("getkeys", -3, "GETKEYS <command> [<argument> ...]"),
    stateless_subcommand<command_info>("info", -2, "INFO [<command> ...]"),
    stateless_subcommand<command_list>("list", 2, "LIST"),
});

void command(Session& session, Arguments arguments, Reply& reply) {
  arguments.size() == 1 ? describe_all_commands(reply) : run_subcommand(session, arguments, reply);
}

void command_in_script(Call& call) {
  call.arguments.size() == 1 ? describe_all_commands(call.reply) : run_data_subcommand(call);
}

// Every write that was answered is already as durable as the store makes it. The store's standbys are no replicas that
// this server could count, so it claims none.
void wait_for_replicas(Arguments arguments, Reply& reply) {
  if (!parse_counter(arguments[1])) return reply.error(not_an_integer);
  const std::optional<std::int64_t> timeout = parse_counter(arguments[2]);
  if (!timeout) return reply.error("ERR timeout is not an integer or out of range");
  *timeout < 0 ? reply.error("ERR timeout is negative") : reply.integer(0);
}

void role(Session& /*session*/, Arguments /*arguments*/, Reply& reply) {
  reply.array(3);
  reply.bulk("master");
  reply.integer(0);
  reply.array(0);
}

constexpr auto server_rows = std::to_array<Command>({
    {.name = "command",
     .arity = -1,
     .on_session = command,
     .in_script = command_in_script,
     .subcommands = command_rows},
    {.name = "config", .arity = -2, .on_session = run_subcommand, .subcommands = config_rows},
    {.name = "role", .arity = 1, .on_session = role},
    {.name = "time", .arity = 1, .on_data = time_of_store},
    stateless_command<wait_for_replicas>("wait", 3),
});

}  // namespace

std::span<const Command> server_commands() { return server_rows; }

}  // namespace armazem::resp
