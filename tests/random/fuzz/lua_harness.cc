#include "fuzz/lua_harness.h"

#include <chrono>
#include <cstdlib>
#include <iostream>

namespace armazem::resp {
namespace {

constexpr std::chrono::milliseconds fuzzed_time_max{50};

CostMeter fuzzed_meter;
ScriptUsage fuzzed_usage;

// The server's allocator reuses blocks, which would hide their misuse from AddressSanitizer.
void* allocate_plainly(void*, void* block, std::size_t, std::size_t size) {
  if (size > 0) return std::realloc(block, size);
  std::free(block);
  return nullptr;
}

}  // namespace

FuzzedLua make_fuzzed_lua() {
  fuzzed_usage = {};
  fuzzed_meter.end_unit(false);
  fuzzed_meter.begin_attempt({.is_large = true, .time = {fuzzed_time_max, fuzzed_time_max}});
  fuzzed_meter.begin_script();
  fuzzed_usage.meter = &fuzzed_meter;
  FuzzedLua lua(lua_newstate(allocate_plainly, &fuzzed_usage), &lua_close);
  lua_cpcall(lua.get(), luaopen_string, nullptr);
  return lua;
}

bool ran_out_of_time() noexcept { return fuzzed_usage.is_stopped; }

bool passes(const char* script, std::initializer_list<lua_CFunction> functions, std::string_view input) {
  const FuzzedLua state = make_fuzzed_lua();
  lua_State* const lua = state.get();
  lua_cpcall(lua, luaopen_base, nullptr);
  if (luaL_loadstring(lua, script) == 0) {
    for (const lua_CFunction function : functions) lua_pushcfunction(lua, function);
    push_text(lua, input);
    if (lua_pcall(lua, static_cast<int>(functions.size()) + 1, 0, 0) == 0 || ran_out_of_time()) return true;
  }
  std::cerr << lua_text(lua, -1) << '\n';
  return false;
}

}  // namespace armazem::resp
