// Keeps a script within its limits of time and memory.
//
// Nothing interrupts one instruction, or one call of Lua's own library. Their time grows with the size of their
// operands, by up to 10 ns for each byte: Lua compares strings of NUL bytes that slowly. So the hook that looks at the
// time runs more often when the interpreter holds a large block. Functions whose work is not proportional to one block
// use a StepMeter.
#include <algorithm>

#include "resp/scripts/lua_state.h"
#include "resp/scripts/step_meter.h"

namespace armazem::resp {
namespace {

constexpr std::size_t instructions_between_looks_max = 1'000;
// So the slowest instructions exceed the limit of time by less than 100 ms.
constexpr std::size_t operand_bytes_between_looks = std::size_t{8} << 20;
// Strings never grow. A block that does is an array, and going through its elements is this much faster.
constexpr std::size_t array_discount = 16;
constexpr std::string_view block_limit = "4 MiB of memory for one string or table";

void look_at_time(ScriptUsage& usage) noexcept {
  usage.steps = 0;
  if (usage.stopwatch.elapsed() > usage.time_max) usage.exceeded = script_time_limit;
}

void on_instructions(lua_State* lua, lua_Debug*) { look_at_limits(lua); }

int instructions_between_looks(const ScriptUsage& usage) noexcept {
  const std::size_t instructions = operand_bytes_between_looks / std::max<std::size_t>(usage.operand_bytes, 1);
  return static_cast<int>(std::clamp<std::size_t>(instructions, 1, instructions_between_looks_max));
}

void note_operand(ScriptUsage& usage, std::size_t bytes) noexcept {
  if (bytes <= usage.operand_bytes) return;
  usage.operand_bytes = bytes;
  if (usage.running == nullptr) return;
  // Setting the hook restarts its count, so a growing string must not do that again and again.
  const int instructions = instructions_between_looks(usage);
  if (instructions >= lua_gethookcount(usage.running)) return;
  lua_sethook(usage.running, on_instructions, LUA_MASKCOUNT, instructions);
  look_at_time(usage);
}

bool has_room(ScriptUsage& usage, std::size_t old_size, std::size_t size) noexcept {
  if (usage.memory_bytes + (size - old_size) > usage.memory_bytes_max) {
    usage.exceeded = script_memory_limit;
  } else if (size > usage.block_bytes_max) {
    usage.exceeded = block_limit;
  }
  return usage.exceeded.empty();
}

// It counts steps, too: Lua compares each new string with all of the same hash, and that skips most of their bytes.
bool may_grow(ScriptUsage& usage, std::size_t old_size, std::size_t size) noexcept {
  note_operand(usage, old_size == 0 ? size : size / array_discount);
  usage.steps += StepMeter::steps_of_text(size);
  if (usage.steps >= StepMeter::steps_between_looks) look_at_time(usage);
  return has_room(usage, old_size, size);
}

}  // namespace

void* allocate_for_lua(void* of_usage, void* block, std::size_t old_size, std::size_t size) {
  auto& usage = *static_cast<ScriptUsage*>(of_usage);
  if (size > old_size && !may_grow(usage, old_size, size)) return nullptr;
  void* const moved = usage.blocks->resize(block, old_size, size);
  if (moved == nullptr && size > 0) return nullptr;
  usage.memory_bytes += size - old_size;
  return moved;
}

ScriptUsage& usage_of(lua_State* lua) noexcept {
  void* usage = nullptr;
  lua_getallocf(lua, &usage);
  return *static_cast<ScriptUsage*>(usage);
}

int call_within_limits(lua_State* lua, int error_handler) {
  ScriptUsage& usage = usage_of(lua);
  usage.running = lua;
  lua_sethook(lua, on_instructions, LUA_MASKCOUNT, instructions_between_looks(usage));
  const int failed = lua_pcall(lua, 0, 1, error_handler);
  lua_sethook(lua, nullptr, 0, 0);
  usage.running = nullptr;
  return failed;
}

void check_limits(lua_State* lua) {
  if (usage_of(lua).exceeded.empty()) return;
  lua_pushnil(lua);
  lua_error(lua);
}

void look_at_limits(lua_State* lua) {
  look_at_time(usage_of(lua));
  check_limits(lua);
}

void check_string_size(lua_State* lua, double bytes) {
  ScriptUsage& usage = usage_of(lua);
  if (bytes > static_cast<double>(usage.block_bytes_max)) usage.exceeded = block_limit;
  check_limits(lua);
}

void count_buffer(lua_State* lua, std::size_t old_size, std::size_t size) {
  ScriptUsage& usage = usage_of(lua);
  if (has_room(usage, old_size, size)) usage.memory_bytes += size - old_size;
  check_limits(lua);
}

}  // namespace armazem::resp
