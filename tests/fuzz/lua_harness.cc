#include "fuzz/lua_harness.h"

namespace armazem::resp {
namespace {

constexpr std::size_t fuzzed_steps_max = 200'000;

ScriptUsage fuzzed_usage;

}  // namespace

// These two stand in for those of interpreter.cc.
ScriptUsage& usage_of(lua_State*) noexcept { return fuzzed_usage; }

void look_at_limits(lua_State* lua) {
  if (fuzzed_usage.instructions <= fuzzed_steps_max) return;
  fuzzed_usage.exceeded = "steps";
  raise_error(lua, "too many steps");
}

FuzzedLua make_fuzzed_lua() {
  fuzzed_usage = {};
  FuzzedLua lua(luaL_newstate(), &lua_close);
  lua_cpcall(lua.get(), luaopen_string, nullptr);
  return lua;
}

bool ran_out_of_steps() noexcept { return !fuzzed_usage.exceeded.empty(); }

}  // namespace armazem::resp
