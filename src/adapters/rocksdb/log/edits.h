// Describes a record by how it differs from the one before it, its *base*. So a small change of a page or of a large
// string costs the log only a few bytes.
//
// An edit is the CRC-64 of its base, and then any number of pieces. A piece is a text, and the offset and the length of a
// part of the base that follows it.
//
// RocksDB may have a later state of the record than the last checkpoint had. A replay therefore skips each edit whose base
// is not what it finds. Equal bases give equal results, so it ends with the last state in any case.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace armazem::rocks {

// A stored record in its two parts.
struct RecordParts {
  std::string_view head;
  std::string_view value;
};

// The parts of `base` must be adjacent. With `is_page`, both values must be well-formed pages. Returns false if an edit
// would save little.
[[nodiscard]] bool make_edit(RecordParts base, RecordParts result, bool is_page, std::string& edit);

enum class Edited : std::uint8_t { done, other_base, damaged };
[[nodiscard]] Edited apply_edit(std::string_view base, std::string_view edit, std::string& result);

}  // namespace armazem::rocks
