// A Lua state for the functions of src/resp/scripts/, without the interpreter around them.
#pragma once

#include <memory>

#include "resp/scripts/lua_state.h"

namespace armazem::resp {

using FuzzedLua = std::unique_ptr<lua_State, decltype(&lua_close)>;

// With Lua's own string library. Starts the count of steps anew.
[[nodiscard]] FuzzedLua make_fuzzed_lua();
// Whether a function was stopped because it took too many steps.
[[nodiscard]] bool ran_out_of_steps() noexcept;

}  // namespace armazem::resp
