// The functions that scripts may use: a list of those that are allowed. It has no files, loaders, bytecode, coroutines or
// collector, and nothing that can run long without a look at the limits.
#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <initializer_list>
#include <limits>
#include <random>

#include "resp/protocol/words.h"
#include "resp/scripts/lua_state.h"
#include "resp/scripts/step_meter.h"

namespace armazem::resp {
namespace {

// Goes on as the function that this one stands in for, its upvalue. That has no upvalues of its own.
int call_original(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(1))(lua); }

int with_counted_arguments(lua_State* lua) {
  StepMeter(lua).count_arguments();
  return call_original(lua);
}

int refuse_change(lua_State* lua) { return luaL_error(lua, "Attempt to modify a readonly table"); }

// For functions that write to their first argument without asking its metatable.
int unless_read_only(lua_State* lua) {
  if (luaL_getmetafield(lua, 1, "__newindex") == 0) return call_original(lua);
  const bool is_read_only = lua_tocfunction(lua, -1) == refuse_change;
  lua_pop(lua, 1);
  if (!is_read_only) return call_original(lua);
  lua_pushliteral(lua, "Attempt to modify a readonly table");
  return lua_error(lua);
}

// That of strings would outlast the script.
int guarded_getmetatable(lua_State* lua) {
  if (lua_type(lua, 1) != LUA_TSTRING) return call_original(lua);
  lua_pushboolean(lua, 0);
  return 1;
}

// Returns whether the call has succeeded. A script can catch only its own errors.
bool call_protected(lua_State* lua, int arguments, int results) {
  const int status = lua_pcall(lua, arguments, results, 0);
  check_status(usage_of(lua), status);
  check_limits(lua);
  return status == 0;
}

// As in Redis, the error of a command becomes its text.
int guarded_pcall(lua_State* lua) {
  luaL_checkany(lua, 1);
  const bool succeeded = call_protected(lua, lua_gettop(lua) - 1, LUA_MULTRET);
  if (!succeeded && lua_istable(lua, 1)) {
    push_member(lua, 1, "err") == LUA_TSTRING ? lua_remove(lua, 1) : lua_pop(lua, 1);
  }
  lua_pushboolean(lua, succeeded ? 1 : 0);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

// The handler runs after the call has ended. Within the error of a limit, Lua would run it without looking at limits.
int guarded_xpcall(lua_State* lua) {
  luaL_checkany(lua, 2);
  lua_settop(lua, 2);
  lua_insert(lua, 1);
  const bool succeeded = call_protected(lua, 0, LUA_MULTRET);
  if (succeeded) {
    lua_remove(lua, 1);
  } else {
    call_protected(lua, 1, 1);
  }
  lua_pushboolean(lua, succeeded ? 1 : 0);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

// Lua's own takes a step for each byte, and for each repetition of nothing.
int own_rep(lua_State* lua) {
  luaL_checkstring(lua, 1);
  const std::string_view text = lua_text(lua, 1);
  const auto times = static_cast<std::size_t>(std::max(luaL_checkint(lua, 2), 0));
  check_string_size(lua, static_cast<double>(text.size()) * static_cast<double>(times));
  const std::size_t size = text.size() * times;
  count_buffer(lua, 0, size);
  std::string repeated(text.substr(0, size));
  repeated.reserve(size);
  while (repeated.size() < size) repeated.append(repeated, 0, size - repeated.size());
  push_text(lua, repeated);
  usage_of(lua).memory_bytes -= size;
  return 1;
}

// Of the first argument. A few elements, at the powers of two, can make a table's length a billion.
std::size_t checked_length(lua_State* lua) {
  constexpr std::size_t element_bytes = 16;
  luaL_checktype(lua, 1, LUA_TTABLE);
  const std::size_t length = lua_objlen(lua, 1);
  check_string_size(lua, static_cast<double>(length * element_bytes));
  return length;
}

// It moves every element from its position on, also those that a negative one would have.
int guarded_insert(lua_State* lua) {
  constexpr int position_min = -65'536;
  const std::size_t length = checked_length(lua);
  if (lua_gettop(lua) == 3) {
    const int position = luaL_checkint(lua, 2);
    if (position < position_min) raise_unlike_redis(lua, "bad argument #2 to 'insert' (position out of bounds)");
    StepMeter(lua).count(length + static_cast<std::size_t>(std::max(-position, 0)));
  }
  return unless_read_only(lua);
}

int guarded_remove(lua_State* lua) {
  StepMeter(lua).count(checked_length(lua));
  return call_original(lua);
}

// Writing out numbers takes far longer than the size of their table suggests.
int guarded_concat(lua_State* lua) {
  look_at_limits(lua);
  return call_original(lua);
}

// This version counts the elements of a huge range wrongly (CVE-2025-46817).
int guarded_unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const lua_Integer first = luaL_optint(lua, 2, 1);
  const lua_Integer last =
      lua_isnoneornil(lua, 3) ? static_cast<lua_Integer>(lua_objlen(lua, 1)) : luaL_checkint(lua, 3);
  if (last - first >= LUAI_MAXCSTACK) return luaL_error(lua, "too many results to unpack");
  if (last >= std::numeric_limits<int>::max())
    raise_unlike_redis(lua, "bad argument #3 to 'unpack' (position out of bounds)");
  return call_original(lua);
}

// Its upvalue is a function of the library, which is no instruction.
int metered_call(lua_State* lua) {
  look_at_limits(lua);
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, lua_gettop(lua) - 1, 1);
  return 1;
}

int guarded_foreach(lua_State* lua) {
  look_at_limits(lua);  // A table that was emptied keeps its room, and going through that counts no steps.
  if (lua_iscfunction(lua, 2) != 0) {
    lua_settop(lua, 2);
    lua_pushcclosure(lua, metered_call, 1);
  }
  return call_original(lua);
}

// Its upvalue is the function that compares, or nil for the operator.
int metered_comparison(lua_State* lua) {
  const bool has_numbers = lua_type(lua, 1) == LUA_TNUMBER && lua_type(lua, 2) == LUA_TNUMBER;
  has_numbers ? StepMeter(lua).count_value() : look_at_limits(lua);
  if (lua_isnil(lua, lua_upvalueindex(1))) {
    lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
    return 1;
  }
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, 2, 1);
  return 1;
}

