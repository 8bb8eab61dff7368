// How a table is laid out: its separator, its header, and which column holds what.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/result.h"

namespace armazem::cli {

struct TableLayout {
  using Column = std::optional<std::size_t>;

  char separator = ',';
  bool padded = false;              // the header has blanks around its names, so the other cells have them, too
  std::uint64_t lines_before = 0;   // before the first row of data, with the header
  std::vector<std::string> header;
  std::size_t columns = 2;
  Column key, value, value_base64, content_type, expires_at, ttl;
  std::int64_t ttl_unit_ms = 1000;
  Column type, database;  // They are not imported, but may show that the table is a dump of Redis.
  std::vector<std::size_t> other_columns;  // They are not imported.
  std::uint64_t title_line = 0;            // the first line above the header that has text; 0: none
  std::uint64_t row_above_header = 0;      // the first such line with several cells, which may be data; 0: none

  // `armazem export` wrote it, and put an apostrophe before cells that a spreadsheet would change.
  [[nodiscard]] bool is_ours() const noexcept { return value && value_base64 && content_type; }
};

// invalid_argument: the head has no header.
[[nodiscard]] Result<TableLayout> find_table_layout(std::string_view head);

}  // namespace armazem::cli
