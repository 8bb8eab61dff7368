// EVAL and SCRIPT. The planner finds a script before its command runs.
#include <array>
#include <utility>

#include "core/counter_text.h"
#include "resp/commands/command.h"
#include "resp/commands/options.h"
#include "resp/commands/subcommands.h"
#include "resp/limits.h"
#include "resp/protocol/words.h"
#include "resp/scripts/interpreter.h"
#include "resp/session/session.h"
#include "resp/session/store_wait.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// Each command of the script checks its own permissions.
void keys_of_eval(Arguments arguments, KeyUses& uses) {
  const std::int64_t count = parse_counter(arguments[2]).value_or(0);
  if (std::cmp_greater(count, arguments.size() - 3)) return;
  for (std::size_t i = 0; std::cmp_less(i, count); ++i) uses.push_back({3 + i, needs::value});
}

void eval(Call& call) {
  const std::optional<std::int64_t> count = call.integer(2);
  if (!count) return;
  if (*count < 0) return call.reply.error("ERR Number of keys can't be negative");
  if (std::cmp_greater(*count, call.arguments.size() - 3)) {
    return call.reply.error("ERR Number of keys can't be greater than number of args");
  }
  run_script(call);
}

Task<void> script_load(Session& session, Arguments arguments, Reply& reply) {
  const Script script{sha1_text(arguments[2]), std::string(arguments[2])};
  if (const auto error = compile_error(session.identity.owner(), script, session.shares.turn()))
    co_return reply.error(*error);
  const Result<ScriptStore::Found> added = co_await call_store(session, [&](Deadline until) {
    return session.services.scripts.load(std::string(session.identity.owner()), script, until);
  });
  added ? reply.bulk((*added)->sha) : reply.error(store_error(added.error()));
}

Task<void> script_exists(Session& session, Arguments arguments, Reply& reply) {
  const Arguments digests = arguments.subspan(2);
  if (digests.size() > scripts_asked_max) {
    co_return reply.error(
        note_refusal("ERR one command may ask for " + std::to_string(scripts_asked_max) + " scripts"));
  }
  std::vector<bool> known;
  for (const std::string_view sha : digests) {
    const Result<ScriptStore::Found> found = co_await call_store(session, [&](Deadline until) {
      return session.services.scripts.find(std::string(session.identity.owner()), in_lower_case(sha), until);
    });
    if (!found) co_return reply.error(store_error(found.error()));
    known.push_back(*found != nullptr);
  }
  reply.array(known.size());
  for (const bool is_known : known) reply.integer(is_known);
}

Task<void> script_flush(Session& session, Arguments arguments, Reply& reply) {
  if (!has_only_flush_mode(arguments, 2)) co_return reply.error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  ScriptStore& scripts = session.services.scripts;
  const std::string owner(session.identity.owner());
  for (std::optional<std::string> after = ""; after;) {
    Result<std::optional<std::string>> deleted =
        co_await call_store(session, [&](Deadline until) { return scripts.delete_some(owner, *after, until); });
    if (!deleted) co_return reply.error(store_error(deleted.error()));
    after = std::move(*deleted);
  }
  const bool is_shared = !session.services.is_alone;
  const Result<void> flushed =
      co_await call_store(session, [&](Deadline until) { return scripts.forget(owner, is_shared, until); });
  flushed ? reply.ok() : reply.error(store_error(flushed.error()));
}

// Unlike Redis, it also ends a script that has written, because the writes can be undone.
Task<void> script_kill(Session& session, Arguments /*arguments*/, Reply& reply) {
  const Services& services = session.services;
  const ApiKey* const api_key = session.identity.api_key();
  std::optional<std::string> owner;
  if (api_key != nullptr && !api_key->allows_somewhere(Right::admin)) owner = api_key->id;
  Result<bool> killed = services.running_scripts->kill(owner);
  if (!*killed && !services.is_alone) {
    killed = co_await RunningScripts::kill_elsewhere(services.transactor, std::move(owner), session.deadline());
  }
  if (!killed) co_return reply.error(store_error(killed.error()));
  if (!*killed) co_return reply.error("NOTBUSY No scripts in execution right now.");
  session.identity.log_operation("script kill");
  reply.ok();
}

constexpr auto script_subcommand_rows = std::to_array<Subcommand>({
    {"exists", -3, "EXISTS <sha1> [<sha1> ...]", nullptr, script_exists, flags::runs_when_queued},
    {"flush", -2, "FLUSH [ASYNC|SYNC]", nullptr, script_flush},
    {"kill", -2, "KILL", nullptr, script_kill, flags::runs_when_queued},
    {"load", 3, "LOAD <script>", nullptr, script_load, flags::runs_when_queued},
});

Task<void> script(Session& session, Arguments arguments, Reply& reply) {
  if (const auto error = session.identity.script_refusal("script")) co_return reply.error(*error);
  co_await run_exclusive_subcommand(session, arguments, reply);
}

constexpr Command eval_row(std::string_view name, Flags more) {
  const auto all = static_cast<Flags>(flags::script | more);
  return {.name = name, .arity = -3, .on_data = eval, .adjust_keys = keys_of_eval, .flags = all};
}

constexpr auto script_rows = std::to_array<Command>({
    eval_row("eval", flags::writes),
    eval_row("eval_ro", 0),
    eval_row("evalsha", flags::names_script | flags::writes),
    eval_row("evalsha_ro", flags::names_script),
    {.name = "script", .arity = -2, .exclusive = script, .subcommands = script_subcommand_rows},
});

}  // namespace

std::span<const Command> script_commands() { return script_rows; }

}  // namespace armazem::resp
