// string.find, match, gmatch and gsub, on a matcher that counts its steps.
#include <algorithm>
#include <cstring>
#include <string>

#include "resp/scripts/lua_state.h"
#include "resp/scripts/pattern.h"
#include "resp/scripts/text_buffer.h"

namespace armazem::resp {
namespace {

// The third argument of find and match, from 0.
std::size_t search_begin(lua_State* lua, std::string_view text) {
  const auto size = static_cast<lua_Integer>(text.size());
  const lua_Integer given = luaL_optinteger(lua, 3, 1);
  return static_cast<std::size_t>(std::clamp<lua_Integer>(given < 0 ? given + size : given - 1, 0, size));
}

// Moves `begin` to that of the first match.
PatternMatcher::End search_pattern(PatternMatcher& matcher, std::size_t& begin, std::size_t last_begin) {
  for (; begin <= last_begin; ++begin) {
    if (const PatternMatcher::End end = matcher.match_at(begin)) return end;
  }
  return std::nullopt;
}

int push_not_found(lua_State* lua) {
  lua_pushnil(lua);
  return 1;
}

int push_found_range(lua_State* lua, std::size_t begin, std::size_t end) {
  lua_pushinteger(lua, static_cast<lua_Integer>(begin) + 1);
  lua_pushinteger(lua, static_cast<lua_Integer>(end));
  return 2;
}

// Its upvalues are the text, the pattern and where to go on.
int next_match(lua_State* lua) {
  const std::string_view text = lua_text(lua, lua_upvalueindex(1));
  PatternMatcher matcher(lua, text, lua_text(lua, lua_upvalueindex(2)));
  auto begin = static_cast<std::size_t>(lua_tointeger(lua, lua_upvalueindex(3)));
  const PatternMatcher::End end = search_pattern(matcher, begin, text.size());
  if (!end) return 0;
  lua_pushinteger(lua, static_cast<lua_Integer>(std::max(*end, begin + 1)));
  lua_replace(lua, lua_upvalueindex(3));
  return matcher.push_captures();
}

// The text that gsub makes. What replaces a match is its third argument.
class Substitution {
 public:
  Substitution(lua_State* lua, const PatternMatcher& matcher) noexcept : lua_(lua), matcher_(matcher), out_(lua) {}

  void keep(std::string_view bytes) { out_.append(bytes); }
  void replace(std::string_view match) {
    if (lua_isstring(lua_, 3) != 0) return fill_in(lua_text(lua_, 3), match);
    if (lua_istable(lua_, 3)) {
      matcher_.push_capture(0);
      lua_gettable(lua_, 3);
    } else {
      lua_pushvalue(lua_, 3);
      lua_call(lua_, matcher_.push_captures(), 1);
    }
    look_at_limits(lua_);  // A function of the library may have run, and that is no instruction.
    const bool is_replaced = lua_toboolean(lua_, -1) != 0;
    if (is_replaced && lua_isstring(lua_, -1) == 0) {
      raise_error(lua_, "invalid replacement value (a " + std::string(luaL_typename(lua_, -1)) + ")");
    }
    keep(is_replaced ? lua_text(lua_, -1) : match);
    lua_pop(lua_, 1);
  }
  [[nodiscard]] std::string_view text() const noexcept { return out_.text(); }

 private:
  void fill_in(std::string_view form, std::string_view match) {
    for (std::size_t sign = form.find('%'); sign != std::string_view::npos; sign = form.find('%')) {
      keep(form.substr(0, sign));
      const char escaped = sign + 1 < form.size() ? form[sign + 1] : '\0';
      form.remove_prefix(std::min(sign + 2, form.size()));
      if (escaped >= '1' && escaped <= '9') {
        matcher_.push_capture(static_cast<std::size_t>(escaped - '1'));
        keep(lua_text(lua_, -1));
        lua_pop(lua_, 1);
      } else {
        keep(escaped == '0' ? match : std::string_view(&escaped, 1));
      }
    }
    keep(form);
  }

  lua_State* const lua_;
  const PatternMatcher& matcher_;
  TextBuffer out_;
};

}  // namespace

int string_find(lua_State* lua) {
  const std::string_view text = text_argument(lua, 1);
  const std::string_view wanted = text_argument(lua, 2);
  std::size_t begin = search_begin(lua, text);
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): Lua's strings end with NUL
  if (lua_toboolean(lua, 4) != 0 || std::strpbrk(wanted.data(), "^$*+?.([%-") == nullptr) {
    const std::string_view rest = text.substr(begin);
    // In linear time, unlike Lua's own.
    const auto* const found = static_cast<const char*>(memmem(rest.data(), rest.size(), wanted.data(), wanted.size()));
    if (found == nullptr) return push_not_found(lua);
    begin = static_cast<std::size_t>(found - text.data());
    return push_found_range(lua, begin, begin + wanted.size());
  }
  PatternMatcher matcher(lua, text, wanted);
  const PatternMatcher::End end = search_pattern(matcher, begin, matcher.take_anchor() ? begin : text.size());
  if (!end) return push_not_found(lua);
  const int positions = push_found_range(lua, begin, *end);
  return positions + (matcher.has_captures() ? matcher.push_captures() : 0);
}

int string_match(lua_State* lua) {
  const std::string_view text = text_argument(lua, 1);
  PatternMatcher matcher(lua, text, text_argument(lua, 2));
  std::size_t begin = search_begin(lua, text);
  const PatternMatcher::End end = search_pattern(matcher, begin, matcher.take_anchor() ? begin : text.size());
  return end ? matcher.push_captures() : push_not_found(lua);
}

int string_gmatch(lua_State* lua) {
  luaL_checkstring(lua, 1);
  luaL_checkstring(lua, 2);
  lua_settop(lua, 2);
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, next_match, 3);
  return 1;
}

int string_gsub(lua_State* lua) {
  const std::string_view text = text_argument(lua, 1);
  PatternMatcher matcher(lua, text, text_argument(lua, 2));
  const lua_Integer count_max = luaL_optinteger(lua, 4, static_cast<lua_Integer>(text.size()) + 1);
  luaL_argcheck(lua, lua_isstring(lua, 3) != 0 || lua_isfunction(lua, 3) || lua_istable(lua, 3), 3,
                "string/function/table expected");
  const std::size_t last_begin = matcher.take_anchor() ? 0 : text.size();
  Substitution result(lua, matcher);
  lua_Integer count = 0;
  std::size_t done = 0;  // the text before this place is in the result
  for (std::size_t begin = 0; count < count_max; ++count) {
    const PatternMatcher::End end = search_pattern(matcher, begin, last_begin);
    if (!end) break;
    result.keep(text.substr(done, begin - done));
    result.replace(text.substr(begin, *end - begin));
    done = *end;
    begin = std::max(*end, begin + 1);
  }
  result.keep(text.substr(done));
  push_text(lua, result.text());
  lua_pushinteger(lua, count);
  return 2;
}

}  // namespace armazem::resp
