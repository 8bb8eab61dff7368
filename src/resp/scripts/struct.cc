// struct.pack, unpack and size, with the results and errors of Redis on a little-endian machine with 64 bits.
#include <algorithm>
#include <bit>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>

#include "resp/scripts/lua_state.h"
#include "resp/scripts/step_meter.h"
#include "resp/scripts/text_buffer.h"

namespace armazem::resp {
namespace {

constexpr std::size_t struct_word_bytes = 8;

// One option of a format that stands for bytes.
struct StructField {
  enum class Kind : std::uint8_t { signed_integer, unsigned_integer, floating, padding, fixed_text, terminated_text };
  Kind kind = Kind::padding;
  std::size_t size = 0;  // For a text, 0 means that the values decide.
  std::size_t alignment = 1;
  bool is_big_endian = false;

  // As in Redis, the size of an integer need not be a power of two, and then this aligns to nothing useful.
  [[nodiscard]] std::size_t padding_at(std::size_t offset) const noexcept {
    if (size == 0 || kind == Kind::fixed_text) return 0;
    const std::size_t unit = std::min(size, alignment);
    return (unit - (offset & (unit - 1))) & (unit - 1);
  }
  // Which byte of a number is at this place of the field; 0 is the lowest.
  [[nodiscard]] std::size_t rank_of(std::size_t place) const noexcept {
    return is_big_endian ? size - 1 - place : place;
  }
};

// Reads the format, which is the first argument, up to its first NUL.
class StructFormat {
 public:
  enum class UnknownLetters : std::uint8_t { refuse, skip };

  explicit StructFormat(lua_State* lua, UnknownLetters unknown = UnknownLetters::refuse)
      : lua_(lua), meter_(lua), rest_(luaL_checkstring(lua, 1)), unknown_(unknown) {}

  std::optional<StructField> next() {
    while (!rest_.empty()) {
      meter_.count_value();
      const char option = rest_.front();
      rest_.remove_prefix(1);
      if (const std::optional<StructField> found = take_field(option)) return found;
      take_setting(option);
    }
    return std::nullopt;
  }

 private:
  using Kind = StructField::Kind;

  [[nodiscard]] StructField field(Kind kind, std::size_t size) const noexcept {
    return {kind, size, alignment_, is_big_endian_};
  }

  std::optional<StructField> take_field(char option) {
    const Kind integer = option >= 'a' ? Kind::signed_integer : Kind::unsigned_integer;
    if (option == 'b' || option == 'B') return field(integer, 1);
    if (option == 'h' || option == 'H') return field(integer, 2);
    if (option == 'l' || option == 'L' || option == 'T') return field(integer, struct_word_bytes);
    if (option == 'i' || option == 'I') return field(integer, take_integer_size());
    if (option == 'f') return field(Kind::floating, sizeof(float));
    if (option == 'd') return field(Kind::floating, sizeof(double));
    if (option == 'x') return field(Kind::padding, 1);
    if (option == 'c') return field(Kind::fixed_text, take_size(1));
    if (option == 's') return field(Kind::terminated_text, 0);
    return std::nullopt;
  }

  void take_setting(char option) {
    const bool is_letter = is_digit(option) || (option >= 'a' && option <= 'z') || (option >= 'A' && option <= 'Z');
    if (option == '<' || option == '>') {
      is_big_endian_ = option == '>';
    } else if (option == '!') {
      alignment_ = take_size(struct_word_bytes);
      if (std::has_single_bit(alignment_)) return;
      raise_error(lua_, "alignment " + std::to_string(alignment_) + " is not a power of 2");
    } else if (option != ' ' && (!is_letter || unknown_ == UnknownLetters::refuse)) {
      luaL_argerror(lua_, 1, (std::string("invalid format option '") + option + "'").c_str());
    }
  }

  static bool is_digit(char c) noexcept { return c >= '0' && c <= '9'; }

