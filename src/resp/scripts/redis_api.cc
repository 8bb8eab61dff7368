// The table `redis` of scripts.
#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "core/redis_names.h"
#include "core/text.h"
#include "resp/commands/command.h"
#include "resp/commands/key_log.h"
#include "resp/commands/missing_commands.h"
#include "resp/commands/refusals.h"
#include "resp/commands/subcommands.h"
#include "resp/name_digest.h"
#include "resp/permissions.h"
#include "resp/protocol/redis_version.h"
#include "resp/protocol/words.h"
#include "resp/scripts/lua_state.h"
#include "resp/scripts/script.h"

namespace armazem::resp {
namespace {

// ---- redis.call

// Replaces a number on the stack by its text: Lua's own has only 14 digits.
void write_out_number(lua_State* lua, int index) {
  push_text(lua, double_text(lua_tonumber(lua, index)));
  lua_replace(lua, index);
}

// Returns the key's index in the view. Looking among a few declared keys is cheaper than opening one.
std::size_t key_for_script(Call& script, std::string_view name, int database) {
  constexpr std::size_t searched_keys_max = 32;
  constexpr std::size_t opening_work = 256;
  const Arguments declared = script.arguments.subspan(3, std::min(script.key_count(), searched_keys_max));
  const auto found = database == script.database ? std::ranges::find(declared, name) : declared.end();
  if (found != declared.end()) return script.key(static_cast<std::size_t>(found - declared.begin()));
  script.meter.add_work(opening_work);
  if (database == 0 && Key::is_plain(name)) return script.view.open_plain(name);
  return script.view.open(key_of_redis_name(database, name, name_digest));
}

constexpr std::string_view unknown_in_script = "ERR Unknown Redis command called from script";
constexpr std::string_view wrong_arity_in_script = "ERR Wrong number of args calling Redis command from script";

// In a script, Redis words a mistake in a subcommand like one in a command.
std::optional<std::string_view> subcommand_error(const Command& command, Arguments arguments) {
  if (command.subcommands.empty() || arguments.size() < 2 || is_word(arguments[1], "help")) return std::nullopt;
  const Subcommand* const found = command.find_subcommand(arguments[1]);
  if (found == nullptr) return unknown_in_script;
  if (!fits_arity(found->arity, arguments.size())) return wrong_arity_in_script;
  return std::nullopt;
}

// Returns null if scripts may not call it. As in Redis, they may ask every command for HELP.
decltype(Command::on_data) function_for_script(const Command& command, Arguments arguments) noexcept {
  const bool asks_for_help = !command.subcommands.empty() && arguments.size() == 2 && is_word(arguments[1], "help");
  return asks_for_help ? run_data_subcommand : command.for_script();
}

// The error, if the script may not run this command. `keys` gets their indexes in the view.
std::optional<std::string> admit_command(const ScriptUsage& usage, const Command* command, Arguments arguments,
                                         boost::container::small_vector<std::size_t, 2>& keys) {
  Call& script = *usage.call;
  if (command == nullptr) return std::string(unknown_in_script);
  if (!command->takes(arguments.size())) return std::string(wrong_arity_in_script);
  if (function_for_script(*command, arguments) == nullptr) {
    return "ERR This Redis command is not allowed from script";
  }
  if (const auto error = subcommand_error(*command, arguments)) return std::string(*error);
  if (command->writes() && (script.script->read_only || usage.forbids_writes)) {
    return "ERR Write commands are not allowed from read-only scripts.";
  }
  if (command->has(flags::publishes) && missing_right(script.script->api_key.get(), needs::write, arguments[1])) {
    script.script->forbidden = ScriptContext::Forbidden{needs::write, std::string(arguments[1])};
    return std::string(no_permission_for_channel);
  }
  for (const KeyUse& use : command->key_uses(arguments)) {
    const std::string_view name = arguments[use.argument];
    if (missing_right(script.script->api_key.get(), use.needs, name)) {
      script.script->forbidden = ScriptContext::Forbidden{use.needs, std::string(name)};
      return std::string(no_permission_for_key);
    }
    keys.push_back(key_for_script(script, name, use.database.value_or(usage.database)));
  }
  if (command->read_prefixes == nullptr) return std::nullopt;
  for (const std::string_view prefix : command->read_prefixes(arguments)) {
    if (!missing_right(script.script->api_key.get(), needs::sight, prefix)) continue;
    script.script->forbidden = ScriptContext::Forbidden{needs::sight, std::string(prefix)};
    return std::string(no_permission_for_key);
  }
  return std::nullopt;
}

// Clients decode an error as text, so the bytes of a binary name appear as escapes.
std::string quoted_name(std::string_view name) {
  constexpr std::size_t shown_bytes_max = 128;
  const bool is_text = is_utf8(name);
  const std::string_view shown = is_text ? utf8_prefix(name, shown_bytes_max) : name.substr(0, shown_bytes_max);
  std::string quoted = "'";
  for (const char c : shown) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= ' ' && (is_text || byte <= '~')) {
      quoted.push_back(c);
    } else {
      append_hex(quoted.append("\\x"), {&c, 1});
    }
  }
  return quoted + (shown.size() < name.size() ? "...'" : "'");
}

