// The parts of Lua's own structures that we need. Lua does not install their headers. Version 5.1 has not changed since
// 2012, and `has_known_string_table` checks the layout.
#pragma once

#include <cstddef>
#include <cstdint>

#include "resp/scripts/lua_state.h"

namespace armazem::resp::lua_internals {

static_assert(LUA_VERSION_NUM == 501 && sizeof(void*) == sizeof(double));

// Its bytes follow it, with a NUL at their end.
struct String {
  String* next;
  std::uint8_t type;
  std::uint8_t colour;
  std::uint8_t keyword;
  std::uint32_t hash;
  std::size_t size;

  [[nodiscard]] char* bytes() noexcept { return reinterpret_cast<char*>(this + 1); }
};

// These two are only the beginnings of Lua's structures.
struct Globals {
  String** buckets;
  std::uint32_t strings;
  int bucket_count;
  lua_Alloc allocate;
  void* allocator_state;
  std::uint8_t white;
};
struct State {
  void* next;
  std::uint8_t type;
  char* top;
  void* base;
  Globals* globals;
  void* call;
  void* instruction;
  char* stack_last;
};

void grow_stack(lua_State* lua, int slots) asm("_Z14luaD_growstackP9lua_Statei");

// It is `lua_checkstack` without the limit of 8,000 slots. Fill them before anything else is allocated, because the
// collector may shrink the stack.
inline void reserve_stack(lua_State* lua, int slots) {
  constexpr std::ptrdiff_t slot_bytes = 16;
  const State& state = *reinterpret_cast<State*>(lua);
  if (state.stack_last - state.top <= slots * slot_bytes) grow_stack(lua, slots);
}

}  // namespace armazem::resp::lua_internals
