// To Lua, a function of the library is one instruction. Those whose work a script can multiply count their own steps,
// as instructions of the script, and stop in the middle when a limit is exceeded.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "resp/scripts/lua_state.h"

namespace armazem::resp {

class StepMeter {
 public:
  explicit StepMeter(lua_State* lua) noexcept
      : lua_(lua), usage_(usage_of(lua)), next_look_(usage_.instructions + steps_between_looks) {}

  // These raise an error if a limit is exceeded.
  void count(std::size_t steps) {
    usage_.instructions += steps;
    if (usage_.instructions < next_look_) return;
    next_look_ = usage_.instructions + steps_between_looks;
    look_at_limits(lua_);
  }
  void count_bytes(std::size_t bytes) { count(1 + bytes / bytes_per_step); }
  // So the limit on instructions also bounds a buffer that Lua's allocator does not see.
  void append(std::string& out, std::string_view bytes) {
    count_bytes(bytes.size());
    out.append(bytes);
  }

 private:
  static constexpr std::size_t steps_between_looks = 1024;
  static constexpr std::size_t bytes_per_step = 8;

  lua_State* const lua_;
  ScriptUsage& usage_;
  std::size_t next_look_;
};

}  // namespace armazem::resp
