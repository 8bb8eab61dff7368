// cjson.encode, with the default settings of Redis.
#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <string>

#include "core/text.h"
#include "resp/scripts/lua_state.h"
#include "resp/scripts/step_meter.h"
#include "resp/scripts/text_buffer.h"

namespace armazem::resp {
namespace {

class CjsonEncoder {
 public:
  explicit CjsonEncoder(lua_State* lua) noexcept : lua_(lua), meter_(lua), out_(lua) {}

  // Takes it from the top of the stack.
  void add_value(int depth) {
    meter_.count(cjson_value_steps);
    const int type = lua_type(lua_, -1);
    if (type == LUA_TSTRING) {
      add_string(lua_text(lua_, -1));
    } else if (type == LUA_TNUMBER) {
      add_number(lua_tonumber(lua_, -1));
    } else if (type == LUA_TBOOLEAN) {
      out_.append(lua_toboolean(lua_, -1) != 0 ? "true" : "false");
    } else if (type == LUA_TTABLE) {
      add_table(depth + 1);
    } else if (type == LUA_TNIL || type == LUA_TLIGHTUSERDATA) {
      out_.append("null");
    } else {
      refuse(luaL_typename(lua_, -1), "type not supported");
    }
    lua_pop(lua_, 1);
  }
  [[nodiscard]] std::string_view text() const noexcept { return out_.text(); }

 private:
  [[noreturn]] void refuse(const std::string& type, const char* reason) const {
    raise_error(lua_, "Cannot serialise " + type + ": " + reason);
  }

  static bool needs_escape(char c) noexcept {
    constexpr char delete_character = 0x7F;
    return static_cast<unsigned char>(c) < ' ' || c == '"' || c == '\\' || c == '/' || c == delete_character;
  }

  void add_escape(char c) {
    std::string escape = "\\";
    if (const std::size_t at = json_escaped_characters.find(c); at != std::string_view::npos) {
      escape.push_back(json_escape_letters[at]);
    } else {
      append_hex(escape.append("u00"), {&c, 1});
    }
    out_.append(escape);
  }

  void add_string(std::string_view bytes) {
    out_.push_back('"');
    while (true) {
      const auto plain = static_cast<std::size_t>(std::ranges::find_if(bytes, needs_escape) - bytes.begin());
      out_.append(bytes.substr(0, plain));
      if (plain == bytes.size()) break;
      add_escape(bytes[plain]);
      bytes.remove_prefix(plain + 1);
    }
    out_.push_back('"');
  }

  void add_number(lua_Number number) {
    constexpr int precision = 14;
    if (!std::isfinite(number)) refuse("number", "must not be NaN or Inf");
    std::array<char, 32> digits{};
    const auto written = std::to_chars(digits.begin(), digits.end(), number, std::chars_format::general, precision);
    out_.append({digits.begin(), written.ptr});
  }

  void add_table(int depth) {
    constexpr int stack_needed = 3;
    if (depth > cjson_depth_max || lua_checkstack(lua_, stack_needed) == 0) {
      raise_error(lua_, "Cannot serialise, excessive nesting (" + std::to_string(depth) + ")");
    }
    const int length = array_length();
    look_at_limits(lua_);  // a table that was emptied keeps its room, and going through that counts no steps
    if (length == 0) return add_object(depth);
    for (int i = 1; i <= length; ++i) {
      out_.push_back(i == 1 ? '[' : ',');
      lua_rawgeti(lua_, -1, i);
      add_value(depth);
    }
    out_.push_back(']');
  }

  // 0: the table is an object. An array may have a few holes.
  int array_length() {
    constexpr lua_Number short_length = 10;
    lua_Number length = 0;
    lua_Number elements = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      meter_.count(1);
      const lua_Number index = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      if (index < 1 || std::floor(index) < index) {
        lua_pop(lua_, 2);
        return 0;
      }
      length = std::max(length, index);
      ++elements;
    }
    if (length > std::max(2 * elements, short_length)) refuse("table", "excessively sparse array");
    return static_cast<int>(length);
  }

  void add_object(int depth) {
    out_.push_back('{');
    const std::size_t begin = out_.size();
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; add_value(depth)) {
      if (out_.size() > begin) out_.push_back(',');
      if (lua_type(lua_, -2) == LUA_TSTRING) {
        add_string(lua_text(lua_, -2));
      } else if (lua_type(lua_, -2) == LUA_TNUMBER) {
        out_.push_back('"');
        add_number(lua_tonumber(lua_, -2));
        out_.push_back('"');
      } else {
        refuse(luaL_typename(lua_, -2), "table key must be a number or string");
      }
      out_.push_back(':');
    }
    out_.push_back('}');
  }

  lua_State* const lua_;
  StepMeter meter_;
  TextBuffer out_;
};

}  // namespace

int cjson_encode(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  CjsonEncoder encoder(lua);
  encoder.add_value(0);
  push_text(lua, encoder.text());
  return 1;
}

}  // namespace armazem::resp
