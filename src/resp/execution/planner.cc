#include "resp/execution/planner.h"

#include <algorithm>
#include <utility>

#include "resp/execution/run_keys.h"
#include "resp/introspection/introspection.h"
#include "resp/limits.h"
#include "resp/permissions.h"
#include "resp/protocol/words.h"
#include "resp/scripts/interpreter.h"
#include "resp/session/store_wait.h"
#include "resp/session_commands/saving.h"
#include "resp/tracking/tracker.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

std::string sha_of(const Command& command, Arguments arguments) {
  return command.has(flags::names_script) ? in_lower_case(excerpt(arguments[1])) : sha1_text(arguments[1]);
}

// A run keeps its scripts in memory, and no share counts them. Those of BullMQ have up to 40 KB each.
constexpr std::size_t run_script_bytes_max = script_source_bytes_max;

bool has_script(const Run& run, const ScriptStore::Found& script) noexcept {
  return std::ranges::any_of(run.steps.rbegin(), run.steps.rend(),
                             [&script](const Step& step) { return step.script && step.script->script == script; });
}

std::string subscriber_error(const Command& command, Arguments arguments) {
  const Subcommand* const subcommand = arguments.size() > 1 ? command.find_subcommand(arguments[1]) : nullptr;
  return "ERR Can't execute '" + std::string(command.name) +
         (subcommand != nullptr ? "|" + std::string(subcommand->name) : "") +
         "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context";
}

void note_if_refused(std::string_view answer, Arguments arguments) {
  if (const auto refused = refusal_in(answer, arguments)) note_refused_command(*refused);
}

}  // namespace

bool Planner::plan(Request& request, Run& run) {
  const Arguments arguments = request.arguments();
  const Command* const command = find_served_command(session_.services, arguments.front());
  session_.activity.note(command, arguments);
  if (session_.tracker) session_.tracker->begin_request(command);
  if (command != nullptr && arguments.size() > 1 && command->has(flags::runs_queue) &&
      session_.identity.is_authenticated()) {
    session_.multi.discard();
    refuse(command, "EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command", run);
    return true;
  }
  Multi& multi = session_.multi;
  std::optional<std::string> error = refusal(command, arguments);
  if (!error && multi.queues(*command)) error = multi.admit(*command, request, sizeof(Step) + sizeof(CheckedCommand));
  if (error) {
    refuse(command, *error, run);
    note_if_refused(run.steps.back().answer, arguments);
    return true;
  }
  const bool is_queued_as_it_is = multi.queues(*command) && command->has_form_for_exec(arguments);
  if (command->exclusive_for(arguments) != nullptr && !is_queued_as_it_is) return false;
  if (command->prepare != nullptr || is_bulk(*command, request)) return false;
  if (command->has(flags::blocks) && !multi.queues(*command)) return false;
  if (command->has(flags::changes_api_key) && !run.steps.empty()) return false;
  ScriptStore::Found script;
  if (command->runs_script()) {
    script = session_.services.scripts.remembered(session_.identity.owner(), sha_of(*command, arguments),
                                                  MonotonicClock::now());
    if (!script) return false;
  }
  accept({command, std::move(request), std::move(script)}, run);
  return true;
}

bool Planner::is_bulk(const Command& command, const Request& request) const noexcept {
  if (session_.multi.is_open()) return command.has(flags::runs_queue) && session_.multi.queued_bytes() > bulk_bytes_min;
  return command.on_data != nullptr &&
         (request.size_bytes() > bulk_bytes_min || request.arguments().size() > bulk_arguments_min);
}

