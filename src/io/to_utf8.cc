#include "io/to_utf8.h"

#include <cerrno>

namespace armazem::io {

Converter open_converter(std::string_view encoding) {
  iconv_t converter = ::iconv_open("UTF-8", std::string(encoding).c_str());
  return {reinterpret_cast<std::intptr_t>(converter) == -1 ? nullptr : converter, ::iconv_close};
}

Converted to_utf8(iconv_t converter, std::string_view bytes, bool flush, std::string& out) {
  char* from = const_cast<char*>(bytes.data());  // iconv does not write to it.
  std::size_t left = bytes.size();
  int error = E2BIG;
  while (error == E2BIG) {
    const std::size_t before = out.size();
    std::size_t room = (4 * left) + 64;
    out.resize(before + room);
    char* to = &out[before];
    error = ::iconv(converter, &from, &left, &to, &room) == SIZE_MAX ? errno : 0;
    if (flush && error != E2BIG) (void)::iconv(converter, nullptr, nullptr, &to, &room);
    out.resize(out.size() - room);
  }
  const std::size_t used = bytes.size() - left;
  if (error == 0) return {used, Converted::Rest::none};
  return {used, error == EINVAL ? Converted::Rest::cut_character : Converted::Rest::invalid};
}

}  // namespace armazem::io
