// cjson.decode, with the default settings of Redis. It takes more than JSON, and scripts rely on that: strings with any
// bytes, and every number that strtod reads. Boost.JSON would also round numbers differently.
#include <algorithm>
#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>

#include "resp/protocol/words.h"
#include "resp/scripts/lua_state.h"
#include "resp/scripts/step_meter.h"

namespace armazem::resp {
namespace {

void append_code_point(std::string& out, std::uint32_t code) {
  if (code < 0x80) return out.push_back(static_cast<char>(code));
  const unsigned following = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  out.push_back(static_cast<char>(0xFF80U >> following | code >> 6 * following));
  for (unsigned i = following; i-- > 0;) out.push_back(static_cast<char>(0x80U | (code >> 6 * i & 0x3FU)));
}

class CjsonDecoder {
 public:
  // `text` ends at its first NUL, and there is one.
  CjsonDecoder(lua_State* lua, const char* text) : lua_(lua), meter_(lua), text_(text), rest_(text_) {
    meter_.count_bytes(text_.size());
  }

  void push_document() {
    advance();
    push_value(0);
    if (advance() != Token::end) refuse("the end");
  }

 private:
  enum class Token : std::uint8_t {
    object_begin,
    object_end,
    array_begin,
    array_end,
    colon,
    comma,
    string,  // these two are pushed when they are read
    other_value,
    end,
    wrong,
  };

  // ---- values, which begin with the token that was read last

  void push_value(int depth) {
    constexpr int stack_needed = 3;
    if (token_ == Token::string || token_ == Token::other_value) return;
    if (token_ != Token::object_begin && token_ != Token::array_begin) refuse("value");
    if (++depth > cjson_depth_max || lua_checkstack(lua_, stack_needed) == 0) {
      raise_error(lua_, "Found too many nested data structures (" + std::to_string(depth) + ") at character " +
                            std::to_string(place()));
    }
    lua_newtable(lua_);
    token_ == Token::object_begin ? fill_object(depth) : fill_array(depth);
  }

  void fill_array(int depth) {
    if (advance() == Token::array_end) return;
    for (int index = 1;; ++index) {
      push_value(depth);
      lua_rawseti(lua_, -2, index);
      if (advance() == Token::array_end) return;
      if (token_ != Token::comma) refuse("comma or array end");
      advance();
    }
  }

  void fill_object(int depth) {
    if (advance() == Token::object_end) return;
    while (true) {
      if (token_ != Token::string) refuse("object key string");
      if (advance() != Token::colon) refuse("colon");
      advance();
      push_value(depth);
      lua_rawset(lua_, -3);
      if (advance() == Token::object_end) return;
      if (token_ != Token::comma) refuse("comma or object end");
      advance();
    }
  }

  [[noreturn]] void refuse(const std::string& expected) const {
    raise_error(lua_, "Expected " + expected + " but found " + token_name_ + " at character " +
                          std::to_string(token_place_ + 1));
  }

  // ---- tokens

  [[nodiscard]] std::size_t place() const noexcept { return text_.size() - rest_.size(); }

  bool take(std::string_view wanted) noexcept {
    const bool is_there = rest_.starts_with(wanted);
    if (is_there) rest_.remove_prefix(wanted.size());
    return is_there;
  }

  Token found(Token token, const char* name) noexcept {
    if (token == Token::wrong) token_place_ = place();
    token_name_ = name;
    return token_ = token;
  }

