#include "fuzz/lua_harness.h"

#include <iostream>
#include <utility>

namespace armazem::resp {
namespace {

constexpr std::size_t fuzzed_steps_max = 200'000;

ScriptUsage fuzzed_usage;
std::size_t fuzzed_steps = 0;

}  // namespace

// These three stand in for those of usage.cc. They count steps instead of time, so that a finding can be repeated.
ScriptUsage& usage_of(lua_State*) noexcept { return fuzzed_usage; }

void look_at_limits(lua_State* lua) {
  fuzzed_steps += std::exchange(fuzzed_usage.steps, 0);
  if (fuzzed_steps <= fuzzed_steps_max) return;
  fuzzed_usage.exceeded = "steps";
  raise_error(lua, "too many steps");
}

void count_buffer(lua_State*, std::size_t old_size, std::size_t size) { fuzzed_usage.memory_bytes += size - old_size; }

FuzzedLua make_fuzzed_lua() {
  fuzzed_usage = {};
  fuzzed_steps = 0;
  FuzzedLua lua(luaL_newstate(), &lua_close);
  lua_cpcall(lua.get(), luaopen_string, nullptr);
  return lua;
}

bool ran_out_of_steps() noexcept { return !fuzzed_usage.exceeded.empty(); }

bool passes(const char* script, std::initializer_list<lua_CFunction> functions, std::string_view input) {
  const FuzzedLua state = make_fuzzed_lua();
  lua_State* const lua = state.get();
  lua_cpcall(lua, luaopen_base, nullptr);
  if (luaL_loadstring(lua, script) == 0) {
    for (const lua_CFunction function : functions) lua_pushcfunction(lua, function);
    push_text(lua, input);
    if (lua_pcall(lua, static_cast<int>(functions.size()) + 1, 0, 0) == 0 || ran_out_of_steps()) return true;
  }
  std::cerr << lua_text(lua, -1) << '\n';
  return false;
}

}  // namespace armazem::resp
