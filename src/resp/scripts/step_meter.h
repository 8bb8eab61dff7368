// To Lua, a function of the library is one instruction. Those whose work a script can multiply count their own steps,
// look at the time every so many steps, and stop in the middle when a limit is exceeded.
#pragma once

#include <cstddef>

#include "resp/scripts/lua_state.h"

namespace armazem::resp {

class StepMeter {
 public:
  static constexpr std::size_t steps_between_looks = 1024;

  // Of making or converting a string.
  [[nodiscard]] static constexpr std::size_t steps_of_text(std::size_t bytes) noexcept {
    return value_steps + bytes / bytes_per_step;
  }

  explicit StepMeter(lua_State* lua) noexcept : lua_(lua), usage_(usage_of(lua)) {}

  // These raise an error if a limit is exceeded.
  void count(std::size_t steps) {
    usage_.steps += steps;
    if (usage_.steps >= steps_between_looks) look_at_limits(lua_);
  }
  void count_bytes(std::size_t bytes) { count(1 + bytes / bytes_per_step); }
  void count_value(std::size_t bytes = 0) { count(steps_of_text(bytes)); }

  // For a function with any number of arguments, which cannot stop between them. One string of four million digits can
  // be thousands of them.
  void count_arguments() {
    constexpr double largest_strings_max = 8;
    const int arguments = lua_gettop(lua_);
    std::size_t bytes = 0;
    for (int i = 1; i <= arguments; ++i) bytes += lua_type(lua_, i) == LUA_TSTRING ? lua_objlen(lua_, i) : 0;
    check_string_size(lua_, static_cast<double>(bytes) / largest_strings_max);
    count(static_cast<std::size_t>(arguments) * value_steps + bytes / bytes_per_step);
  }

 private:
  static constexpr std::size_t bytes_per_step = 8;
  static constexpr std::size_t value_steps = 8;

  lua_State* const lua_;
  ScriptUsage& usage_;
};

}  // namespace armazem::resp
