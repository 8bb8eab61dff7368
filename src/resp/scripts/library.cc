// The functions that scripts may use: a list of those that are allowed. It has no files, loaders, bytecode, coroutines or
// collector, and nothing that can run long without a look at the limits.
#include <algorithm>
#include <cmath>
#include <cstring>
#include <initializer_list>
#include <limits>
#include <random>

#include "resp/scripts/lua_state.h"

namespace armazem::resp {
namespace {

// Calls the function that this one stands in for, its upvalue.
int call_original(lua_State* lua) {
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, lua_gettop(lua) - 1, LUA_MULTRET);
  return lua_gettop(lua);
}

// As in Redis, the error of a command becomes its text.
int guarded_pcall(lua_State* lua) {
  luaL_checkany(lua, 1);
  const bool succeeded = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0) == 0;
  check_limits(lua);
  if (!succeeded && lua_istable(lua, 1)) {
    push_member(lua, 1, "err") == LUA_TSTRING ? lua_remove(lua, 1) : lua_pop(lua, 1);
  }
  lua_pushboolean(lua, succeeded ? 1 : 0);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

// The memory limit ends all but the repetition of nothing.
int guarded_rep(lua_State* lua) {
  luaL_checkstring(lua, 1);
  if (!lua_text(lua, 1).empty()) return call_original(lua);
  lua_settop(lua, 1);
  return 1;
}

// It moves every element from its position on, also those that a negative one would have.
int guarded_insert(lua_State* lua) {
  if (lua_gettop(lua) == 3) luaL_argcheck(lua, luaL_checkint(lua, 2) >= 1, 2, "position out of bounds");
  return call_original(lua);
}

// This version counts the elements of a huge range wrongly (CVE-2025-46817).
int guarded_unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const lua_Integer first = luaL_optint(lua, 2, 1);
  const lua_Integer last =
      lua_isnoneornil(lua, 3) ? static_cast<lua_Integer>(lua_objlen(lua, 1)) : luaL_checkint(lua, 3);
  if (last - first >= LUAI_MAXCSTACK) return luaL_error(lua, "too many results to unpack");
  if (last >= std::numeric_limits<int>::max()) return luaL_argerror(lua, 3, "position out of bounds");
  return call_original(lua);
}

int less_than(lua_State* lua) {
  lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
  return 1;
}

// With a function to compare, each comparison is a call.
int guarded_sort(lua_State* lua) {
  if (lua_isnoneornil(lua, 2)) {
    lua_settop(lua, 1);
    lua_pushcfunction(lua, less_than);
  }
  return call_original(lua);
}

int no_patterns(lua_State* lua) {
  return luaL_error(lua, "string patterns are not supported, because nothing bounds their time");
}

int plain_find(lua_State* lua) {
  luaL_checkstring(lua, 1);
  luaL_checkstring(lua, 2);
  const std::string_view text = lua_text(lua, 1);
  const std::string_view wanted = lua_text(lua, 2);
  if (lua_toboolean(lua, 4) == 0 && wanted.find_first_of("^$*+?.([%-") != std::string_view::npos) {
    return no_patterns(lua);
  }
  const auto size = static_cast<lua_Integer>(text.size());
  const lua_Integer given = luaL_optinteger(lua, 3, 1);
  const std::string_view rest =
      text.substr(static_cast<std::size_t>(std::clamp<lua_Integer>(given < 0 ? given + size : given - 1, 0, size)));
  // In linear time, unlike Lua's own.
  const auto* const found = static_cast<const char*>(memmem(rest.data(), rest.size(), wanted.data(), wanted.size()));
  if (found == nullptr) {
    lua_pushnil(lua);
    return 1;
  }
  lua_pushinteger(lua, found - text.data() + 1);
  lua_pushinteger(lua, found - text.data() + static_cast<lua_Integer>(wanted.size()));
  return 2;
}

