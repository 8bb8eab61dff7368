// Describes a record by how it differs from the one before it, its *base*. So a small change of a page or of a large
// string costs the log only a few bytes.
//
// An edit names its base by its size, the length of its checked beginning, and the CRC-64 of that. Any number of pieces
// follow. A piece is a text, and the offset and the length of a part of the base that follows it.
//
// All of a page is checked. Of a string, the head is enough: it has the version, which each edit raises.
//
// RocksDB may have a later state of the record than the last checkpoint had. A replay therefore skips each edit whose base
// is not what it finds. Equal bases give equal results, so it ends with the last state in any case.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "core/slot.h"

namespace armazem::rocks {

// A stored record in its two parts.
struct RecordParts {
  std::string_view head;
  std::string_view value;
};

// The parts of `base` must be adjacent. With `is_page`, both values must be well-formed pages. Returns false if an edit
// would save little.
[[nodiscard]] bool make_edit(RecordParts base, RecordParts result, bool is_page, std::string& edit);
// The same without a comparison, for a string that differs from its base only in these parts and its new end.
[[nodiscard]] bool make_edit_of_parts(RecordParts base, RecordParts result, std::span<const ValuePart> parts,
                                      std::string& edit);

enum class Edited : std::uint8_t { done, other_base, damaged };
[[nodiscard]] Edited apply_edit(std::string_view base, std::string_view edit, std::string& result);
// Edits the base at the beginning of `memory`, which has the size of the result. Returns false, and changes nothing, if the
// edit has another base or would move any bytes.
[[nodiscard]] bool apply_edit_in_place(std::span<char> memory, std::size_t base_bytes, std::string_view edit) noexcept;

}  // namespace armazem::rocks
