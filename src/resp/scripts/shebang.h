// A script may begin with a line such as `#!lua flags=no-writes`.
#pragma once

#include <string>
#include <string_view>

namespace armazem::resp {

struct Shebang {
  std::string_view code;  // all that follows it, with the same line numbers
  bool forbids_writes = false;
  std::string error = {};  // not empty: the line is wrong
};

[[nodiscard]] Shebang read_shebang(std::string_view source);

}  // namespace armazem::resp
