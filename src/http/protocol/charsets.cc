#include "http/protocol/charsets.h"

#include <algorithm>
#include <array>
#include <map>

#include "core/text.h"
#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"
#include "io/to_utf8.h"

namespace armazem::http {
namespace {

using std::string_view_literals::operator""sv;

// The names that iconv knows. Only these reach it, because a name makes it load code. None has shift states, so text
// can be converted in pieces.
constexpr auto charset_names = std::to_array<std::string_view>(
    {"UTF-8",        "UTF-16LE",     "UTF-16BE",     "UTF-32LE",     "UTF-32BE",     "ISO-8859-1",   "ISO-8859-2",
     "ISO-8859-3",   "ISO-8859-4",   "ISO-8859-5",   "ISO-8859-6",   "ISO-8859-7",   "ISO-8859-8",   "ISO-8859-9",
     "ISO-8859-13",  "ISO-8859-15",  "ISO-8859-16",  "WINDOWS-874",  "WINDOWS-1250", "WINDOWS-1251", "WINDOWS-1252",
     "WINDOWS-1253", "WINDOWS-1254", "WINDOWS-1255", "WINDOWS-1256", "WINDOWS-1257", "WINDOWS-1258", "WINDOWS-31J",
     "IBM437",       "IBM850",       "IBM866",       "MACINTOSH",    "KOI8-R",       "KOI8-U",       "EUC-JP",
     "EUC-KR",       "GBK",          "GB18030",      "BIG5"});

struct CharsetSign {
  std::string_view sign;
  std::string_view charset;
};
// "utf-16" without a mark is little-endian, as in browsers and .NET.
constexpr auto charset_aliases = std::to_array<CharsetSign>({{"us-ascii", "UTF-8"},
                                                             {"ascii", "UTF-8"},
                                                             {"utf-8-sig", "UTF-8"},
                                                             {"utf-16", "UTF-16LE"},
                                                             {"utf-32", "UTF-32LE"},
                                                             {"latin1", "ISO-8859-1"},
                                                             {"cp1250", "WINDOWS-1250"},
                                                             {"cp1251", "WINDOWS-1251"},
                                                             {"cp1252", "WINDOWS-1252"},
                                                             {"shift_jis", "WINDOWS-31J"},
                                                             {"gb2312", "GBK"}});
// The mark of UTF-32LE begins with that of UTF-16LE.
constexpr auto byte_order_marks = std::to_array<CharsetSign>({{utf8_mark, "UTF-8"},
                                                              {"\xFF\xFE\0\0"sv, "UTF-32LE"},
                                                              {"\0\0\xFE\xFF"sv, "UTF-32BE"},
                                                              {"\xFF\xFE", "UTF-16LE"},
                                                              {"\xFE\xFF", "UTF-16BE"}});

std::optional<std::string_view> find_charset(std::string_view label) {
  for (const std::string_view name : charset_names) {
    if (is_spelling_of(label, name)) return name;
  }
  for (const auto& [alias, name] : charset_aliases) {
    if (is_spelling_of(label, alias)) return name;
  }
  return std::nullopt;
}

bool is_wide_charset(std::string_view charset) noexcept {
  return charset.starts_with("UTF-") && charset != utf8_charset;
}

std::optional<EncodedText> marked_text(std::string_view bytes) noexcept {
  for (const auto& [mark, charset] : byte_order_marks) {
    if (bytes.starts_with(mark)) return EncodedText{bytes.substr(mark.size()), charset};
  }
  return std::nullopt;
}

// Converters are kept, because opening one may read the disk. The result is null if the system lacks this one.
iconv_t converter_from(std::string_view charset) {
  thread_local std::map<std::string_view, io::Converter> converters;
  auto found = converters.find(charset);
  if (found == converters.end()) found = converters.emplace(charset, io::open_converter(charset)).first;
  return found->second.get();
}

// Saves most requests the parsing of their type.
bool has_no_other_charset(std::string_view content_type) noexcept {
  return !content_type.contains(';') || content_type.ends_with("charset=utf-8");
}

}  // namespace

bool is_known_charset(std::string_view label) { return find_charset(label).has_value(); }

bool declares_other_text(std::string_view bytes, std::string_view content_type) {
  if (has_no_other_charset(content_type)) return false;
  const auto text = declared_text(bytes, content_type);
  if (!text || text->charset == utf8_charset) return false;
  const auto is_ascii = [](char c) { return static_cast<unsigned char>(c) < 0x80; };
  return is_wide_charset(text->charset) || !std::ranges::all_of(bytes, is_ascii);
}

std::optional<std::string> relabelled_as_utf8(std::string_view bytes, std::string_view content_type) {
  if (has_no_other_charset(content_type)) return std::nullopt;
  const auto media = parse_media_type(content_type);
  if (!media || !media->charset || equal_ignoring_case(*media->charset, utf8_charset)) return std::nullopt;
  // Clients may know a charset that we do not.
  const auto is_ascii = [](char c) { return static_cast<unsigned char>(c) < 0x80; };
  if (std::ranges::all_of(bytes, is_ascii) && !declares_other_text(bytes, content_type)) return std::nullopt;
  const auto at = static_cast<std::size_t>(media->charset->data() - content_type.data());
  return std::string(content_type).replace(at, media->charset->size(), "utf-8");
}

std::optional<EncodedText> declared_text(std::string_view bytes, std::string_view content_type) {
  const auto media = parse_media_type(content_type);
  if (!media || !is_text_type(*media)) return std::nullopt;
  if (const auto marked = marked_text(bytes)) return marked;
  const auto charset = find_charset(media->charset.value_or(utf8_charset));
  if (!charset) return std::nullopt;
  return EncodedText{bytes, *charset};
}

EncodedText json_text(std::string_view bytes, std::string_view content_type) {
  if (const auto marked = marked_text(bytes)) return *marked;
  if (has_no_other_charset(content_type)) return {bytes};
  const auto media = parse_media_type(content_type);
  const auto charset = media && media->charset ? find_charset(*media->charset) : std::nullopt;
  return {bytes, charset.value_or(utf8_charset)};
}

std::optional<std::string_view> take_as_utf8(EncodedText& text, std::size_t bytes_max, std::string& buffer) {
  if (text.charset == utf8_charset || text.bytes.empty()) {
    const std::string_view piece = utf8_prefix(text.bytes, bytes_max);
    text.bytes.remove_prefix(piece.size());
    return is_utf8(piece) ? std::optional(piece) : std::nullopt;
  }
  iconv_t converter = converter_from(text.charset);
  if (converter == nullptr) return std::nullopt;
  buffer.clear();
  const auto [used, rest] = io::to_utf8(converter, text.bytes.substr(0, bytes_max), true, buffer);
  if (used == 0 || rest == io::Converted::Rest::invalid || !is_utf8(buffer)) return std::nullopt;
  text.bytes.remove_prefix(used);
  return buffer;
}

}  // namespace armazem::http
