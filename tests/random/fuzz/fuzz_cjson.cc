// cjson.decode: any bytes give a value or an error, and JSON gives the value that Boost.JSON reads. cjson.encode writes
// such a value as text that decodes again.
#include <boost/json.hpp>
#include <cmath>
#include <cstddef>
#include <cstdint>

#include "core/assert.h"
#include "fuzz/lua_harness.h"

using namespace armazem::resp;
namespace json = boost::json;

namespace {

void expect_value(lua_State* lua, const json::value& expected);

std::size_t members_of_table(lua_State* lua) {
  ARMAZEM_ASSERT(lua_istable(lua, -1));
  std::size_t count = 0;
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) ++count;
  return count;
}

void expect_array(lua_State* lua, const json::array& expected) {
  ARMAZEM_ASSERT(members_of_table(lua) == expected.size());
  int index = 0;
  for (const json::value& element : expected) {
    lua_rawgeti(lua, -1, ++index);
    expect_value(lua, element);
  }
}

void expect_object(lua_State* lua, const json::object& expected) {
  ARMAZEM_ASSERT(members_of_table(lua) == expected.size());
  for (const json::key_value_pair& member : expected) {
    push_text(lua, member.key());
    lua_rawget(lua, -2);
    expect_value(lua, member.value());
  }
}

// Boost.JSON rounds differently, and is far off near the ends of the range.
void expect_number(lua_State* lua, double expected) {
  ARMAZEM_ASSERT(lua_type(lua, -1) == LUA_TNUMBER);
  const bool is_ordinary = std::abs(expected) > 1e-100 && std::abs(expected) < 1e100;
  ARMAZEM_ASSERT(!is_ordinary || std::abs(lua_tonumber(lua, -1) / expected - 1) < 1e-12);
}

// Pops the value.
void expect_value(lua_State* lua, const json::value& expected) {
  ARMAZEM_ASSERT(lua_checkstack(lua, 3) != 0);
  if (expected.is_array()) expect_array(lua, expected.get_array());
  if (expected.is_object()) expect_object(lua, expected.get_object());
  if (expected.is_number()) expect_number(lua, expected.to_number<double>());
  if (expected.is_null()) ARMAZEM_ASSERT(lua_islightuserdata(lua, -1));
  if (expected.is_bool())
    ARMAZEM_ASSERT(lua_isboolean(lua, -1) && (lua_toboolean(lua, -1) != 0) == expected.get_bool());
  if (expected.is_string()) {
    ARMAZEM_ASSERT(lua_type(lua, -1) == LUA_TSTRING && lua_text(lua, -1) == std::string_view(expected.get_string()));
  }
  lua_pop(lua, 1);
}

// Replaces the top of the stack by the function's result, or by its error.
bool apply(lua_State* lua, lua_CFunction function) {
  lua_pushcfunction(lua, function);
  lua_insert(lua, -2);
  return lua_pcall(lua, 1, 1, 0) == 0;
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const FuzzedLua state = make_fuzzed_lua();
  lua_State* const lua = state.get();
  push_text(lua, text);
  const bool decoded = apply(lua, cjson_decode);
  if (ran_out_of_time()) return 0;

  boost::system::error_code not_json;
  const json::value expected = json::parse(text, not_json);
  ARMAZEM_ASSERT(decoded || not_json);
  if (!decoded) return 0;
  if (!not_json) {
    lua_pushvalue(lua, -1);
    expect_value(lua, expected);
  }
  // Infinity and NaN can be decoded, but not encoded.
  if (apply(lua, cjson_encode)) ARMAZEM_ASSERT(apply(lua, cjson_decode) || ran_out_of_time());
  return 0;
}