// Returns a sentence with the name and the first keys of the command on the stack, which has failed with this error.
std::string describe_failed_command(lua_State* lua, std::string_view error) {
  constexpr std::size_t shown_keys_max = 3;
  std::vector<std::string_view> texts;
  for (int i = 1; i <= lua_gettop(lua) && lua_type(lua, i) == LUA_TSTRING; ++i) texts.push_back(lua_text(lua, i));
  if (texts.empty()) return {};
  std::string sentence = " Command " + quoted_name(texts.front());
  const std::optional<ScriptContext::Forbidden>& forbidden = usage_of(lua).call->script->forbidden;
  if (error == no_permission_for_key && forbidden && !forbidden->name.empty()) {
    return sentence + ", key " + quoted_name(forbidden->name) + ".";
  }
  const Command* const command = find_command(texts.front());
  const KeyUses uses = command != nullptr && command->takes(texts.size()) ? command->key_uses(texts) : KeyUses();
  for (std::size_t i = 0; i < std::min(uses.size(), shown_keys_max); ++i) {
    sentence += (i > 0 ? ", " : uses.size() > 1 ? ", keys " : ", key ") + quoted_name(texts[uses[i].argument]);
  }
  if (uses.size() > shown_keys_max) sentence += " and " + std::to_string(uses.size() - shown_keys_max) + " more";
  return sentence + ".";
}

void run_command(lua_State* lua, std::string& answer) {
  ScriptUsage& usage = usage_of(lua);
  Reply reply(answer, usage.dialect);
  Call& script = *usage.call;
  boost::container::small_vector<std::string_view, 16> texts;
  std::size_t bytes = 0;
  for (int i = 1, count = lua_gettop(lua); i <= count; ++i) {
    if (const int type = lua_type(lua, i); type == LUA_TNUMBER) {
      write_out_number(lua, i);
    } else if (type != LUA_TSTRING) {
      return reply.error("ERR Lua redis lib command arguments must be strings or integers");
    }
    const std::string_view text = lua_text(lua, i);
    texts.emplace_back(text.data(), text.size());  // A copy of the view would stall the processor.
    bytes += text.size();
  }
  if (texts.empty()) return reply.error("ERR Please specify at least one argument for this redis lib call");
  // One string can be thousands of arguments, and a command may copy them all before it looks at a limit.
  if (!script.meter.spend(bytes) || !script.meter.hold(CostMeter::Memory::members, bytes)) usage.is_stopped = true;
  check_limits(lua);
  const Arguments arguments(texts.data(), texts.size());
  const Command* const command = find_command(arguments.front());
  boost::container::small_vector<std::size_t, 2> keys;
  const auto keep_if_refused = [&] {
    if (script.refusals != nullptr) keep_refusal(answer, arguments, *script.refusals);
  };
  if (const auto error = admit_command(usage, command, arguments, keys)) {
    reply.error(*error);
    if (*error == unknown_in_script && find_missing_command(arguments)) usage.unexpected_error = *error;
    return keep_if_refused();
  }

  Call call(arguments, {keys.data(), keys.size()}, script.view, reply, script.meter);
  call.database = usage.database;
  call.script = script.script;
  call.broker = script.broker;
  call.notified = script.notified;
  call.effects = script.effects;
  if (call.spend()) call.execute(*command, function_for_script(*command, arguments));
  keep_if_refused();
  if (script.key_log != nullptr) script.key_log->note(call);
  usage.database = call.database;
  script.view.close_opened();
  if (call.is_refused) usage.unexpected_error = without_line_ends(std::string_view(answer).substr(1));
  // A write that is too large also undoes the EXEC around the script.
  if (command->writes() && (!answer.starts_with('-') || !call.unexpected_error.empty())) usage.has_written = true;
  // In a void pass, the script may be waiting for a change that was ignored.
  if (script.view.workspace().is_stuck()) script.meter.exceed("round trips to the database (--script-time)");
  if (!may_commit(script.view, script.meter) || !call.spend(reply.size())) {
    usage.is_stopped = true;
    script.meter.explain("." + describe_failed_command(lua, {}));
  }
  check_limits(lua);
}

