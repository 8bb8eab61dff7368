// Keeps a script within its limits of time and memory.
//
// Nothing interrupts one instruction, or one call of Lua's own library. Their time grows with the size of their
// operands, by up to 10 ns for each byte: Lua compares strings of NUL bytes that slowly. So the hook that looks at the
// time runs more often when the interpreter holds a large block. Functions whose work is not proportional to one block
// use a StepMeter.
#include <algorithm>
#include <utility>

#include "resp/scripts/lua_state.h"
#include "resp/scripts/step_meter.h"

namespace armazem::resp {
namespace {

constexpr std::size_t instructions_between_looks_max = 1'000;
constexpr std::size_t small_block_bytes_max = 1'024;
constexpr std::size_t allocator_header_bytes = 16;
// Strings never grow. A block that does is an array, and going through its elements is this much faster.
constexpr std::size_t array_discount = 16;

void look_at_time(ScriptUsage& usage) noexcept {
  usage.steps = 0;
  if (usage.meter != nullptr && !usage.meter->check_time()) usage.is_stopped = true;
}

void on_instructions(lua_State* lua, lua_Debug*) { look_at_limits(lua); }

int instructions_between_looks(const ScriptUsage& usage) noexcept {
  const std::size_t instructions = usage.meter->unchecked_bytes_max() / std::max<std::size_t>(usage.operand_bytes, 1);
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

inline bool has_room(ScriptUsage& usage, std::size_t old_size, std::size_t size) noexcept {
  if (usage.meter == nullptr || usage.is_stopped) return !usage.is_stopped;
  const std::size_t bytes = usage.memory_bytes + (size - old_size);
  usage.is_stopped = !usage.meter->hold(CostMeter::Memory::script, bytes - std::min(bytes, usage.memory_bytes_before));
  return !usage.is_stopped;
}

std::size_t allocated_bytes(std::size_t size) noexcept { return size == 0 ? 0 : size + allocator_header_bytes; }

// It counts steps, too, because Lua hashes and copies each new string.
bool may_grow(ScriptUsage& usage, std::size_t old_size, std::size_t size) noexcept {
  note_operand(usage, old_size == 0 ? size : size / array_discount);
  usage.steps += StepMeter::steps_of_text(size);
  if (usage.steps >= StepMeter::steps_between_looks) look_at_time(usage);
  const bool is_large = size > small_block_bytes_max;
  if (is_large && usage.meter != nullptr && !usage.meter->affords_block(static_cast<double>(size)))
    usage.is_stopped = true;
  return has_room(usage, old_size, size);
}

// NOLINTBEGIN(cppcoreguidelines-no-malloc): Lua resizes its blocks, which only `realloc` can do in place.
void* resize_block(void* block, std::size_t old_size, std::size_t size) noexcept {
  if (size == 0) {
    if (block != nullptr) std::free(block);
    return nullptr;
  }
  void* const moved = block == nullptr ? std::malloc(size) : std::realloc(block, size);
  return moved == nullptr && size <= old_size ? block : moved;  // Lua demands that shrinking never fails.
}
// NOLINTEND(cppcoreguidelines-no-malloc)

}  // namespace

void* allocate_for_lua(void* of_usage, void* block, std::size_t old_size, std::size_t size) {
  auto& usage = *static_cast<ScriptUsage*>(of_usage);
  if (size > old_size && !may_grow(usage, old_size, size)) return nullptr;
  void* const moved = resize_block(block, old_size, size);
  if (moved == nullptr && size > 0) {
    check_status(usage, LUA_ERRMEM);
    return nullptr;
  }
  usage.memory_bytes += allocated_bytes(size) - allocated_bytes(old_size);
  return moved;
}

// Lua catches every exception, and gives one that is not its own a negative status.
void check_status(ScriptUsage& usage, int status) noexcept {
  if ((status >= 0 && status != LUA_ERRMEM) || std::exchange(usage.is_stopped, true) || usage.meter == nullptr) return;
  usage.meter->refuse(status < 0 ? "ERR the script has failed unexpectedly; its writes were dropped"
                                 : "ERR the system has no memory for the script; its writes were dropped");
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
  check_status(usage, failed);
  return failed;
}

void check_limits(lua_State* lua) {
  if (!usage_of(lua).is_stopped) return;
  lua_pushnil(lua);
  lua_error(lua);
}

void look_at_limits(lua_State* lua) {
  look_at_time(usage_of(lua));
  check_limits(lua);
}

void check_string_size(lua_State* lua, double bytes) {
  ScriptUsage& usage = usage_of(lua);
  if (!usage.meter->affords_block(bytes)) usage.is_stopped = true;
  check_limits(lua);
}

void count_buffer(lua_State* lua, std::size_t old_size, std::size_t size) {
  ScriptUsage& usage = usage_of(lua);
  if (has_room(usage, old_size, size)) usage.memory_bytes += size - old_size;
  check_limits(lua);
}

}  // namespace armazem::resp
