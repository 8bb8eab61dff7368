// SLOWLOG and MONITOR, which show the commands of other clients.
#include <array>
#include <string>
#include <vector>

#include "core/counter_text.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/subcommands.h"
#include "resp/introspection/introspection.h"
#include "resp/introspection/shown_commands.h"
#include "resp/limits.h"
#include "resp/permissions.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

bool may_read_slowlog(const ApiKey* api_key) noexcept {
  return api_key == nullptr || api_key->allows_somewhere(Right::admin) || api_key->allows_somewhere(Right::metrics);
}

std::string slowlog_reader_error() { return no_permission_for_command("slowlog", "'metrics' or 'admin'"); }
std::string slowlog_reset_error() { return no_permission_for_command("slowlog|reset", "'admin'"); }

// Without `shows_all`, the entry has only the command's name, and nothing about its client.
void reply_slow_command(const SlowCommands::Entry& entry, bool shows_all, Reply& reply) {
  constexpr std::size_t fields = 6;
  reply.array(fields);
  reply.integer(entry.id);
  reply.integer(entry.unix_seconds);
  reply.integer(entry.duration.count());
  const std::size_t words = shows_all ? entry.words.size() : 1;
  reply.array(words);
  for (const std::string& word : std::span(entry.words).first(words)) reply.bulk(word);
  reply.bulk(shows_all ? std::string_view(entry.address) : "");
  reply.bulk(shows_all ? std::string_view(entry.client_name) : "");
}

void slowlog_get(const SlowCommands& slow, const ApiKey* api_key, Arguments arguments, Reply& reply) {
  constexpr std::int64_t count_default = 10;
  if (arguments.size() > 3) return reply.error(arity_error("slowlog|get"));
  const std::optional<std::int64_t> count = arguments.size() == 3 ? parse_counter(arguments[2]) : count_default;
  if (!count || *count < -1) return reply.error("ERR count should be greater than or equal to -1");
  const std::vector<SlowCommands::Entry> entries =
      slow.newest(*count == -1 ? slow_commands_max : static_cast<std::size_t>(*count));
  const bool shows_all = may_see_commands(api_key);
  reply.array(entries.size());
  for (const SlowCommands::Entry& entry : entries) reply_slow_command(entry, shows_all, reply);
}

void slowlog_len(const SlowCommands& slow, const ApiKey* /*api_key*/, Arguments /*arguments*/, Reply& reply) {
  reply.integer(slow.size());
}

template <auto answer>
void read_slowlog(Session& session, Arguments arguments, Reply& reply) {
  const ApiKey* const api_key = session.identity.api_key();
  // The second check logs the denial.
  if (!may_read_slowlog(api_key) && !session.identity.may_somewhere(Right::metrics, "slowlog")) {
    return reply.error(slowlog_reader_error());
  }
  answer(session.services.introspection->slow_commands, api_key, arguments, reply);
}

template <auto answer>
void read_slowlog_in_script(Call& call) {
  const ScriptContext& script = *call.script;
  if (!may_read_slowlog(script.api_key.get())) return call.reply.error(slowlog_reader_error());
  const SlowCommands emptied;
  const SlowCommands& slow = script.resets_slow_log ? emptied : script.services->introspection->slow_commands;
  answer(slow, script.api_key.get(), call.arguments, call.reply);
}

void slowlog_reset(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (!session.identity.may_somewhere(Right::admin, "slowlog")) return reply.error(slowlog_reset_error());
  session.identity.log_operation("slowlog reset");
  session.services.introspection->slow_commands.clear();
  reply.ok();
}

void slowlog_reset_in_script(Call& call) {
  const ScriptContext& script = *call.script;
  if (script.api_key && !script.api_key->allows_somewhere(Right::admin)) return call.reply.error(slowlog_reset_error());
  script.resets_slow_log = true;
  call.reply.ok();
}

constexpr auto slowlog_rows = std::to_array<Subcommand>({
    {"get", -2, "GET [<count>]", read_slowlog<slowlog_get>, nullptr, 0, read_slowlog_in_script<slowlog_get>},
    {"len", 2, "LEN", read_slowlog<slowlog_len>, nullptr, 0, read_slowlog_in_script<slowlog_len>},
    {"reset", 2, "RESET", slowlog_reset, nullptr, 0, slowlog_reset_in_script},
});

Task<void> begin_monitoring(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (!session.identity.may_somewhere(Right::admin, "monitor") || !session.identity.may(needs::sight, "", "monitor")) {
    co_return reply.error(no_permission_for_command("monitor", "'admin', and 'read' without a prefix"));
  }
  if (!session.services.introspection->monitors.add(session)) {
    co_return reply.error(note_refusal("ERR a server may have " + std::to_string(monitors_max) + " monitors"));
  }
  session.identity.log_operation("monitor");
  // An ordinary answer could wait for the client's rate, and the first line would overtake it.
  Reply(session.outlet->push_buffer(), session.dialect).ok();
}

constexpr auto diagnostic_rows = std::to_array<Command>({
    {.name = "monitor", .arity = 1, .exclusive = begin_monitoring},
    {.name = "slowlog",
     .arity = -2,
     .on_session = run_subcommand,
     .in_script = run_data_subcommand,
     .subcommands = slowlog_rows},
});

}  // namespace

std::span<const Command> diagnostic_commands() { return diagnostic_rows; }

}  // namespace armazem::resp
