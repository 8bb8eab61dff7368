// A file that holds one password, as an editor or a shell has saved it.
#pragma once

#include <string>

#include "core/result.h"

namespace armazem::io {

// Blanks may belong to a password; a byte order mark and the end of its line do not. invalid_argument: the file cannot
// be read, or is empty.
[[nodiscard]] Result<std::string> read_password_file(const std::string& path);

}  // namespace armazem::io
