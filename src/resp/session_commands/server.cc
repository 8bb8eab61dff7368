// What clients ask about the server. Only what is true here is answered. INFO and CONFIG have their own files.
#include <algorithm>
#include <array>

#include "core/counter_text.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/subcommands.h"
#include "resp/limits.h"
#include "resp/scripts/script.h"
#include "resp/session/session.h"
#include "resp/session_commands/config.h"
#include "resp/session_commands/stateless.h"

namespace armazem::resp {
namespace {

// As in Redis, it stands still during a script.
void time_of_store(Call& call) {
  const Services& services = *call.script->services;
  std::optional<std::uint64_t>& time_us = call.script->time_us;
  if (!time_us) time_us = services.microseconds->next(call.view, !services.is_alone, services.time);
  call.reply.array(2);
  call.reply.bulk(std::to_string(*time_us / 1'000'000));
  call.reply.bulk(std::to_string(*time_us % 1'000'000));
}

constexpr auto config_rows = std::to_array<Subcommand>({
    {"get", -3, "GET <pattern> [<pattern> ...]", config_get},
    {.name = "set",
     .arity = -4,
     .usage = "SET <setting> <value> [<setting> <value> ...]",
     .on_session = config_set_in_exec,
     .exclusive = config_set,
     .flags = flags::changes_connection,
     .may_queue = may_queue_config_set},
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

// ---- what clients ask to learn that this is a plain, single server

void acl_whoami(Session& /*session*/, Arguments /*arguments*/, Reply& reply) { reply.bulk("default"); }
void module_list(Session& /*session*/, Arguments /*arguments*/, Reply& reply) { reply.array(0); }
void cluster(Arguments /*arguments*/, Reply& reply) { reply.error("ERR This instance has cluster support disabled"); }

constexpr auto acl_rows = std::to_array<Subcommand>({{"whoami", 2, "WHOAMI", acl_whoami}});
constexpr auto module_rows = std::to_array<Subcommand>({{"list", 2, "LIST", module_list}});

constexpr auto server_rows = std::to_array<Command>({
    {.name = "acl", .arity = -2, .on_session = run_subcommand, .subcommands = acl_rows},
    stateless_command<cluster>("cluster", -2),
    {.name = "command",
     .arity = -1,
     .on_session = command,
     .in_script = command_in_script,
     .subcommands = command_rows},
    {.name = "config", .arity = -2, .on_session = run_subcommand, .subcommands = config_rows},
    {.name = "module", .arity = -2, .on_session = run_subcommand, .subcommands = module_rows},
    {.name = "role", .arity = 1, .on_session = role},
    {.name = "time", .arity = 1, .on_data = time_of_store, .in_transaction = time_of_store},
    stateless_command<wait_for_replicas>("wait", 3),
});

}  // namespace

std::span<const Command> server_commands() { return server_rows; }

}  // namespace armazem::resp
