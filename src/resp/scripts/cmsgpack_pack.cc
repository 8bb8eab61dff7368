// cmsgpack.pack. It writes the same bytes as Redis does, because programs store and compare them.
#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <limits>

#include "resp/scripts/lua_state.h"
#include "resp/scripts/msgpack_format.h"
#include "resp/scripts/step_meter.h"
#include "resp/scripts/text_buffer.h"

namespace armazem::resp {
namespace {

class MsgpackEncoder {
 public:
  explicit MsgpackEncoder(lua_State* lua) noexcept : lua_(lua), meter_(lua), out_(lua) {}

  // Takes it from the top of the stack. As in Redis, a function or a table that is nested too deeply becomes nil.
  void add_value(int depth) {
    constexpr int depth_end = 16;
    meter_.count_value();
    const int type = lua_type(lua_, -1);
    if (type == LUA_TSTRING) {
      add_length(msgpack::strings, lua_objlen(lua_, -1));
      out_.append(lua_text(lua_, -1));
    } else if (type == LUA_TNUMBER) {
      add_number(lua_tonumber(lua_, -1));
    } else if (type == LUA_TBOOLEAN) {
      add_byte(lua_toboolean(lua_, -1) != 0 ? msgpack::boolean_true : msgpack::boolean_false);
    } else if (type == LUA_TTABLE && depth < depth_end) {
      add_table(depth + 1);
    } else {
      add_byte(msgpack::nil);
    }
    lua_pop(lua_, 1);
  }
  [[nodiscard]] std::string_view text() const noexcept { return out_.text(); }

 private:
  // This and `add_tagged` drop the higher bits.
  void add_byte(std::uint64_t bits) { out_.push_back(static_cast<char>(bits & 0xFFU)); }

  void add_tagged(std::uint8_t tag, std::uint64_t bits, std::size_t width) {
    add_byte(tag);
    while (width-- > 0) add_byte(bits >> 8 * width);
  }

  void add_narrowest(const msgpack::Widths& widths, std::uint64_t bits, std::uint64_t magnitude) {
    std::uint8_t tag = widths.first;
    while (tag < widths.last && magnitude >> 8 * widths.width(tag) != 0) ++tag;
    add_tagged(tag, bits, widths.width(tag));
  }

  void add_length(const msgpack::Sized& type, std::size_t length) {
    length < type.short_end ? add_byte(type.short_tag + length) : add_narrowest(type.longer, length, length);
  }

  void add_integer(std::int64_t number) {
    const auto bits = static_cast<std::uint64_t>(number);
    if (number >= msgpack::small_integer_min && number <= msgpack::small_integer_max) return add_byte(bits);
    if (number >= 0) return add_narrowest(msgpack::unsigned_integers, bits, bits);
    add_narrowest(msgpack::signed_integers, bits, ~bits << 1);  // The sign needs one more bit.
  }

  void add_number(lua_Number number) {
    constexpr lua_Number integer_end = 0x1p63;
    if (number >= -integer_end && number < integer_end && std::floor(number) >= number) {
      return add_integer(static_cast<std::int64_t>(number));
    }
    const auto bits = std::bit_cast<std::uint64_t>(number);
    if (std::isinf(number) || std::fabs(number) <= lua_Number{std::numeric_limits<float>::max()}) {
      const auto narrow = static_cast<float>(number);
      const bool is_exact = std::bit_cast<std::uint64_t>(lua_Number{narrow}) == bits;
      if (is_exact) return add_tagged(msgpack::float_32, std::bit_cast<std::uint32_t>(narrow), sizeof narrow);
    }
    add_tagged(msgpack::float_64, bits, sizeof number);
  }

  struct Members {
    std::size_t count = 0;
    bool is_array = true;  // Its keys are the numbers from 1 to `count`.
  };

  Members count_members() {
    Members members;
    lua_Number last = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      meter_.count(1);
      const lua_Number index = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      if (index < 1 || std::floor(index) < index) members.is_array = false;
      last = std::max(last, index);
      ++members.count;
    }
    if (last > static_cast<lua_Number>(members.count)) members.is_array = false;
    look_at_limits(lua_);  // A table that was emptied keeps its room, and going through that counts no steps.
    return members;
  }

  void add_table(int depth) {
    constexpr int stack_needed = 3;
    luaL_checkstack(lua_, stack_needed, "too many arguments to pack");
    const Members members = count_members();
    add_length(members.is_array ? msgpack::arrays : msgpack::maps, members.count);
    if (members.is_array) {
      for (std::size_t i = 1; i <= members.count; ++i) {
        lua_rawgeti(lua_, -1, static_cast<int>(i));
        add_value(depth);
      }
      return;
    }
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; add_value(depth)) {
      lua_pushvalue(lua_, -2);
      add_value(depth);
    }
  }

  lua_State* const lua_;
  StepMeter meter_;
  TextBuffer out_;
};

}  // namespace

int cmsgpack_pack(lua_State* lua) {
  const int arguments = lua_gettop(lua);
  luaL_argcheck(lua, arguments > 0, 0, "MessagePack pack needs input.");
  MsgpackEncoder encoder(lua);
  for (int i = 1; i <= arguments; ++i) {
    lua_pushvalue(lua, i);
    encoder.add_value(0);
  }
  push_text(lua, encoder.text());
  return 1;
}

}  // namespace armazem::resp