// Only a function of the script itself runs instructions when it compares.
int guarded_sort(lua_State* lua) {
  if (lua_isnoneornil(lua, 2) || lua_iscfunction(lua, 2) != 0) {
    lua_settop(lua, 2);
    lua_pushcclosure(lua, metered_comparison, 1);
  }
  return call_original(lua);
}

// Lua's own generator has one state for the whole process, which one client's script could set for another's.
int own_randomseed(lua_State* lua) {
  std::seed_seq mixed{static_cast<std::uint32_t>(luaL_checkinteger(lua, 1))};
  usage_of(lua).seeded_generator.emplace(mixed);
  return 0;
}

// A seed must give the same numbers in every release, and the standard library's distributions change between its versions.
double fraction_of_two_draws(std::minstd_rand& generator) {
  constexpr double range = std::minstd_rand::max() - std::minstd_rand::min() + 1;
  const auto low = static_cast<double>(generator() - std::minstd_rand::min());
  const auto high = static_cast<double>(generator() - std::minstd_rand::min());
  return std::min((low + high * range) / (range * range), std::nextafter(1.0, 0.0));
}

// Without a seed, the numbers are the transaction's, so a key that is chosen at random is the same in every pass.
double draw_fraction(ScriptUsage& usage) {
  if (usage.seeded_generator) return fraction_of_two_draws(*usage.seeded_generator);
  constexpr int digits = std::numeric_limits<double>::digits;
  return std::ldexp(static_cast<double>(usage.call->view.random() >> unsigned{64 - digits}), -digits);
}

