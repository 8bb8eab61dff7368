// Reads the commands of an append-only file. They have the form of the protocol, with comment lines between them.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "redis_files/file_input.h"

namespace armazem::redis_files {

using Words = std::vector<std::string>;

// Returns no words at the end, and after an error, which is left in the input. If that `is_cut`, the last command is
// torn, as a crash leaves it. A word of more than `word_bytes_max` is the error precondition.
[[nodiscard]] Words read_logged_command(FileInput& in, std::size_t word_bytes_max);

}  // namespace armazem::redis_files
