// The files that `armazem export` writes for people: a table, or a JSON array. Both can be imported again, with the same
// bytes, types and expiry, but without versions.
#pragma once

#include <string>
#include <string_view>

#include "core/result.h"

namespace armazem::cli {

struct ExportedEntry {
  std::string key;
  std::string bytes;
  std::string content_type;
  std::string expires_at;  // empty: never
};
// Of a line of the server's list with values=base64. internal: it is no such line.
[[nodiscard]] Result<ExportedEntry> exported_entry(std::string_view line);

struct ReadableFormat {
  std::string_view name;  // for --format
  std::string_view beginning;
  std::string (*entry)(const ExportedEntry& entry, bool is_first);
  std::string_view end;
  // For a collection in parts: the text before its JSON, which a brace must follow. Null: the format cannot hold one.
  std::string (*before_members)(const ExportedEntry& entry, bool is_first) = nullptr;
};
// nullptr: there is none of this name.
[[nodiscard]] const ReadableFormat* find_readable_format(std::string_view name) noexcept;

}  // namespace armazem::cli
