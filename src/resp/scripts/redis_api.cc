// The table `redis` of scripts, and how answers become Lua values and back.
#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <utility>

#include "core/counter_text.h"
#include "resp/commands/command.h"
#include "resp/permissions.h"
#include "resp/scripts/lua_state.h"
#include "resp/scripts/script.h"

namespace armazem::resp {
namespace {

constexpr int answer_depth_max = 64;
constexpr std::size_t value_work = 64;

void push_table_of(lua_State* lua, const char* name, std::string_view text) {
  lua_createtable(lua, 0, 1);
  push_text(lua, text);
  lua_setfield(lua, -2, name);
}

// ---- from a command's answer to Lua

// Takes one answer in RESP2, as our own commands write it, from `rest`.
void push_answer(lua_State* lua, std::string_view& rest) {
  const char type = rest.front();
  const std::string_view line = rest.substr(1, rest.find('\r') - 1);
  rest.remove_prefix(line.size() + 3);
  if (type == '+' || type == '-') return push_table_of(lua, type == '+' ? "ok" : "err", line);
  const std::int64_t number = parse_counter(line).value_or(0);
  if (type == ':') return lua_pushnumber(lua, static_cast<lua_Number>(number));
  if (number < 0) return lua_pushboolean(lua, 0);
  if (type == '$') {
    push_text(lua, rest.substr(0, static_cast<std::size_t>(number)));
    return rest.remove_prefix(static_cast<std::size_t>(number) + 2);
  }
  lua_createtable(lua, static_cast<int>(number), 0);
  for (int i = 1; i <= number; ++i) {
    push_answer(lua, rest);
    lua_rawseti(lua, -2, i);
  }
}

// ---- redis.call

// Replaces a number on the stack by its text: Lua's own has only 14 digits.
void write_out_number(lua_State* lua, int index) {
  std::array<char, 32> digits{};
  const auto written =
      std::to_chars(digits.begin(), digits.end(), lua_tonumber(lua, index), std::chars_format::general, 17);
  push_text(lua, {digits.begin(), written.ptr});
  lua_replace(lua, index);
}

// The error, if the script may not run this command. `keys` gets their indexes in the view.
std::optional<std::string> admit_command(const Call& script, const Command* command, Arguments arguments,
                                         boost::container::small_vector<std::size_t, 2>& keys) {
  if (command == nullptr) return "ERR Unknown Redis command called from script";
  if (!command->takes(arguments.size())) return "ERR Wrong number of args calling Redis command from script";
  const char* const not_allowed = "ERR This Redis command is not allowed from script";
  if (command->on_data == nullptr || command->runs_script()) return not_allowed;
  if (command->writes() && script.script->read_only)
    return "ERR Write commands are not allowed from read-only scripts.";
  const Arguments declared = script.arguments.subspan(3, script.key_count());
  for (const KeyUse& use : command->key_uses(arguments)) {
    if (use.database) return not_allowed;
    const std::string_view name = arguments[use.argument];
    const auto found = std::ranges::find(declared, name);
    script.allowance.work += declared.size();
    if (found == declared.end()) return "ERR Script tried accessing undeclared key; pass every key in KEYS";
    if (missing_right(script.script->api_key.get(), use.needs, name)) return std::string(no_permission_for_key);
    keys.push_back(script.key(static_cast<std::size_t>(found - declared.begin())));
  }
  return std::nullopt;
}

void run_command(lua_State* lua, Reply& reply) {
  ScriptUsage& usage = usage_of(lua);
  Call& script = *usage.call;
  boost::container::small_vector<std::string_view, 8> texts;
  for (int i = 1; i <= lua_gettop(lua); ++i) {
    if (lua_type(lua, i) == LUA_TNUMBER) write_out_number(lua, i);
    if (lua_type(lua, i) != LUA_TSTRING) {
      return reply.error("ERR Lua redis lib command arguments must be strings or integers");
    }
    texts.push_back(lua_text(lua, i));
    script.allowance.work += texts.back().size();
  }
  if (texts.empty()) return reply.error("ERR Please specify at least one argument for this redis lib call");
  if (!script.spend()) usage.exceeded = "bytes that its commands may read and write";
  if (++usage.commands > script_limits::commands_max) usage.exceeded = "10000 commands";
  check_limits(lua);
  const Arguments arguments(texts.data(), texts.size());
  const Command* const command = find_command(arguments.front());
  boost::container::small_vector<std::size_t, 2> keys;
  if (const auto error = admit_command(script, command, arguments, keys)) return reply.error(*error);

  Allowance allowance = script.allowance;
  allowance.answer_bytes_max = script_limits::memory_bytes_max;
  Call call(arguments, {keys.data(), keys.size()}, script.view, reply, allowance);
  call.database = script.database;
  command->on_data(call);
  if (!call.spend(reply.size()) || script.view.writes_too_much()) {
    usage.exceeded = "bytes that its commands may read and write";
  }
  script.allowance.work = allowance.work;
  check_limits(lua);
}

template <bool raises>
int call_command(lua_State* lua) {
  std::string answer;
  Reply reply(answer, Dialect::resp2);
  run_command(lua, reply);
  std::string_view rest = answer;
  push_answer(lua, rest);
  return raises && answer.starts_with('-') ? lua_error(lua) : 1;
}

// ---- the other functions

int error_reply(lua_State* lua) {
  std::string text = luaL_checkstring(lua, 1);
  if (text.starts_with('-')) text.erase(0, 1);
  push_table_of(lua, "err", text.find(' ') == std::string::npos ? "ERR " + text : text);
  return 1;
}

int status_reply(lua_State* lua) {
  push_table_of(lua, "ok", luaL_checkstring(lua, 1));
  return 1;
}

int sha1hex(lua_State* lua) {
  luaL_checkstring(lua, 1);
  push_text(lua, sha1_text(lua_text(lua, 1)));
  return 1;
}

// Scripts for Redis before 5 ask for it. Only effects are ever stored here.
int replicate_commands(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}

// ---- from Lua to the script's answer

void reply_with_value(lua_State* lua, Call& call, int depth);

void reply_with_table(lua_State* lua, Call& call, int depth) {
  const int table = lua_gettop(lua);
  if (push_member(lua, table, "err") == LUA_TSTRING) return call.reply.error(lua_text(lua, -1));
  if (push_member(lua, table, "ok") == LUA_TSTRING) return call.reply.status(lua_text(lua, -1));
  lua_settop(lua, table);
  int size = 0;  // up to the first nil
  for (lua_rawgeti(lua, table, 1); !lua_isnil(lua, -1); lua_rawgeti(lua, table, ++size + 1)) lua_pop(lua, 1);
  call.reply.array(static_cast<std::size_t>(size));
  for (int i = 1; i <= size && call.spend(value_work); ++i) {
    lua_rawgeti(lua, table, i);
    reply_with_value(lua, call, depth + 1);
  }
  call.allowance.work += static_cast<std::size_t>(size);
}

void reply_with_value(lua_State* lua, Call& call, int depth) {
  constexpr int stack_needed = 4;
  constexpr lua_Number integer_end = 0x1p63;
  const int below = lua_gettop(lua) - 1;
  const int type = lua_type(lua, -1);
  if (depth > answer_depth_max || lua_checkstack(lua, stack_needed) == 0) {
    call.reply.error("ERR reached lua stack limit");
  } else if (type == LUA_TSTRING) {
    call.reply.bulk(lua_text(lua, -1));
  } else if (type == LUA_TNUMBER) {
    const lua_Number number = lua_tonumber(lua, -1);
    call.reply.integer(static_cast<std::int64_t>(std::fabs(number) < integer_end ? number : -integer_end));
  } else if (type == LUA_TTABLE) {
    reply_with_table(lua, call, depth);
  } else {
    type == LUA_TBOOLEAN&& lua_toboolean(lua, -1) != 0 ? call.reply.integer(1) : call.reply.null();
  }
  lua_settop(lua, below);
}

}  // namespace

void push_redis_table(lua_State* lua) {
  constexpr std::array<luaL_Reg, 7> functions{{{"call", call_command<true>},
                                               {"pcall", call_command<false>},
                                               {"error_reply", error_reply},
                                               {"status_reply", status_reply},
                                               {"sha1hex", sha1hex},
                                               {"replicate_commands", replicate_commands},
                                               {nullptr, nullptr}}};
  lua_newtable(lua);
  luaL_register(lua, nullptr, functions.data());
}

void reply_with_value(lua_State* lua, Call& call) { reply_with_value(lua, call, 0); }

}  // namespace armazem::resp