// Lua's own has one state for the whole process, which one client's script could set for another's.
int own_random(lua_State* lua) {
  thread_local std::mt19937_64 generator{std::random_device{}()};
  const double fraction = std::uniform_real_distribution<double>()(generator);
  if (lua_gettop(lua) == 0) {
    lua_pushnumber(lua, fraction);
    return 1;
  }
  const double first = lua_gettop(lua) == 1 ? 1 : std::floor(luaL_checknumber(lua, 1));
  const double last = std::floor(luaL_checknumber(lua, lua_gettop(lua) == 1 ? 1 : 2));
  luaL_argcheck(lua, first <= last, lua_gettop(lua), "interval is empty");
  lua_pushnumber(lua, first + std::floor(fraction * (last - first + 1)));
  return 1;
}

int refuse_change(lua_State* lua) { return luaL_error(lua, "Attempt to modify a readonly table"); }

int refuse_unknown_global(lua_State* lua) {
  const char* const name = lua_isstring(lua, 2) != 0 ? lua_tostring(lua, 2) : "?";
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", name);
}

// Of the table at the top of the stack. Scripts can neither read nor set its metatable.
void push_read_only_view(lua_State* lua) {
  lua_newtable(lua);
  lua_createtable(lua, 0, 3);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, refuse_change);
  lua_setfield(lua, -2, "__newindex");
  lua_pushboolean(lua, 0);
  lua_setfield(lua, -2, "__metatable");
  lua_setmetatable(lua, -2);
}

// Pushes a table with these members of the one that `open` makes, and with the replacements, whose upvalue is the
// original.
void push_library(lua_State* lua, lua_CFunction open, std::initializer_list<const char*> allowed,
                  std::initializer_list<luaL_Reg> replaced) {
  lua_pushcfunction(lua, open);
  lua_call(lua, 0, 1);
  lua_newtable(lua);
  for (const char* const name : allowed) {
    lua_getfield(lua, -2, name);
    lua_setfield(lua, -2, name);
  }
  for (const auto& [name, function] : replaced) {
    lua_getfield(lua, -2, name);
    lua_pushcclosure(lua, function, 1);
    lua_setfield(lua, -2, name);
  }
  lua_remove(lua, -2);
}

// Takes the table from the top of the stack, and gives the one below it a view of it.
void add_library(lua_State* lua, const char* name) {
  push_read_only_view(lua);
  lua_setfield(lua, -3, name);
  lua_pop(lua, 1);
}

}  // namespace

void push_globals(lua_State* lua) {
  push_library(lua, luaopen_base,
               {"_VERSION", "assert", "error", "ipairs", "next", "pairs", "rawequal", "rawget", "select",
                "setmetatable", "tonumber", "tostring", "type"},
               {{"pcall", guarded_pcall}, {"unpack", guarded_unpack}});

  push_library(lua, luaopen_string, {"byte", "char", "format", "len", "lower", "reverse", "sub", "upper"},
               {{"rep", guarded_rep},
                {"find", plain_find},
                {"gmatch", no_patterns},
                {"gsub", no_patterns},
                {"match", no_patterns}});
  lua_pushliteral(lua, "");  // the methods of strings
  lua_getmetatable(lua, -1);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  lua_pop(lua, 2);
  add_library(lua, "string");

  push_library(lua, luaopen_table, {"concat", "getn", "maxn", "remove"},
               {{"insert", guarded_insert}, {"sort", guarded_sort}});
  add_library(lua, "table");

  push_library(lua, luaopen_math, {"abs",   "acos", "asin",  "atan", "atan2", "ceil", "cos",   "cosh", "deg", "exp",
                                   "floor", "fmod", "frexp", "huge", "ldexp", "log",  "log10", "max",  "min", "modf",
                                   "pi",    "pow",  "rad",   "sin",  "sinh",  "sqrt", "tan",   "tanh"},
               {{"random", own_random}});
  add_library(lua, "math");

  push_redis_table(lua);
  add_library(lua, "redis");

  lua_createtable(lua, 0, 1);
  lua_pushcfunction(lua, refuse_unknown_global);
  lua_setfield(lua, -2, "__index");
  lua_setmetatable(lua, -2);
  push_read_only_view(lua);
}

}  // namespace armazem::resp
