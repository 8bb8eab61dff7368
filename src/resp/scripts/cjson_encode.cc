// cjson.encode, and the functions that change its settings.
#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <limits>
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
    const int precision = usage_of(lua_).cjson.precision;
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
    const CjsonSettings& settings = usage_of(lua_).cjson;
    const bool is_sparse =
        settings.sparse_ratio > 0 && length > elements * settings.sparse_ratio && length > settings.sparse_length_min;
    if (!is_sparse && length < std::numeric_limits<int>::max()) return static_cast<int>(length);
    if (settings.converts_sparse_arrays == 0) refuse("table", "excessively sparse array");
    return 0;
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

// These two take a setting from an argument, unless that is nil, and push it.

void exchange_switch(lua_State* lua, int index, int& setting) {
  constexpr std::array<const char*, 3> words{"off", "on", nullptr};
  if (lua_isboolean(lua, index)) {
    setting = lua_toboolean(lua, index);
  } else if (!lua_isnil(lua, index)) {
    setting = luaL_checkoption(lua, index, nullptr, words.data());
  }
  lua_pushboolean(lua, setting);
}

void exchange_number(lua_State* lua, int index, int& setting, int least, int most) {
  const lua_Integer given = luaL_optinteger(lua, index, setting);
  if (given < least || given > most) {
    luaL_argerror(lua, 1, lua_pushfstring(lua, "expected integer between %d and %d", least, most));
  }
  setting = static_cast<int>(given);
  lua_pushinteger(lua, given);
}

CjsonSettings& settings_with_arguments(lua_State* lua, int count) {
  luaL_argcheck(lua, lua_gettop(lua) <= count, count + 1, "found too many arguments");
  lua_settop(lua, count);
  return usage_of(lua).cjson;
}

}  // namespace

int cjson_encode_keep_buffer(lua_State* lua) {
  exchange_switch(lua, 1, settings_with_arguments(lua, 1).keeps_buffer);
  return 1;
}

int cjson_encode_number_precision(lua_State* lua) {
  exchange_number(lua, 1, settings_with_arguments(lua, 1).precision, 1, CjsonSettings().precision);
  return 1;
}

int cjson_encode_sparse_array(lua_State* lua) {
  CjsonSettings& settings = settings_with_arguments(lua, 3);
  exchange_switch(lua, 1, settings.converts_sparse_arrays);
  exchange_number(lua, 2, settings.sparse_ratio, 0, std::numeric_limits<int>::max());
  exchange_number(lua, 3, settings.sparse_length_min, 0, std::numeric_limits<int>::max());
  return 3;
}

int cjson_encode(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  CjsonEncoder encoder(lua);
  encoder.add_value(0);
  push_text(lua, encoder.text());
  return 1;
}

}  // namespace armazem::resp