template <bool raises>
int call_command(lua_State* lua) {
  constexpr std::size_t kept_answer_bytes = std::size_t{16} << 10;
  thread_local std::string kept;
  std::string answer = std::exchange(kept, {});
  answer.clear();
  CostMeter& meter = *usage_of(lua).meter;
  meter.enter(CostMeter::Phase::command_of_script);
  run_command(lua, answer);
  const bool fails = raises && answer.starts_with('-');
  if (fails) {
    ScriptUsage& usage = usage_of(lua);
    usage.error_of_command = without_line_ends(std::string_view(answer).substr(1));
    usage.failed_command = describe_failed_command(lua, usage.error_of_command);
  }
  lua_settop(lua, 0);  // The arguments may fill the stack, and the command has taken effect.
  std::string_view rest = answer;
  push_answer(lua, rest);
  if (answer.capacity() <= kept_answer_bytes) kept.swap(answer);
  meter.enter(CostMeter::Phase::script);
  return fails ? lua_error(lua) : 1;
}

// ---- the other functions

// As an error of a command: without the line of the script in front.
int raise_redis_error(lua_State* lua, std::string_view error) {
  push_table_of(lua, "err", error);
  return lua_error(lua);
}

// Otherwise it pushes the error.
bool has_one_text(lua_State* lua) {
  if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING) return true;
  push_table_of(lua, "err", "ERR wrong number or type of arguments");
  return false;
}

int error_reply(lua_State* lua) {
  if (!has_one_text(lua)) return 1;
  std::string text(without_line_ends(lua_text(lua, 1)));
  if (text.starts_with('-')) text.erase(0, 1);
  push_table_of(lua, "err", text.contains(' ') ? text : "ERR " + text);
  return 1;
}

int status_reply(lua_State* lua) {
  if (has_one_text(lua)) push_table_of(lua, "ok", lua_text(lua, 1));
  return 1;
}

int sha1hex(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise_redis_error(lua, "ERR wrong number of arguments");
  push_text(lua, sha1_text(lua_text(lua, 1)));
  return 1;
}

int setresp(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise_redis_error(lua, "ERR redis.setresp() requires one argument.");
  const lua_Integer version = lua_tointeger(lua, 1);
  if (version != 2 && version != 3) return raise_redis_error(lua, "ERR RESP version must be 2 or 3.");
  usage_of(lua).dialect = static_cast<Dialect>(version);
  return 0;
}

constexpr int log_warning = 3;

// It writes nothing: the message may hold values, and the log never does.
int log_nothing(lua_State* lua) {
  if (lua_gettop(lua) < 2) return raise_redis_error(lua, "ERR redis.log() requires two arguments or more.");
  if (lua_isnumber(lua, 1) == 0) return raise_redis_error(lua, "ERR First argument must be a number (log level).");
  const lua_Integer level = lua_tointeger(lua, 1);
  return level >= 0 && level <= log_warning ? 0 : raise_redis_error(lua, "ERR Invalid debug level.");
}

// Every write is durable, whatever a script would be content with.
int set_repl(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise_redis_error(lua, "ERR redis.set_repl() requires one argument.");
  return 0;
}

// Scripts for Redis before 5 ask for it. Only effects are ever stored here.
int replicate_commands(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}

}  // namespace

void push_redis_table(lua_State* lua) {
  constexpr auto functions = std::to_array<luaL_Reg>({
      {"call", call_command<true>},
      {"error_reply", error_reply},
      {"log", log_nothing},
      {"pcall", call_command<false>},
      {"replicate_commands", replicate_commands},
      {"set_repl", set_repl},
      {"setresp", setresp},
      {"sha1hex", sha1hex},
      {"status_reply", status_reply},
      {nullptr, nullptr},
  });
  constexpr auto numbers = std::to_array<std::pair<const char*, int>>({
      {"LOG_DEBUG", 0},
      {"LOG_VERBOSE", 1},
      {"LOG_NOTICE", 2},
      {"LOG_WARNING", log_warning},
      {"REPL_NONE", 0},
      {"REPL_AOF", 1},
      {"REPL_REPLICA", 2},
      {"REPL_SLAVE", 2},
      {"REPL_ALL", 3},
      {"REDIS_VERSION_NUM", redis_version_number},
  });
  lua_newtable(lua);
  luaL_register(lua, nullptr, functions.data());
  for (const auto& [name, number] : numbers) {
    lua_pushinteger(lua, number);
    lua_setfield(lua, -2, name);
  }
  push_text(lua, redis_version);
  lua_setfield(lua, -2, "REDIS_VERSION");
}

}  // namespace armazem::resp
