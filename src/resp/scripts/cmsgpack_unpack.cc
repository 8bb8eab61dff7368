// cmsgpack.unpack, unpack_one and unpack_limit, with the results and errors of Redis.
#include <bit>
#include <cstdint>
#include <optional>
#include <string>

#include "core/byte_codec.h"
#include "resp/scripts/lua_state.h"
#include "resp/scripts/msgpack_format.h"
#include "resp/scripts/step_meter.h"

namespace armazem::resp {
namespace {

class MsgpackDecoder {
 public:
  MsgpackDecoder(lua_State* lua, std::string_view bytes) noexcept : lua_(lua), meter_(lua), rest_(bytes) {}

  // Each level of nesting takes a place of the 8,000 on Lua's stack, so that limit also bounds the recursion.
  void push_value() {
    meter_.count_value();
    const auto tag = static_cast<std::uint8_t>(take_number(1));
    luaL_checkstack(lua_, 1, "too many return values at once; use unpack_one or unpack_limit instead.");
    if (const auto bytes = take_length(msgpack::strings, tag)) return push_string(*bytes);
    if (const auto elements = take_length(msgpack::arrays, tag)) return push_array(*elements);
    if (const auto members = take_length(msgpack::maps, tag)) return push_map(*members);
    if (tag == msgpack::nil) return lua_pushnil(lua_);
    if (tag == msgpack::boolean_false) return lua_pushboolean(lua_, 0);
    if (tag == msgpack::boolean_true) return lua_pushboolean(lua_, 1);
    lua_pushnumber(lua_, take_any_number(tag));
  }
  [[nodiscard]] std::size_t bytes_left() const noexcept { return rest_.size(); }

 private:
  std::string_view take(std::uint64_t size) {
    if (size > rest_.size()) raise_error(lua_, "Missing bytes in input.");
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }

  std::uint64_t take_number(std::size_t width) { return get_u64(take(width)); }

  // nullopt: the tag is of another type.
  std::optional<std::uint64_t> take_length(const msgpack::Sized& type, std::uint8_t tag) {
    if (tag >= type.short_tag && tag - type.short_tag < type.short_end) return std::uint64_t{tag} - type.short_tag;
    if (type.longer.has(tag)) return take_number(type.longer.width(tag));
    return std::nullopt;
  }

  lua_Number take_any_number(std::uint8_t tag) {
    if (const auto small = static_cast<std::int8_t>(tag); small >= msgpack::small_integer_min) return small;
    if (tag == msgpack::float_64) return std::bit_cast<double>(take_number(sizeof(double)));
    if (tag == msgpack::float_32) {
      return lua_Number{std::bit_cast<float>(static_cast<std::uint32_t>(take_number(sizeof(float))))};
    }
    if (msgpack::unsigned_integers.has(tag)) {
      // As in Redis, 2^63 and more become negative.
      return static_cast<lua_Number>(static_cast<std::int64_t>(take_number(msgpack::unsigned_integers.width(tag))));
    }
    if (!msgpack::signed_integers.has(tag)) raise_error(lua_, "Bad data format in input.");
    const std::size_t width = msgpack::signed_integers.width(tag);
    return static_cast<lua_Number>(with_sign(take_number(width), width));
  }

  void push_string(std::uint64_t size) {
    const std::string_view bytes = take(size);
    meter_.count_bytes(bytes.size());
    push_text(lua_, bytes);
  }

  // The length reserves nothing, because the input may not have that many elements.
  void push_array(std::uint64_t length) {
    lua_newtable(lua_);
    for (std::uint64_t i = 1; i <= length; ++i) {
      push_value();
      lua_rawseti(lua_, -2, static_cast<int>(i));
    }
  }

  void push_map(std::uint64_t length) {
    lua_newtable(lua_);
    for (std::uint64_t i = 0; i < length; ++i) {
      push_value();
      push_value();
      lua_rawset(lua_, -3);
    }
  }

  lua_State* const lua_;
  StepMeter meter_;
  std::string_view rest_;
};

// Of the first argument. It returns the next offset, or -1 at the end, and then the values. With a limit and an offset
// of 0, it returns only the values, and all of them.
int unpack_msgpack(lua_State* lua, lua_Integer limit, lua_Integer offset) {
  const std::string_view bytes = text_argument(lua, 1);
  const auto size = static_cast<lua_Integer>(bytes.size());
  if (offset < 0 || limit < 0) {
    // Redis, too, gives the size of the input as the limit.
    raise_error(lua, "Invalid request to unpack with offset of " + std::to_string(offset) + " and limit of " +
                         std::to_string(size) + ".");
  }
  if (offset > size) {
    raise_error(lua,
                "Start offset " + std::to_string(offset) + " greater than input length " + std::to_string(size) + ".");
  }
  const bool wants_all = limit == 0 && offset == 0;
  lua_settop(lua, 1);
  if (!wants_all) lua_pushnil(lua);  // The offset will replace it.
  MsgpackDecoder decoder(lua, bytes.substr(static_cast<std::size_t>(offset)));
  for (lua_Integer count = 0; decoder.bytes_left() > 0 && (wants_all || count < limit); ++count) decoder.push_value();
  if (!wants_all) {
    luaL_checkstack(lua, 1, "too many return values at once");
    lua_pushinteger(lua, decoder.bytes_left() == 0 ? -1 : size - static_cast<lua_Integer>(decoder.bytes_left()));
    lua_replace(lua, 2);
  }
  return lua_gettop(lua) - 1;
}

}  // namespace

int cmsgpack_unpack(lua_State* lua) { return unpack_msgpack(lua, 0, 0); }

int cmsgpack_unpack_one(lua_State* lua) { return unpack_msgpack(lua, 1, luaL_optinteger(lua, 2, 0)); }

int cmsgpack_unpack_limit(lua_State* lua) {
  const lua_Integer limit = luaL_checkinteger(lua, 2);
  return unpack_msgpack(lua, limit, luaL_optinteger(lua, 3, 0));
}

}  // namespace armazem::resp
