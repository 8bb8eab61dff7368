// EVAL and SCRIPT. The planner finds a script before its command runs.
#include <array>
#include <utility>

#include "core/counter_text.h"
#include "resp/commands/command.h"
#include "resp/commands/help.h"
#include "resp/errands.h"
#include "resp/protocol/words.h"
#include "resp/scripts/interpreter.h"
#include "resp/session.h"

namespace armazem::resp {
namespace {

constexpr std::size_t scripts_asked_max = 100;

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
  if (std::cmp_not_equal(*count, call.key_count())) {
    return call.reply.error("ERR Number of keys can't be greater than number of args");
  }
  run_script(call);
}

Task<void> script_load(Session& session, std::string_view source, Reply& reply) {
  Script script{sha1_text(source), std::string(source)};
  if (const auto error = compile_error(session.owner(), script, *session.turn)) co_return reply.error(*error);
  const Result<ScriptStore::Found> added =
      co_await session.services.scripts.add(std::string(session.owner()), std::move(script), session.deadline());
  added ? reply.bulk((*added)->sha) : reply.error(store_error(added.error()));
}

Task<void> script_exists(Session& session, Arguments digests, Reply& reply) {
  if (digests.size() > scripts_asked_max) {
    co_return reply.error("ERR one command may ask for " + std::to_string(scripts_asked_max) + " scripts");
  }
  const Deadline deadline = session.deadline();
  std::vector<bool> known;
  for (const std::string_view sha : digests) {
    const Result<ScriptStore::Found> found =
        co_await session.services.scripts.find(std::string(session.owner()), in_lower_case(sha), deadline);
    if (!found) co_return reply.error(store_error(found.error()));
    known.push_back(*found != nullptr);
  }
  reply.array(known.size());
  for (const bool is_known : known) reply.integer(is_known);
}

Task<void> script_flush(Session& session, Arguments options, Reply& reply) {
  if (options.size() > 1 || (!options.empty() && !is_word(options[0], "sync") && !is_word(options[0], "async"))) {
    co_return reply.error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  }
  const Result<void> flushed =
      co_await session.services.scripts.flush(std::string(session.owner()), session.deadline());
  flushed ? reply.ok() : reply.error(store_error(flushed.error()));
}

void script_help(Reply& reply) {
  list_subcommands(reply, {"EXISTS <sha1> [<sha1> ...]", "FLUSH [ASYNC|SYNC]", "KILL", "LOAD <script>"});
}

Task<void> script(Session& session, Arguments arguments, Reply& reply) {
  if (const auto error = session.script_refusal("script")) co_return reply.error(*error);
  const Arguments rest = arguments.subspan(2);
  if (is_word(arguments[1], "load")) {
    if (rest.size() != 1) co_return reply.error(arity_error("script|load"));
    co_await script_load(session, rest[0], reply);
  } else if (is_word(arguments[1], "exists")) {
    if (rest.empty()) co_return reply.error(arity_error("script|exists"));
    co_await script_exists(session, rest, reply);
  } else if (is_word(arguments[1], "flush")) {
    co_await script_flush(session, rest, reply);
  } else if (is_word(arguments[1], "kill")) {  // none runs long enough
    reply.error("NOTBUSY No scripts in execution right now.");
  } else if (is_word(arguments[1], "help")) {
    script_help(reply);
  } else {
    reply.error(unknown_subcommand_error(arguments));
  }
}

constexpr Command eval_row(std::string_view name, Command::Role role) {
  return {.name = name, .arity = -3, .on_data = eval, .adjust_keys = keys_of_eval, .role = role};
}

constexpr auto script_rows = std::to_array<Command>({
    eval_row("eval", Command::Role::script),
    eval_row("eval_ro", Command::Role::read_only_script),
    eval_row("evalsha", Command::Role::script),
    eval_row("evalsha_ro", Command::Role::read_only_script),
    {.name = "script", .arity = -2, .alone = script},
});

}  // namespace

std::span<const Command> script_commands() { return script_rows; }

}  // namespace armazem::resp
