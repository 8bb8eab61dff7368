// The one conversion of text to UTF-8, by iconv.
#pragma once

#include <iconv.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace armazem::io {

using Converter = std::unique_ptr<void, int (*)(iconv_t)>;

// The result is null if iconv does not know the name.
[[nodiscard]] Converter open_converter(std::string_view encoding);

struct Converted {
  enum class Rest : std::uint8_t { none, cut_character, invalid };

  std::size_t used = 0;  // bytes of the input
  Rest rest = Rest::none;
};

// Appends to `out`. Some encodings hold a letter back, in case an accent follows; `flush` appends that letter too, and
// makes the converter ready for another text.
[[nodiscard]] Converted to_utf8(iconv_t converter, std::string_view bytes, bool flush, std::string& out);

}  // namespace armazem::io
