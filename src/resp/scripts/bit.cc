// The table `bit` of scripts: operations on signed numbers of 32 bits.
#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <string>

#include "resp/scripts/lua_state.h"
#include "resp/scripts/step_meter.h"

namespace armazem::resp {
namespace {

// The number is rounded, and taken modulo 2^32.
std::uint32_t bits_argument(lua_State* lua, int index) {
  const lua_Number number = luaL_checknumber(lua, index);
  if (!std::isfinite(number)) return 0;
  return static_cast<std::uint32_t>(static_cast<std::int64_t>(std::fmod(std::nearbyint(number), 0x1p32)));
}

int push_bits(lua_State* lua, std::uint32_t bits) {
  lua_pushnumber(lua, static_cast<std::int32_t>(bits));
  return 1;
}

template <class Operation>
int combine_bits(lua_State* lua) {
  StepMeter(lua).count_arguments();
  std::uint32_t bits = bits_argument(lua, 1);
  for (int i = 2; i <= lua_gettop(lua); ++i) bits = Operation()(bits, bits_argument(lua, i));
  return push_bits(lua, bits);
}

template <std::uint32_t (*shift)(std::uint32_t, int)>
int shift_bits(lua_State* lua) {
  const std::uint32_t bits = bits_argument(lua, 1);
  return push_bits(lua, shift(bits, static_cast<int>(bits_argument(lua, 2) % 32)));
}

std::uint32_t shifted_left(std::uint32_t bits, int by) { return bits << by; }
std::uint32_t shifted_right(std::uint32_t bits, int by) { return bits >> by; }
std::uint32_t shifted_with_sign(std::uint32_t bits, int by) {
  return static_cast<std::uint32_t>(static_cast<std::int32_t>(bits) >> by);
}
std::uint32_t rotated_left(std::uint32_t bits, int by) { return std::rotl(bits, by); }
std::uint32_t rotated_right(std::uint32_t bits, int by) { return std::rotr(bits, by); }

int same_bits(lua_State* lua) { return push_bits(lua, bits_argument(lua, 1)); }
int inverted_bits(lua_State* lua) { return push_bits(lua, ~bits_argument(lua, 1)); }
int swapped_bytes(lua_State* lua) { return push_bits(lua, __builtin_bswap32(bits_argument(lua, 1))); }

// A negative number of digits asks for capitals.
int bits_in_hex(lua_State* lua) {
  constexpr int digits_max = 8;
  const std::uint32_t bits = bits_argument(lua, 1);
  const auto asked = lua_isnone(lua, 2) ? digits_max : static_cast<std::int32_t>(bits_argument(lua, 2));
  const std::string_view digits = asked < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
  std::string text;
  for (int i = std::abs(std::clamp(asked, -digits_max, digits_max)); i-- > 0;) text += digits[bits >> 4 * i & 0xFU];
  push_text(lua, text);
  return 1;
}

}  // namespace

void push_bit_table(lua_State* lua) {
  constexpr auto functions = std::to_array<luaL_Reg>({
      {"arshift", shift_bits<shifted_with_sign>},
      {"band", combine_bits<std::bit_and<>>},
      {"bnot", inverted_bits},
      {"bor", combine_bits<std::bit_or<>>},
      {"bswap", swapped_bytes},
      {"bxor", combine_bits<std::bit_xor<>>},
      {"lshift", shift_bits<shifted_left>},
      {"rol", shift_bits<rotated_left>},
      {"ror", shift_bits<rotated_right>},
      {"rshift", shift_bits<shifted_right>},
      {"tobit", same_bits},
      {"tohex", bits_in_hex},
      {nullptr, nullptr},
  });
  lua_newtable(lua);
  luaL_register(lua, nullptr, functions.data());
}

}  // namespace armazem::resp
