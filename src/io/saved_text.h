// Text as editors, shells and spreadsheets save it: with a byte order mark, in UTF-16, with any line ends.
#pragma once

#include <iconv.h>

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "core/result.h"

namespace armazem::io {

struct TextEncoding {
  std::string_view name = "UTF-8";  // as iconv calls it
  std::size_t mark_bytes = 0;       // of the byte order mark; 0: there is none
};
// By the mark; without one it is UTF-8. `start` has the first four bytes, or the whole of a shorter text.
[[nodiscard]] TextEncoding encoding_of(std::string_view start) noexcept;

// Converts a text to UTF-8, piece by piece. One thread at a time.
class TextDecoder {
 public:
  // invalid_argument: iconv does not know the name.
  static Result<TextDecoder> open(std::string_view encoding);

  // Appends to `out`. A piece may end inside a character, unless it is the `last`. invalid_argument: the bytes are not
  // of this encoding.
  Result<void> add(std::string_view bytes, bool last, std::string& out);

 private:
  struct Close {
    void operator()(iconv_t converter) const noexcept { ::iconv_close(converter); }
  };
  TextDecoder(iconv_t converter, std::string_view encoding) : converter_(converter), encoding_(encoding) {}

  std::unique_ptr<void, Close> converter_;
  std::string encoding_;
  std::string waiting_;  // the beginning of a character
};

// A whole file without its mark, converted if it is UTF-16 or UTF-32, and with line feeds as its line ends.
[[nodiscard]] Result<std::string> plain_text(std::string_view bytes);
// The same of a file or pipe. invalid_argument: it cannot be read, or has more than `bytes_max` bytes.
[[nodiscard]] Result<std::string> read_plain_text(const std::string& path, std::size_t bytes_max);

// Without spaces, tabs and line breaks at both ends.
[[nodiscard]] std::string_view without_blanks(std::string_view text) noexcept;
// Only ASCII letters change.
[[nodiscard]] std::string lower_case(std::string_view text);

}  // namespace armazem::io