  Token advance() {
    meter_.count(cjson_value_steps / 2);
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\n\r"), rest_.size()));
    token_place_ = place();
    if (rest_.empty()) return found(Token::end, "T_END");
    if (take("\"")) return read_string();
    if (take(",")) return found(Token::comma, "T_COMMA");
    if (take(":")) return found(Token::colon, "T_COLON");
    if (take("{")) return found(Token::object_begin, "T_OBJ_BEGIN");
    if (take("}")) return found(Token::object_end, "T_OBJ_END");
    if (take("[")) return found(Token::array_begin, "T_ARR_BEGIN");
    if (take("]")) return found(Token::array_end, "T_ARR_END");
    if (take("null")) {
      lua_pushlightuserdata(lua_, nullptr);
      return found(Token::other_value, "T_NULL");
    }
    if (const bool is_true = take("true"); is_true || take("false")) {
      lua_pushboolean(lua_, is_true ? 1 : 0);
      return found(Token::other_value, "T_BOOLEAN");
    }
    return read_number();
  }

  Token read_number() {
    const bool begins_a_number = std::string_view("+-0123456789").contains(rest_.front()) ||
                                 is_word(rest_.substr(0, 3), "inf") || is_word(rest_.substr(0, 3), "nan");
    if (!begins_a_number) return found(Token::wrong, "invalid token");
    const char* const begin = &rest_.front();
    char* end = nullptr;
    const double number = std::strtod(begin, &end);
    if (end == begin) return found(Token::wrong, "invalid number");
    rest_.remove_prefix(static_cast<std::size_t>(end - begin));
    lua_pushnumber(lua_, number);
    return found(Token::other_value, "T_NUMBER");
  }

  Token read_string() {
    bytes_.clear();
    while (true) {
      const auto plain = std::ranges::find_if(rest_, [](char c) { return c == '"' || c == '\\'; }) - rest_.begin();
      bytes_.append(rest_.substr(0, static_cast<std::size_t>(plain)));
      rest_.remove_prefix(static_cast<std::size_t>(plain));
      if (rest_.empty()) return found(Token::wrong, "unexpected end of string");
      if (take("\"")) break;
      meter_.count(1);
      if (rest_.starts_with("\\u")) {
        if (!read_unicode_escape()) return found(Token::wrong, "invalid unicode escape code");
        continue;
      }
      const std::size_t at = rest_.size() > 1 ? json_escape_letters.find(rest_[1]) : std::string_view::npos;
      if (at == std::string_view::npos) return found(Token::wrong, "invalid escape code");
      bytes_.push_back(json_escaped_characters[at]);
      rest_.remove_prefix(2);
    }
    push_text(lua_, bytes_);
    return found(Token::string, "T_STRING");
  }

  static constexpr std::size_t unit_size = 6;  // \uXXXX

  static std::optional<std::uint32_t> code_unit(std::string_view escape) noexcept {
    if (escape.size() < unit_size || !escape.starts_with("\\u")) return std::nullopt;
    const std::string_view digits = escape.substr(2, 4);
    std::uint32_t unit = 0;
    if (std::from_chars(digits.begin(), digits.end(), unit, 16).ptr != digits.end()) return std::nullopt;
    return unit;
  }

  bool read_unicode_escape() {
    constexpr std::uint32_t high = 0xD800;
    constexpr std::uint32_t low = 0xDC00;
    constexpr std::uint32_t surrogates = 0x400;  // of each kind
    const std::optional<std::uint32_t> first = code_unit(rest_);
    if (!first || *first - low < surrogates) return false;
    const bool is_pair = *first - high < surrogates;
    const std::uint32_t second = code_unit(rest_.substr(unit_size)).value_or(0);
    if (is_pair && second - low >= surrogates) return false;
    append_code_point(bytes_, is_pair ? 0x10000 + (*first - high) * surrogates + (second - low) : *first);
    rest_.remove_prefix(is_pair ? 2 * unit_size : unit_size);
    return true;
  }

  lua_State* const lua_;
  StepMeter meter_;
  const std::string_view text_;
  std::string_view rest_;
  Token token_ = Token::end;
  const char* token_name_ = "";  // as cjson's errors have it
  std::size_t token_place_ = 0;
  std::string bytes_;
};

}  // namespace

int cjson_decode(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  CjsonDecoder(lua, luaL_checkstring(lua, 1)).push_document();
  return 1;
}

}  // namespace armazem::resp
