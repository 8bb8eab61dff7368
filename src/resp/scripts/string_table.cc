// Makes Lua hash every byte of a string.
//
// Lua 5.1 keeps one copy of each string in a hash table, and hashes at most 32 bytes of it. Jobs differ in few bytes, so a
// script that reads a backlog would compare each job with thousands of others. Redis has changed its own copy of Lua. We
// use the distribution's, so the linker sends its calls for a new string here (cmake/dependencies.cmake).
//
// Lua does not install the headers with its structures. Version 5.1 has not changed since 2012, and
// `has_known_string_table` checks the layout.
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <string_view>

#include "resp/scripts/lua_state.h"

namespace armazem::resp {
namespace lua_internals {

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
  void* top;
  void* base;
  Globals* globals;
};

// The collector uses two whites in turn. A string with the older one is about to be freed.
constexpr unsigned both_whites = 3;
constexpr std::size_t fully_hashed_bytes_max = 31;

String* intern_with_own_hash(lua_State* lua, const char* bytes,
                             std::size_t size) asm("__real__Z12luaS_newlstrP9lua_StatePKcm");
[[gnu::used]] String* intern(lua_State* lua, const char* bytes,
                             std::size_t size) asm("__wrap__Z12luaS_newlstrP9lua_StatePKcm");
void* reallocate(lua_State* lua, void* block, std::size_t old_size,
                 std::size_t size) asm("_Z13luaM_realloc_P9lua_StatePvmm");
void resize_string_table(lua_State* lua, int bucket_count) asm("_Z11luaS_resizeP9lua_Statei");

inline Globals& globals_of(lua_State* lua) noexcept { return *reinterpret_cast<State*>(lua)->globals; }

String* intern(lua_State* lua, const char* bytes, std::size_t size) {
  if (size <= fully_hashed_bytes_max) return intern_with_own_hash(lua, bytes, size);
  Globals& globals = globals_of(lua);
  const std::string_view text(bytes, size);
  const auto hash = static_cast<std::uint32_t>(std::hash<std::string_view>()(text));
  const auto bucket_count = static_cast<std::uint32_t>(globals.bucket_count);
  const auto white = static_cast<std::uint8_t>(globals.white & both_whites);
  String*& first = globals.buckets[hash & (bucket_count - 1)];
  for (String* known = first; known != nullptr; known = known->next) {
    if (known->hash != hash || std::string_view(known->bytes(), known->size) != text) continue;
    if ((known->colour & (white ^ both_whites)) != 0) known->colour ^= both_whites;
    return known;
  }
  auto* const added = static_cast<String*>(reallocate(lua, nullptr, 0, sizeof(String) + size + 1));
  *added = {first, LUA_TSTRING, white, 0, hash, size};
  added->bytes()[text.copy(added->bytes(), size)] = '\0';
  first = added;
  const bool can_double = globals.bucket_count < std::numeric_limits<int>::max() / 2;
  if (++globals.strings > bucket_count && can_double) resize_string_table(lua, 2 * globals.bucket_count);
  return added;
}

}  // namespace lua_internals

bool has_known_string_table(lua_State* lua) noexcept {
  const lua_internals::Globals& globals = lua_internals::globals_of(lua);
  void* allocator_state = nullptr;
  if (lua_getallocf(lua, &allocator_state) != globals.allocate || allocator_state != globals.allocator_state)
    return false;
  std::uint32_t strings = 0;
  for (int i = 0; i < globals.bucket_count; ++i) {
    for (lua_internals::String* one = globals.buckets[i]; one != nullptr; one = one->next, ++strings) {
      if (one->type != LUA_TSTRING || std::string_view(one->bytes()).size() != one->size) return false;
    }
  }
  return strings == globals.strings;
}

}  // namespace armazem::resp
