// A Lua state for the functions of src/resp/scripts/, without the interpreter around them.
#pragma once

#include <initializer_list>
#include <memory>
#include <string_view>

#include "resp/scripts/lua_state.h"

namespace armazem::resp {

using FuzzedLua = std::unique_ptr<lua_State, decltype(&lua_close)>;

// With Lua's own string library. It starts the time limit anew.
[[nodiscard]] FuzzedLua make_fuzzed_lua();
// Whether a function was stopped because it took too long.
[[nodiscard]] bool ran_out_of_time() noexcept;
// Runs the script on a new state, with the functions and the input as its arguments. False: it raised an error, which
// this has printed.
[[nodiscard]] bool passes(const char* script, std::initializer_list<lua_CFunction> functions, std::string_view input);

}  // namespace armazem::resp
