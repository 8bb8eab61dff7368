#include "io/password_file.h"

#include "io/saved_text.h"

namespace armazem::io {

Result<std::string> read_password_file(const std::string& path) {
  constexpr std::size_t file_bytes_max = std::size_t{64} << 10;
  Result<std::string> text = read_plain_text(path, file_bytes_max);
  if (text) text->erase(text->find_last_not_of("\r\n") + 1);
  if (text && !text->empty()) return text;
  const std::string why = text ? "it is empty" : text.error().message;
  return fail(ErrorCode::invalid_argument, "cannot read a password from " + path + ": " + why);
}

}  // namespace armazem::io
