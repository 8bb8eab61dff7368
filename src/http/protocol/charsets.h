// Text in other charsets than plain UTF-8, as byte order marks and Content-Types declare them.
//
// Thread rule: any thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace armazem::http {

inline constexpr std::string_view utf8_charset = "UTF-8";
inline constexpr std::string_view utf8_mark = "\xEF\xBB\xBF";

struct EncodedText {
  std::string_view bytes;                   // without a byte order mark
  std::string_view charset = utf8_charset;  // as the functions below name it
};

// Whether text can be read whose Content-Type has this `charset`.
[[nodiscard]] bool is_known_charset(std::string_view label);

// Whether the Content-Type gives these bytes another meaning than UTF-8 would.
[[nodiscard]] bool declares_other_text(std::string_view bytes, std::string_view content_type);

// For bytes that are known to be UTF-8: returns a Content-Type that says so, or nullopt if this one does.
[[nodiscard]] std::optional<std::string> relabelled_as_utf8(std::string_view bytes, std::string_view content_type);

// A byte order mark decides, then the Content-Type. nullopt: the type is not one of text, or its charset is unknown.
[[nodiscard]] std::optional<EncodedText> declared_text(std::string_view bytes, std::string_view content_type);

// The same for bytes that must be JSON, whatever the type is. Without a known charset, they are UTF-8.
[[nodiscard]] EncodedText json_text(std::string_view bytes, std::string_view content_type);

// Takes whole characters, of at most `bytes_max` bytes (4 or more), off the text and returns them as UTF-8. The result
// points into the text or into `buffer`. nullopt: the bytes are not text in this charset.
[[nodiscard]] std::optional<std::string_view> take_as_utf8(EncodedText& text, std::size_t bytes_max,
                                                           std::string& buffer);

}  // namespace armazem::http