Task<void> Planner::plan_exclusive(Request request, Run& run) {
  const Arguments arguments = request.arguments();
  const Command& command = *find_served_command(session_.services, arguments.front());
  if (const auto exclusive = command.exclusive_for(arguments)) {
    session_.services.introspection->monitors.show(session_, command, arguments);
    const bool is_queued = session_.multi.queues(command);
    CheckedCommand queued{&command};
    Reply reply = is_queued ? Reply(queued.answer, session_.dialect) : answer(&command, run);
    co_await exclusive(session_, arguments, reply);
    note_if_refused(is_queued ? queued.answer : run.steps.back().answer, arguments);
    if (is_queued) co_return accept(std::move(queued), run);
    run.steps.back().request = std::move(request);  // SLOWLOG may show it.
    co_return;
  }
  run.is_large = is_bulk(command, request);
  if (command.prepare != nullptr) co_await command.prepare(session_, arguments);
  if (command.runs_script()) {
    co_await plan_script(command, std::move(request), run);
  } else {
    accept({&command, std::move(request)}, run);
  }
  if (run.is_large) co_await declare_keys_in_slices(session_, run);
}

Task<void> Planner::plan_script(const Command& command, Request request, Run& run) {
  const Arguments arguments = request.arguments();
  ScriptStore& scripts = session_.services.scripts;
  const std::string owner(session_.identity.owner());
  Script given{sha_of(command, arguments), {}};
  Result<ScriptStore::Found> found;
  if (command.has(flags::names_script)) {
    found = co_await call_store(session_, [&](Deadline until) { return scripts.find(owner, given.sha, until); });
  } else {
    given.source = arguments[1];
    if (const auto error = compile_error(owner, given, session_.shares.turn()))
      co_return accept({&command, {}, nullptr, *error}, run);
    found = co_await call_store(session_, [&](Deadline until) { return scripts.add(owner, given, until); });
  }
  if (!found) co_return refuse(&command, store_error(found.error()), run);
  if (!*found) co_return accept({&command, {}, nullptr, "NOSCRIPT No matching script. Please use EVAL."}, run);
  accept({&command, std::move(request), std::move(*found)}, run);
}

void Planner::refuse_dropped(std::string_view name, std::string_view error, Run& run) {
  const Command* const command = find_command(name);
  if (session_.tracker) session_.tracker->begin_request(command);
  refuse(command, note_refusal(std::string(error)), run);
  // This is WATCH. A client that overlooks the error must not get its EXEC.
  if (command != nullptr && command->has(flags::not_queued) && command->has_keys()) session_.multi.fail_watch();
}

std::optional<std::string> Planner::refusal(const Command* command, Arguments arguments) {
  if (!session_.identity.is_authenticated() && (command == nullptr || !command->has(flags::before_auth))) {
    return session_.identity.refuse_unauthenticated(command != nullptr ? command->name : "other");
  }
  if (command == nullptr) return unknown_command_error(arguments);
  if (!command->takes(arguments.size())) return arity_error(command->name);
  if (session_.only_listens() && !command->has(flags::while_subscribed)) return subscriber_error(*command, arguments);
  if (session_.identity.api_key() == nullptr || command->on_data == nullptr) return std::nullopt;
  if (command->has(flags::publishes) && !session_.identity.may(needs::write, arguments[1], command->name)) {
    return std::string(no_permission_for_channel);
  }
  if (auto error = command->runs_script() ? session_.identity.script_refusal(command->name) : std::nullopt)
    return error;
  for (const KeyUse& use : command->key_uses(arguments)) {
    // The store loads and locks the keys of a script. What it may do with them is checked for each of its commands.
    const std::string_view name = arguments[use.argument];
    const bool allowed = command->runs_script() ? session_.identity.may_name(name, command->name)
                                                : session_.identity.may(use.needs, name, command->name);
    if (!allowed) return std::string(no_permission_for_key);
  }
  if (command->read_prefixes == nullptr) return std::nullopt;
  for (const std::string_view prefix : command->read_prefixes(arguments)) {
    if (!session_.identity.may(needs::sight, prefix, command->name)) return std::string(no_permission_for_key);
  }
  return std::nullopt;
}

Reply Planner::answer(const Command* command, Run& run) const {
  return {run.steps.emplace_back(Step{Step::Kind::answered, command}).answer, session_.dialect};
}

void Planner::refuse(const Command* command, std::string_view error, Run& run) {
  answer(command, run).error(error);
  session_.multi.refuse();
}

