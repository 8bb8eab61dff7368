// What the interpreter, its library and the functions of `redis` share. Lua is built as C++, so its errors are exceptions,
// and destructors run.
#pragma once

#include <lua.hpp>

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <random>
#include <string>
#include <string_view>

#include "resp/commands/call.h"

namespace armazem::resp {

// A script's changes end with it. The defaults are those of Redis.
struct CjsonSettings {
  int converts_sparse_arrays = 0;
  int sparse_ratio = 2;  // 0: no array is too sparse.
  int sparse_length_min = 10;
  int precision = 14;
  int keeps_buffer = 1;  // It has no effect.
};

// What the running script has used. It belongs to an interpreter, which is never used again once `is_stopped` is set.
struct ScriptUsage {
  Call* call = nullptr;
  CostMeter* meter = nullptr;  // It is null between scripts.
  std::size_t memory_bytes = 0;  // of the whole interpreter
  std::size_t memory_bytes_before = 0;  // It had this much when the script began.
  std::size_t operand_bytes = 0;  // No instruction takes longer than going through a string of this size.
  lua_State* running = nullptr;  // while the script's own code runs
  std::size_t steps = 0;  // StepMeter counts them, since the last look at the time.
  bool is_stopped = false;
  int error_line = 0;
  // The error that ends a script names the command that caused it. The script itself sees only the words of Redis, because
  // it may compare them.
  std::string failed_command;  // It is a sentence that begins with a blank.
  std::string error_of_command;
  // A script for Redis does not expect a limit or a gap that only we have, and would leave half of its work behind. So if
  // such an error ends it, its writes are dropped. These are the last such error, and the last function that it missed.
  std::string unexpected_error;
  std::string_view missing_function;
  bool has_written = false;
  Dialect dialect = Dialect::resp2;  // of the answers that the script gets; it may choose
  int database = 0;  // SELECT changes it for the script alone.
  bool forbids_writes = false;  // by its first line
  std::optional<std::minstd_rand> seeded_generator;  // It is set by `math.randomseed`.
  CjsonSettings cjson;
};

// ---- usage.cc

// Stops the script if this status of a protected call means neither success nor an error of the script itself.
void check_status(ScriptUsage& usage, int status) noexcept;
// The allocator of a Lua state. `of_usage` is its ScriptUsage.
void* allocate_for_lua(void* of_usage, void* block, std::size_t old_size, std::size_t size);
[[nodiscard]] ScriptUsage& usage_of(lua_State* lua) noexcept;
// As `lua_pcall`, without arguments and with one result.
[[nodiscard]] int call_within_limits(lua_State* lua, int error_handler);
// Raises an error if a limit is exceeded. No `pcall` catches it.
void check_limits(lua_State* lua);
// The same, after a look at the time that the script has used.
void look_at_limits(lua_State* lua);
// Raises an error if a string or table of that size would exceed a limit.
void check_string_size(lua_State* lua, double bytes);
// Counts the growth of a buffer outside Lua as the script's memory, or raises an error.
void count_buffer(lua_State* lua, std::size_t old_size, std::size_t size);

// ---- string_table.cc

// Returns whether this library of Lua keeps its strings as that file expects. The state must be new.
[[nodiscard]] bool has_known_string_table(lua_State* lua) noexcept;

// ---- for all functions of the library

// With the line of the script in front.
[[noreturn]] inline void raise_error(lua_State* lua, const std::string& message) {
  luaL_error(lua, "%s", message.c_str());
  std::abort();  // Lua does not declare that it never returns
}

// The same for an error that Redis does not have. The message is logged, so it must hold no value of the script.
[[noreturn]] inline void raise_unlike_redis(lua_State* lua, const std::string& message) {
  usage_of(lua).unexpected_error = "ERR " + message;
  raise_error(lua, message);
}

// Stops the script for this error, which is logged. Returns false if there are no writes to drop.
inline bool drop_writes(ScriptUsage& usage, const std::string& error) {
  if (usage.has_written) usage.meter->refuse(error + "; the script's writes were dropped.");
  return usage.has_written;
}

[[nodiscard]] inline std::string_view lua_text(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* const bytes = lua_tolstring(lua, index, &size);
  return {bytes, size};
}
[[nodiscard]] inline std::string_view text_argument(lua_State* lua, int index) {
  luaL_checkstring(lua, index);
  return lua_text(lua, index);
}
inline void push_text(lua_State* lua, std::string_view text) {
  lua_pushlstring(lua, text.empty() ? "" : text.data(), text.size());
}
// Such as {err = text}.
inline void push_table_of(lua_State* lua, const char* name, std::string_view text) {
  lua_createtable(lua, 0, 1);
  push_text(lua, text);
  lua_setfield(lua, -2, name);
}
// Pushes the member of that name, without metamethods, and returns its type.
inline int push_member(lua_State* lua, int table, const char* name) {
  const int absolute = table < 0 ? lua_gettop(lua) + table + 1 : table;
  lua_pushstring(lua, name);
  lua_rawget(lua, absolute);
  return lua_type(lua, -1);
}

// The signed number in the lowest `width` bytes, from 1 to 8.
[[nodiscard]] constexpr std::int64_t with_sign(std::uint64_t bits, std::size_t width) noexcept {
  const std::size_t unused_bits = 64 - 8 * width;
  return static_cast<std::int64_t>(bits << unused_bits) >> unused_bits;
}

// ---- library.cc

// Pushes the table with all that a script may use, and then the read-only view of it that scripts get as their globals.
void push_globals(lua_State* lua);

// ---- redis_api.cc

// Pushes the table `redis`.
void push_redis_table(lua_State* lua);

// ---- conversions.cc

// Takes one answer, as our own commands write it, from `rest`.
void push_answer(lua_State* lua, std::string_view& rest);
// Answers with the value at the top of the stack, and pops it.
void reply_with_value(lua_State* lua, Call& call);

// ---- string_search.cc

int string_find(lua_State* lua);
int string_match(lua_State* lua);
int string_gmatch(lua_State* lua);
int string_gsub(lua_State* lua);

// ---- cjson_encode.cc and cjson_decode.cc

inline constexpr int cjson_depth_max = 1'000;
inline constexpr std::size_t cjson_value_steps = 8;  // a value counts as that many steps
inline constexpr std::string_view json_escaped_characters = "\"\\/\b\f\n\r\t";
inline constexpr std::string_view json_escape_letters = "\"\\/bfnrt";  // in the same order

int cjson_encode(lua_State* lua);
int cjson_decode(lua_State* lua);
int cjson_encode_keep_buffer(lua_State* lua);
int cjson_encode_number_precision(lua_State* lua);
int cjson_encode_sparse_array(lua_State* lua);

// ---- cmsgpack_pack.cc and cmsgpack_unpack.cc

int cmsgpack_pack(lua_State* lua);
int cmsgpack_unpack(lua_State* lua);
int cmsgpack_unpack_one(lua_State* lua);
int cmsgpack_unpack_limit(lua_State* lua);

// ---- struct.cc

int struct_pack(lua_State* lua);
int struct_unpack(lua_State* lua);
int struct_size(lua_State* lua);

// ---- bit.cc

void push_bit_table(lua_State* lua);

}  // namespace armazem::resp
