// What the interpreter, its library and the functions of `redis` share. Lua is built as C++, so its errors are exceptions,
// and destructors run.
#pragma once

#include <lua.hpp>

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "core/time.h"
#include "resp/commands/call.h"

namespace armazem::resp {

// What the running script has used. It belongs to an interpreter, which is never used again once `exceeded` is set.
struct ScriptUsage {
  Call* call = nullptr;
  std::size_t memory_bytes = 0;  // of the whole interpreter
  std::size_t memory_bytes_max = 0;
  std::size_t instructions = 0;
  std::size_t commands = 0;
  MonotonicTime next_look_at_processor;
  std::optional<std::chrono::nanoseconds> processor_begin;
  std::string_view exceeded;  // the limit
  int error_line = 0;
};

[[nodiscard]] ScriptUsage& usage_of(lua_State* lua) noexcept;
// Raises an error if a limit is exceeded. No `pcall` catches it.
void check_limits(lua_State* lua);

[[nodiscard]] inline std::string_view lua_text(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* const bytes = lua_tolstring(lua, index, &size);
  return {bytes, size};
}
inline void push_text(lua_State* lua, std::string_view text) {
  lua_pushlstring(lua, text.empty() ? "" : text.data(), text.size());
}
// Pushes the member of that name, without metamethods, and returns its type.
inline int push_member(lua_State* lua, int table, const char* name) {
  const int absolute = table < 0 ? lua_gettop(lua) + table + 1 : table;
  lua_pushstring(lua, name);
  lua_rawget(lua, absolute);
  return lua_type(lua, -1);
}

// ---- library.cc

// Pushes the table with all that a script may use, and then the read-only view of it that scripts get as their globals.
void push_globals(lua_State* lua);

// ---- redis_api.cc

// Pushes the table `redis`.
void push_redis_table(lua_State* lua);
// Answers with the value at the top of the stack, and pops it.
void reply_with_value(lua_State* lua, Call& call);

}  // namespace armazem::resp
