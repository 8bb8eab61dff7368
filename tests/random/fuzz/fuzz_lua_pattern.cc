// string.find, match, gmatch and gsub: the same results and errors as those of Lua 5.1 itself.
//
// The input has up to four lines: pattern, text, replacement, and a byte for the start and the number of replacements.
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "core/assert.h"
#include "core/text.h"
#include "fuzz/lua_harness.h"

using namespace armazem;
using namespace armazem::resp;

namespace {

// Longer patterns may be "too complex" for our matcher only, and Lua's own has no limit on its stack.
constexpr std::size_t pattern_bytes_max = 100;
constexpr std::size_t text_bytes_max = 200;

struct Search {
  std::string_view pattern;
  std::string_view text;
  std::string_view replacement;
  lua_Integer number = 1;
};

using Outcome = std::vector<std::string>;

// Calls the function below the arguments and pops what it returns. True if that was more than nothing, and no error.
bool call_into(lua_State* lua, int arguments, Outcome& outcome) {
  const int below = lua_gettop(lua) - arguments - 1;
  const bool failed = lua_pcall(lua, arguments, LUA_MULTRET, 0) != 0;
  outcome.emplace_back(failed ? "error" : "results");
  const int top = lua_gettop(lua);
  for (int at = below + 1; at <= top; ++at) {
    outcome.emplace_back(luaL_typename(lua, at));
    if (lua_isstring(lua, at) != 0) outcome.emplace_back(lua_text(lua, at));
  }
  lua_settop(lua, below);
  return !failed && top > below;
}

// Of the function at the top of the stack.
Outcome outcome_of(lua_State* lua, std::string_view name, const Search& search) {
  Outcome outcome;
  push_text(lua, search.text);
  push_text(lua, search.pattern);
  if (name == "gmatch") {
    lua_call(lua, 2, 1);
    do {
      lua_pushvalue(lua, -1);
    } while (call_into(lua, 0, outcome));
    lua_pop(lua, 1);
    return outcome;
  }
  if (name == "gsub") push_text(lua, search.replacement);
  lua_pushinteger(lua, search.number);
  call_into(lua, name == "gsub" ? 4 : 3, outcome);
  return outcome;
}

void compare(lua_State* lua, const char* name, lua_CFunction our_function, const Search& search) {
  lua_pushcfunction(lua, our_function);
  const Outcome ours = outcome_of(lua, name, search);
  if (ran_out_of_time()) return;  // Lua's own might not end
  lua_getglobal(lua, "string");
  lua_getfield(lua, -1, name);
  ARMAZEM_ASSERT(ours == outcome_of(lua, name, search));
  lua_pop(lua, 1);
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::vector<std::string_view> lines = split({reinterpret_cast<const char*>(data), size}, '\n');
  lines.resize(4);
  Search search{lines[0].substr(0, pattern_bytes_max), lines[1].substr(0, text_bytes_max),
                lines[2].substr(0, pattern_bytes_max)};
  if (!lines[3].empty()) search.number = static_cast<unsigned char>(lines[3].front()) - '0';
  const FuzzedLua lua = make_fuzzed_lua();
  compare(lua.get(), "find", string_find, search);
  compare(lua.get(), "match", string_match, search);
  compare(lua.get(), "gmatch", string_gmatch, search);
  compare(lua.get(), "gsub", string_gsub, search);
  return 0;
}
