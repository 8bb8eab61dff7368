// How the answers of commands become Lua values, and a Lua value the answer of its script.
#include <cmath>
#include <cstdlib>
#include <string>

#include "core/counter_text.h"
#include "resp/protocol/words.h"
#include "resp/scripts/lua_state.h"
#include "resp/scripts/step_meter.h"

namespace armazem::resp {
namespace {

constexpr int answer_depth_max = 64;
constexpr int answer_part_slots = 4;
constexpr std::size_t value_work = 64;
// A command that does much work looks at the time itself.
constexpr std::size_t command_steps = StepMeter::steps_between_looks / 16;

void push_answer_part(lua_State* lua, std::string_view& rest);

// As {map = {name = value}} or {set = {name = true}}.
void push_map_or_set(lua_State* lua, bool is_map, int size, std::string_view& rest) {
  lua_createtable(lua, 0, 1);
  lua_createtable(lua, 0, size);
  for (int i = 0; i < size && !rest.empty(); ++i) {
    push_answer_part(lua, rest);
    is_map ? push_answer_part(lua, rest) : lua_pushboolean(lua, 1);
    lua_rawset(lua, -3);
  }
  lua_setfield(lua, -2, is_map ? "map" : "set");
}

// As {double = number}.
void push_double(lua_State* lua, const std::string& digits) {
  lua_createtable(lua, 0, 1);
  lua_pushnumber(lua, std::strtod(digits.c_str(), nullptr));
  lua_setfield(lua, -2, "double");
}

void push_answer_part(lua_State* lua, std::string_view& rest) {
  // If pages are missing, an answer can have fewer elements than it announces. That pass is void, and is repeated.
  if (rest.empty()) return lua_pushboolean(lua, 0);
  luaL_checkstack(lua, answer_part_slots, "the answer of a command");
  const char type = rest.front();
  const std::string_view line = rest.substr(1, rest.find('\r') - 1);
  rest.remove_prefix(line.size() + 3);
  if (type == '+' || type == '-') return push_table_of(lua, type == '+' ? "ok" : "err", line);
  if (type == '_') return lua_pushnil(lua);
  if (type == ',') return push_double(lua, std::string(line));
  const std::int64_t number = parse_counter(line).value_or(0);
  if (type == ':') return lua_pushnumber(lua, static_cast<lua_Number>(number));
  if (number < 0) return lua_pushboolean(lua, 0);
  if (type == '$') {
    StepMeter(lua).count_value(static_cast<std::size_t>(number));
    push_text(lua, rest.substr(0, static_cast<std::size_t>(number)));
    return rest.remove_prefix(static_cast<std::size_t>(number) + 2);
  }
  if (type != '*') return push_map_or_set(lua, type == '%', static_cast<int>(number), rest);
  lua_createtable(lua, static_cast<int>(number), 0);
  for (int i = 1; i <= number && !rest.empty(); ++i) {
    push_answer_part(lua, rest);
    lua_rawseti(lua, -2, i);
  }
}

// Each of these answers with the value at the top of the stack.

void reply_with_value(lua_State* lua, Call& call, int depth);

void reply_with_array(lua_State* lua, Call& call, int depth) {
  const int table = lua_gettop(lua);
  int size = 0;  // up to the first nil
  for (lua_rawgeti(lua, table, 1); !lua_isnil(lua, -1); lua_rawgeti(lua, table, ++size + 1)) lua_pop(lua, 1);
  call.reply.array(static_cast<std::size_t>(size));
  for (int i = 1; i <= size && call.spend(value_work); ++i) {
    lua_rawgeti(lua, table, i);
    reply_with_value(lua, call, depth + 1);
  }
  call.meter.add_work(static_cast<std::size_t>(size));
}

void reply_with_map_or_set(lua_State* lua, Call& call, bool is_map, int depth) {
  const int table = lua_gettop(lua);
  std::size_t size = 0;
  for (lua_pushnil(lua); lua_next(lua, table) != 0; lua_pop(lua, 1)) ++size;
  is_map ? call.reply.map(size) : call.reply.set(size);
  // A table that was emptied keeps its room, and going through that takes time that `size` does not tell.
  look_at_limits(lua);
  for (lua_pushnil(lua); call.spend(2 * value_work) && lua_next(lua, table) != 0;) {
    lua_pushvalue(lua, -2);
    reply_with_value(lua, call, depth + 1);
    is_map ? reply_with_value(lua, call, depth + 1) : lua_pop(lua, 1);
  }
}

// Returns whether the table has what that needs.
bool reply_with_verbatim(lua_State* lua, Call& call) {
  const int table = lua_gettop(lua);
  if (push_member(lua, table, "format") != LUA_TSTRING || push_member(lua, table, "string") != LUA_TSTRING)
    return false;
  std::string format(lua_text(lua, -2).substr(0, 3));
  format.resize(3, ' ');
  call.reply.text(lua_text(lua, -1), format);
  return true;
}

void reply_with_table(lua_State* lua, Call& call, int depth) {
  look_at_limits(lua);
  const int table = lua_gettop(lua);
  const auto has = [lua, table](const char* name, int type) {
    lua_settop(lua, table);
    return push_member(lua, table, name) == type;
  };
  if (has("err", LUA_TSTRING)) return call.reply.error(without_line_ends(lua_text(lua, -1)));
  if (has("ok", LUA_TSTRING)) return call.reply.status(lua_text(lua, -1));
  if (has("double", LUA_TNUMBER)) return call.reply.decimal(double_text(lua_tonumber(lua, -1)));
  if (has("big_number", LUA_TSTRING)) return call.reply.big_number(lua_text(lua, -1));
  if (has("verbatim_string", LUA_TTABLE) && reply_with_verbatim(lua, call)) return;
  if (has("map", LUA_TTABLE)) return reply_with_map_or_set(lua, call, true, depth);
  if (has("set", LUA_TTABLE)) return reply_with_map_or_set(lua, call, false, depth);
  lua_settop(lua, table);
  reply_with_array(lua, call, depth);
}

void reply_with_boolean(lua_State* lua, Call& call) {
  const bool truth = lua_toboolean(lua, -1) != 0;
  if (usage_of(lua).dialect == Dialect::resp3) return call.reply.boolean(truth);
  truth ? call.reply.integer(1) : call.reply.null();
}

// It also pops it.
void reply_with_value(lua_State* lua, Call& call, int depth) {
  constexpr int stack_needed = 6;
  constexpr lua_Number integer_end = 0x1p63;
  const int below = lua_gettop(lua) - 1;
  const int type = lua_type(lua, -1);
  if (depth > answer_depth_max || lua_checkstack(lua, stack_needed) == 0) {
    const std::string error =
        "ERR the script exceeded its limit of " + std::to_string(answer_depth_max) + " nested tables";
    if (!drop_writes(usage_of(lua), error)) call.reply.error("ERR reached lua stack limit");
  } else if (type == LUA_TSTRING) {
    call.reply.bulk(lua_text(lua, -1));
  } else if (type == LUA_TNUMBER) {
    const lua_Number number = lua_tonumber(lua, -1);
    call.reply.integer(static_cast<std::int64_t>(std::fabs(number) < integer_end ? number : -integer_end));
  } else if (type == LUA_TTABLE) {
    reply_with_table(lua, call, depth);
  } else {
    type == LUA_TBOOLEAN ? reply_with_boolean(lua, call) : call.reply.null();
  }
  lua_settop(lua, below);
}

}  // namespace

void push_answer(lua_State* lua, std::string_view& rest) {
  StepMeter(lua).count(command_steps);  // To Lua, the command was one instruction.
  push_answer_part(lua, rest);
}

void reply_with_value(lua_State* lua, Call& call) { reply_with_value(lua, call, 0); }

}  // namespace armazem::resp
