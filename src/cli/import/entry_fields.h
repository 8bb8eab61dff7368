// The parts of an entry that several formats write in the same way, and the entry as the server takes it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cli/import/entry_source.h"

namespace armazem::cli {

inline constexpr std::string_view not_utf8 =
    "it is not UTF-8; name the encoding of the file with --encoding, like windows-1252";

// What is wrong becomes the error of the entry, unless it has one.
void set_error(ImportEntry& entry, std::string why);
void set_expiry_time(ImportEntry& entry, std::string_view time);
// A part of a second counts as a whole one.
void set_ttl(ImportEntry& entry, std::string_view amount, std::int64_t unit_ms = 1000);
// Of a store that knows no types: without a content type, the value is text if it is UTF-8.
void set_base64_value(ImportEntry& entry, std::string encoded);

// For a message: in quotes, and shortened.
[[nodiscard]] std::string quoted_start(std::string_view text);

// An operation of POST /batch: a restore if the entry has a version, else a put. invalid_argument: the entry's error, or
// that its key or text is not valid.
[[nodiscard]] Result<std::string> operation_of(const ImportEntry& entry);

}  // namespace armazem::cli