  std::size_t take_size(std::size_t if_absent) {
    constexpr std::size_t size_max = std::numeric_limits<std::int32_t>::max();
    if (rest_.empty() || !is_digit(rest_.front())) return if_absent;
    std::size_t size = 0;
    for (; !rest_.empty() && is_digit(rest_.front()); rest_.remove_prefix(1)) {
      size = 10 * size + static_cast<std::size_t>(rest_.front() - '0');
      if (size > size_max) raise_error(lua_, "integral size overflow");
    }
    return size;
  }

  std::size_t take_integer_size() {
    constexpr std::size_t size_max = 32;
    const std::size_t size = take_size(sizeof(std::int32_t));
    if (size <= size_max) return size;
    raise_error(lua_, "integral size " + std::to_string(size) + " is larger than limit of " + std::to_string(size_max));
  }

  lua_State* const lua_;
  StepMeter meter_;
  std::string_view rest_;
  const UnknownLetters unknown_;
  std::size_t alignment_ = 1;
  bool is_big_endian_ = false;
};

// ---- struct.pack

// C leaves numbers beyond 64 bits undefined. These are the results of Redis on x86-64.
std::uint64_t struct_integer_bits(lua_Number number) noexcept {
  if (number >= 0x1p64) return 0;
  if (number >= 0) return static_cast<std::uint64_t>(number);
  return static_cast<std::uint64_t>(static_cast<std::int64_t>(number >= -0x1p63 ? number : -0x1p63));
}

std::uint64_t struct_bits(const StructField& field, lua_Number number) noexcept {
  if (field.kind != StructField::Kind::floating) return struct_integer_bits(number);
  if (field.size == sizeof(double)) return std::bit_cast<std::uint64_t>(number);
  return std::bit_cast<std::uint32_t>(static_cast<float>(number));
}

void pack_struct_number(lua_State* lua, const StructField& field, int argument, TextBuffer& out) {
  if (lua_type(lua, argument) == LUA_TSTRING) StepMeter(lua).count_bytes(lua_objlen(lua, argument));
  const std::uint64_t bits = struct_bits(field, luaL_checknumber(lua, argument));
  for (std::size_t place = 0; place < field.size; ++place) {
    const std::size_t rank = field.rank_of(place);
    out.push_back(static_cast<char>(rank < struct_word_bytes ? bits >> 8 * rank & 0xFFU : 0));
  }
}

void pack_struct_text(lua_State* lua, const StructField& field, int argument, TextBuffer& out) {
  const std::string_view text = text_argument(lua, argument);
  luaL_argcheck(lua, text.size() >= field.size, argument + 1, "string too short");  // Redis, too, names the next one.
  out.append(field.size == 0 ? text : text.substr(0, field.size));
  if (field.kind == StructField::Kind::terminated_text) out.push_back('\0');
}

// ---- struct.unpack

lua_Number struct_number(const StructField& field, std::string_view bytes) noexcept {
  std::uint64_t bits = 0;
  for (std::size_t place = 0; place < field.size; ++place) {
    const std::size_t rank = field.rank_of(place);
    if (rank < struct_word_bytes) bits |= std::uint64_t{static_cast<unsigned char>(bytes[place])} << 8 * rank;
  }
  if (field.kind == StructField::Kind::unsigned_integer || field.size == 0) return static_cast<lua_Number>(bits);
  if (field.kind == StructField::Kind::signed_integer) {
    return static_cast<lua_Number>(with_sign(bits, std::min(field.size, struct_word_bytes)));
  }
  if (field.size == sizeof(double)) return std::bit_cast<double>(bits);
  return lua_Number{std::bit_cast<float>(static_cast<std::uint32_t>(bits))};
}

class StructReader {
 public:
  StructReader(lua_State* lua, std::string_view data, std::size_t offset) noexcept
      : lua_(lua), meter_(lua), data_(data), offset_(offset), arguments_(lua_gettop(lua)) {}