int own_random(lua_State* lua) {
  const double fraction = draw_fraction(usage_of(lua));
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

// Scripts of Redis or Valkey have these names, and ours do not. A test compares the list with theirs.
constexpr auto missing_names = std::to_array<std::string_view>({
    "collectgarbage",
    "coroutine",
    "gcinfo",
    "load",
    "loadstring",
    "os",
    "server",
    "cjson.decode_array_with_array_mt",
    "cjson.decode_invalid_numbers",
    "cjson.decode_max_depth",
    "cjson.encode_invalid_numbers",
    "cjson.encode_max_depth",
    "cjson.new",
    "redis.acl_check_cmd",
    "redis.breakpoint",
    "redis.debug",
    "string.dump",
});

int refuse_unknown_global(lua_State* lua) {
  const std::string name = lua_isstring(lua, 2) != 0 ? lua_tostring(lua, 2) : "?";
  const std::string error = "Script attempted to access nonexistent global variable '" + name + "'";
  if (std::ranges::find(missing_names, name) != missing_names.end()) raise_unlike_redis(lua, error);
  raise_error(lua, error);
}

// Its upvalue is the library's name. The member stays nil, because a script may ask whether it exists.
int note_unknown_member(lua_State* lua) {
  if (lua_type(lua, 2) != LUA_TSTRING) return 0;
  const std::string name = std::string(lua_text(lua, lua_upvalueindex(1))) + "." + excerpt(lua_text(lua, 2));
  const auto* const found = std::ranges::find(missing_names, name);
  if (found != missing_names.end()) usage_of(lua).missing_function = *found;
  return 0;
}

// The function at the top of the stack then answers for the members that the table below it lacks.
void set_fallback(lua_State* lua) {
  lua_createtable(lua, 0, 1);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, "__index");
  lua_setmetatable(lua, -2);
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

void push_functions(lua_State* lua, std::initializer_list<luaL_Reg> functions) {
  lua_newtable(lua);
  for (const auto& [name, function] : functions) {
    lua_pushcfunction(lua, function);
    lua_setfield(lua, -2, name);
  }
}

// Takes the table from the top of the stack, and gives the one below it a view of it.
void add_library(lua_State* lua, const char* name) {
  lua_pushstring(lua, name);
  lua_pushcclosure(lua, note_unknown_member, 1);
  set_fallback(lua);
  push_read_only_view(lua);
  lua_setfield(lua, -3, name);
  lua_pop(lua, 1);
}

// They become members of the table at the top of the stack.
void add_codecs(lua_State* lua) {
  push_functions(lua, {{"encode", cjson_encode},
                       {"decode", cjson_decode},
                       {"encode_keep_buffer", cjson_encode_keep_buffer},
                       {"encode_number_precision", cjson_encode_number_precision},
                       {"encode_sparse_array", cjson_encode_sparse_array}});
  lua_pushlightuserdata(lua, nullptr);
  lua_setfield(lua, -2, "null");
  add_library(lua, "cjson");

  push_functions(lua, {{"pack", cmsgpack_pack},
                       {"unpack", cmsgpack_unpack},
                       {"unpack_one", cmsgpack_unpack_one},
                       {"unpack_limit", cmsgpack_unpack_limit}});
  add_library(lua, "cmsgpack");

  push_functions(lua, {{"pack", struct_pack}, {"unpack", struct_unpack}, {"size", struct_size}});
  add_library(lua, "struct");
}

}  // namespace

void push_globals(lua_State* lua) {
  push_library(lua, luaopen_base,
               {"_VERSION", "assert", "error", "ipairs", "next", "pairs", "rawequal", "rawget", "select",
                "setmetatable", "tonumber", "tostring", "type"},
               {{"getmetatable", guarded_getmetatable},
                {"pcall", guarded_pcall},
                {"rawset", unless_read_only},
                {"unpack", guarded_unpack},
                {"xpcall", guarded_xpcall}});

  push_library(lua, luaopen_string, {"byte", "len", "lower", "reverse", "sub", "upper"},
               {{"char", with_counted_arguments},
                {"format", with_counted_arguments},
                {"rep", own_rep},
                {"find", string_find},
                {"gfind", string_gmatch},
                {"gmatch", string_gmatch},
                {"gsub", string_gsub},
                {"match", string_match}});
  lua_pushliteral(lua, "");  // the methods of strings
  lua_getmetatable(lua, -1);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  lua_pop(lua, 2);
  add_library(lua, "string");

  push_library(lua, luaopen_table, {"getn", "maxn", "setn"},
               {{"concat", guarded_concat},
                {"foreach", guarded_foreach},
                {"foreachi", guarded_foreach},
                {"insert", guarded_insert},
                {"remove", guarded_remove},
                {"sort", guarded_sort}});
  add_library(lua, "table");

  push_library(lua, luaopen_math, {"abs",  "acos",  "asin", "atan",  "atan2", "ceil",  "cos",  "cosh",  "deg",
                                   "exp",  "floor", "fmod", "frexp", "huge",  "ldexp", "log",  "log10", "mod",
                                   "modf", "pi",    "pow",  "rad",   "sin",   "sinh",  "sqrt", "tan",   "tanh"},
               {{"max", with_counted_arguments},
                {"min", with_counted_arguments},
                {"random", own_random},
                {"randomseed", own_randomseed}});
  add_library(lua, "math");

  push_bit_table(lua);
  add_library(lua, "bit");

  add_codecs(lua);

  push_redis_table(lua);
  add_library(lua, "redis");

  lua_pushcfunction(lua, refuse_unknown_global);
  set_fallback(lua);
  push_read_only_view(lua);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, -3, "_G");
}

}  // namespace armazem::resp
