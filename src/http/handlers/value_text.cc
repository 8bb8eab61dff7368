#include "http/handlers/value_text.h"

#include <cstdint>
#include <utility>

#include "core/text.h"
#include "http/handlers/json_body.h"
#include "http/protocol/charsets.h"
#include "http/protocol/field_values.h"

namespace armazem::http {
namespace {

constexpr std::size_t unicode_escape_bytes = 6;  // \uD83D

enum class PairHalf : std::uint8_t { none, first, second };

PairHalf pair_half_at(std::string_view text, std::size_t at) noexcept {
  if (at + unicode_escape_bytes > text.size() || text.substr(at, 2) != "\\u") return PairHalf::none;
  const unsigned code = parse_digits<unsigned>(text.substr(at + 2, 4), 16).value_or(0);
  if (code < 0xD800 || code > 0xDFFF) return PairHalf::none;
  return code < 0xDC00 ? PairHalf::first : PairHalf::second;
}

std::string without_json_blanks(std::string_view text) {
  std::string rest(text);
  std::erase_if(rest, [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; });
  return rest;
}

}  // namespace

std::optional<Value> converted(const Value& value) {
  const bool marked = value.form == ValueForm::text && value.bytes.starts_with(utf8_mark);
  if ((!marked && value.form != ValueForm::bytes) || value.bytes.size() > converted_value_bytes_max) {
    return std::nullopt;
  }
  auto text = declared_text(value.bytes, value.content_type);
  if (!text || (!marked && text->charset == utf8_charset)) return std::nullopt;
  std::string buffer;
  const auto utf8 = take_as_utf8(*text, converted_value_bytes_max, buffer);
  if (!utf8 || !text->bytes.empty()) return std::nullopt;
  const auto media = parse_media_type(value.content_type);
  if (media && is_json_type(*media) && is_json(*utf8)) return Value{std::string(*utf8), {}, ValueForm::json};
  if (marked) return std::nullopt;  // in plain text, the mark is a character like any other
  return Value{std::move(buffer), {}, ValueForm::text};
}

bool is_converted_from(std::string_view text, const Value& value) {
  const auto shown = converted(value);
  if (!shown) return false;
  return shown->form == ValueForm::text ? shown->bytes == text
                                        : without_json_blanks(shown->bytes) == without_json_blanks(text);
}

std::size_t find_half_pair(std::string_view text, std::size_t from) noexcept {
  std::size_t at = text.find('\\', from);
  while (at != text.npos) {
    const PairHalf half = pair_half_at(text, at);
    const bool whole = half == PairHalf::first && pair_half_at(text, at + unicode_escape_bytes) == PairHalf::second;
    if (half != PairHalf::none && !whole) return at;
    at = text.find('\\', at + (whole ? 2 * unicode_escape_bytes : 2));
  }
  return text.npos;
}

std::optional<std::string> without_half_pairs(std::string_view text) {
  std::size_t at = find_half_pair(text);
  if (at == text.npos) return std::nullopt;
  std::string whole(text);
  for (; at != text.npos; at = find_half_pair(text, at + unicode_escape_bytes)) whole[at + 2] = '0';
  return whole;
}

}  // namespace armazem::http