void Planner::accept(CheckedCommand checked, Run& run) {
  const Command& command = *checked.command;
  if (session_.multi.queues(command)) {
    if (const auto error = session_.multi.enqueue(std::move(checked))) return refuse(&command, *error, run);
    answer(nullptr, run).status("QUEUED");
    run.steps.back().is_counted = false;
  } else if (command.has(flags::runs_queue) && session_.multi.is_open()) {
    add_exec(command, run);
    session_.services.introspection->monitors.show(session_, command, checked.request.arguments());
  } else {
    if (checked.script && !has_script(run, checked.script)) script_bytes_ += checked.script->source.size();
    if (script_bytes_ > run_script_bytes_max) run.is_closed = true;
    add_step(std::move(checked), run);
  }
}

void Planner::add_step(CheckedCommand checked, Run& run) {
  const Command& command = *checked.command;
  const Arguments arguments = checked.request.arguments();
  if (!checked.error.empty()) return answer(&command, run).error(checked.error);
  if (!checked.answer.empty()) {
    run.steps.emplace_back(Step{Step::Kind::answered, &command}).answer = std::move(checked.answer);
    return;
  }
  session_.services.introspection->monitors.show(session_, command, arguments);
  const bool answers_subscriber = command.on_subscriber != nullptr && session_.only_listens();
  if (const auto on_session = answers_subscriber ? command.on_subscriber : command.on_session) {
    Reply reply = answer(&command, run);
    on_session(session_, arguments, reply);
    uncounted_bytes_ += reply.size();
    return note_if_refused(run.steps.back().answer, arguments);
  }
  run.argument_bytes += checked.request.size_bytes();
  Step& step = run.steps.emplace_back(Step{Step::Kind::command, &command, session_.dialect, session_.database});
  step.request = std::move(checked.request);
  step.tracks_reads = session_.tracker && session_.tracker->tracks_reads();
  if (!run.is_large) declare_keys(session_, step, run);
  if (!checked.script && command.in_transaction == nullptr) return;
  step.script = std::make_unique<ScriptContext>(ScriptContext{std::move(checked.script),
                                                              session_.identity.shared_api_key(), !command.writes(),
                                                              &session_.services, session_.activity.local_port});
}

void Planner::add_exec(const Command& exec, Run& run) {
  using Verdict = Multi::Exec::Verdict;
  Multi::Exec taken = session_.multi.take_exec();
  if (taken.verdict == Verdict::command_refused) {
    const std::string reason = taken.error.empty() ? "" : " " + taken.error;
    return answer(&exec, run).error("EXECABORT Transaction discarded because of previous errors." + reason);
  }
  if (taken.verdict == Verdict::watch_failed) return answer(&exec, run).null_array();
  for (const Watched& one : taken.watched) run.keys.push_back({one.key, false});
  run.steps.push_back(
      {Step::Kind::exec, &exec, session_.dialect, session_.database, taken.watched.size(), taken.commands.size()});
  run.steps.back().watched = std::move(taken.watched);
  add_members(std::move(taken.commands), run);
}

// Commands such as SELECT take effect at once, because later members depend on them. The connection then gets its old
// choices back until the EXEC has succeeded.
void Planner::add_members(Multi::Queue members, Run& run) {
  const std::size_t exec = run.steps.size() - 1;
  std::optional<ConnectionChoices> before;
  if (members.size() > run_steps_max) run.steps.reserve(run.steps.size() + members.size());
  for (; !members.empty(); members.pop_front()) {
    CheckedCommand& member = members.front();
    const bool changes_connection = member.command->has(flags::changes_connection, member.request.arguments());
    if (changes_connection && !before) before = session_.choices();
    add_step(std::move(member), run);
  }
  if (!before) return;
  run.steps[exec].choices = std::make_unique<ConnectionChoices>(session_.choices());
  session_.choose(std::move(*before));
  run.is_closed = true;
}

}  // namespace armazem::resp
