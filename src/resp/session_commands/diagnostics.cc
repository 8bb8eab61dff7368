// SLOWLOG and MONITOR, which show the commands of other clients.
#include <array>
#include <string>
#include <vector>

#include "core/counter_text.h"
#include "resp/commands/command.h"
#include "resp/commands/subcommands.h"
#include "resp/introspection/introspection.h"
#include "resp/introspection/shown_commands.h"
#include "resp/limits.h"
#include "resp/permissions.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// Returns false if it has answered with an error.
bool check_slowlog_reader(Session& session, Reply& reply) {
  const ApiKey* const api_key = session.identity.api_key();
  if (api_key == nullptr || api_key->allows_somewhere(Right::admin)) return true;
  if (session.identity.may_somewhere(Right::metrics, "slowlog")) return true;
  reply.error(no_permission_for_command("slowlog", "'metrics' or 'admin'"));
  return false;
}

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

void slowlog_get(Session& session, Arguments arguments, Reply& reply) {
  constexpr std::int64_t count_default = 10;
  if (!check_slowlog_reader(session, reply)) return;
  if (arguments.size() > 3) return reply.error(arity_error("slowlog|get"));
  const std::optional<std::int64_t> count = arguments.size() == 3 ? parse_counter(arguments[2]) : count_default;
  if (!count || *count < -1) return reply.error("ERR count should be greater than or equal to -1");
  const std::vector<SlowCommands::Entry> entries = session.services.introspection->slow_commands.newest(
      *count == -1 ? slow_commands_max : static_cast<std::size_t>(*count));
  const bool shows_all = may_see_commands(session.identity.api_key());
  reply.array(entries.size());
  for (const SlowCommands::Entry& entry : entries) reply_slow_command(entry, shows_all, reply);
}

void slowlog_len(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (check_slowlog_reader(session, reply)) reply.integer(session.services.introspection->slow_commands.size());
}

void slowlog_reset(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (!session.identity.may_somewhere(Right::admin, "slowlog")) {
    return reply.error(no_permission_for_command("slowlog|reset", "'admin'"));
  }
  session.identity.log_operation("slowlog reset");
  session.services.introspection->slow_commands.clear();
  reply.ok();
}

constexpr auto slowlog_rows = std::to_array<Subcommand>({
    {"get", -2, "GET [<count>]", slowlog_get},
    {"len", 2, "LEN", slowlog_len},
    {"reset", 2, "RESET", slowlog_reset},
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
    {.name = "slowlog", .arity = -2, .on_session = run_subcommand, .subcommands = slowlog_rows},
});

}  // namespace

std::span<const Command> diagnostic_commands() { return diagnostic_rows; }

}  // namespace armazem::resp