  void push_field(const StructField& field) {
    offset_ += field.padding_at(offset_);
    const std::string_view bytes = take(field.size);
    luaL_checkstack(lua_, 2, "too many results");
    if (field.kind == StructField::Kind::terminated_text) {
      push_string(take_terminated());
    } else if (field.kind == StructField::Kind::fixed_text) {
      push_string(field.size == 0 ? take(pop_size()) : bytes);
    } else if (field.kind != StructField::Kind::padding) {
      lua_pushnumber(lua_, struct_number(field, bytes));
    }
  }

  // Pushes the next position, and returns the number of results.
  int finish() {
    lua_pushnumber(lua_, static_cast<lua_Number>(offset_ + 1));
    return lua_gettop(lua_) - arguments_;
  }

 private:
  std::string_view take(std::size_t size) {
    luaL_argcheck(lua_, size <= data_.size() && offset_ <= data_.size() - size, 2, "data string too short");
    offset_ += size;
    return data_.substr(offset_ - size, size);
  }

  std::string_view take_terminated() {
    const std::size_t end = data_.find('\0', offset_);
    if (end == std::string_view::npos) raise_error(lua_, "unfinished string in data");
    const std::string_view text = take(end - offset_);
    ++offset_;
    return text;
  }

  // The result before `c0` is its size, and no result any more.
  std::size_t pop_size() {
    const bool has_size = lua_gettop(lua_) > arguments_ && lua_isnumber(lua_, -1) != 0;
    if (!has_size) raise_error(lua_, "format 'c0' needs a previous size");
    const lua_Number size = lua_tonumber(lua_, -1);
    lua_pop(lua_, 1);
    const bool fits = size > -1 && size <= static_cast<lua_Number>(data_.size());
    return fits ? static_cast<std::size_t>(size) : data_.size() + 1;
  }

  void push_string(std::string_view text) {
    meter_.count_bytes(text.size());
    push_text(lua_, text);
  }

  lua_State* const lua_;
  StepMeter meter_;
  const std::string_view data_;
  std::size_t offset_;  // It may be beyond the data.
  const int arguments_;
};

}  // namespace

int struct_pack(lua_State* lua) {
  StructFormat format(lua);
  TextBuffer out(lua);
  lua_pushnil(lua);  // The error about a missing value then says "got nil", as in Redis.
  int argument = 1;
  while (const std::optional<StructField> field = format.next()) {
    for (std::size_t i = field->padding_at(out.size()); i > 0; --i) out.push_back('\0');
    if (field->kind == StructField::Kind::padding) {
      out.push_back('\0');
    } else if (field->kind == StructField::Kind::fixed_text || field->kind == StructField::Kind::terminated_text) {
      pack_struct_text(lua, *field, ++argument, out);
    } else {
      pack_struct_number(lua, *field, ++argument, out);
    }
  }
  push_text(lua, out.text());
  return 1;
}

int struct_unpack(lua_State* lua) {
  StructFormat format(lua);
  const std::string_view data = text_argument(lua, 2);
  const auto position = static_cast<std::size_t>(luaL_optinteger(lua, 3, 1));  // A negative one is beyond the data.
  luaL_argcheck(lua, position > 0, 3, "offset must be 1 or greater");
  const bool has_options = *lua_tostring(lua, 1) != '\0';
  luaL_argcheck(lua, !has_options || position - 1 <= data.size(), 2, "data string too short");
  StructReader reader(lua, data, position - 1);
  while (const std::optional<StructField> field = format.next()) reader.push_field(*field);
  return reader.finish();
}

int struct_size(lua_State* lua) {
  StructFormat format(lua, StructFormat::UnknownLetters::skip);
  std::size_t size = 0;
  while (const std::optional<StructField> field = format.next()) {
    luaL_argcheck(lua, field->kind != StructField::Kind::terminated_text, 1, "option 's' has no fixed size");
    const bool is_open = field->kind == StructField::Kind::fixed_text && field->size == 0;
    luaL_argcheck(lua, !is_open, 1, "option 'c0' has no fixed size");
    size += field->padding_at(size) + field->size;
  }
  lua_pushnumber(lua, static_cast<lua_Number>(size));
  return 1;
}

}  // namespace armazem::resp
