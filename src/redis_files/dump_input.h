// Reads the numbers and strings of which a dump consists. Errors are left in the input.
#pragma once

#include <cstdint>
#include <string>

#include "redis_files/file_input.h"

namespace armazem::redis_files {

[[nodiscard]] std::uint64_t read_number(FileInput& in);
void skip_numbers(FileInput& in, int count);
// Returns Unix milliseconds, which may be negative.
[[nodiscard]] std::int64_t read_time(FileInput& in);

// A string of more than `bytes_max` is skipped. Then it returns false, and `into` is empty.
[[nodiscard]] bool read_string(FileInput& in, std::string& into, std::size_t bytes_max);
void skip_string(FileInput& in);

// Returns the name of the module's type, such as "ReJSON-RL".
std::string skip_module_value(FileInput& in);

}  // namespace armazem::redis_files
