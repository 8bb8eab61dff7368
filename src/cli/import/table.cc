// Tables as spreadsheets save them. Cells are text: no number or date is interpreted.
#include <algorithm>
#include <utility>

#include "cli/import/entry_fields.h"
#include "cli/import/formats.h"
#include "cli/import/redis_dumps.h"
#include "cli/import/table_layout.h"
#include "cli/import/table_row.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

class TableSource final : public EntrySource {
 public:
  TableSource(TextInput& input, TableLayout layout) : input_(input), layout_(std::move(layout)) {
    if (layout_.row_above_header != 0) {
      lose(layout_.row_above_header, "rows above the header are not imported; move the header to the top");
    } else if (layout_.title_line != 0) {
      note(layout_.title_line, "the text above the header is not imported");
    }
  }

  NextEntry next() override {
    while (true) {
      TableRow row(layout_.separator, layout_.padded);
      const Result<std::uint64_t> line = read_row(row);
      if (!line) return fail(line.error());
      if (*line == 0) return std::optional<ImportEntry>();
      if (!is_data(row, *line)) continue;
      const DumpMarks marks{cell_of(row, layout_.type), cell_of(row, layout_.database), cell_of(row, layout_.ttl)};
      if (const Result<void> plain = refuse_entry_of_dump(marks, *line); !plain) return fail(plain.error());
      lose_other_columns(row, *line);
      return std::optional(entry_of(row, *line));
    }
  }

 private:
  // Returns its first line; 0 at the end.
  Result<std::uint64_t> read_row(TableRow& row) {
    std::uint64_t first = 0;
    std::size_t bytes = 0;
    while (true) {
      const Result<std::optional<std::string_view>> line = input_.next_line();
      if (!line) return fail(line.error());
      if (!*line) break;
      if (input_.line() <= layout_.lines_before) continue;
      if (first == 0) first = input_.line();
      bytes += (*line)->size() + input_.line_end().size();
      if (bytes > entry_bytes_max) return entry_too_large(first);
      if (row.add_line(**line, input_.line_end())) return first;
    }
    if (first != 0) set_cut_off("is cut off, or a quote in line " + std::to_string(first) + " is never closed");
    return 0;
  }

  bool is_data(TableRow& row, std::uint64_t line) {
    const std::vector<std::string>& cells = row.cells();
    if (row.cells_used() == 0 || (cells.size() == 1 && cells[0].starts_with('#'))) return false;
    // Not for a row that was typed: people leave out the empty cells at its end.
    const std::size_t needed = layout_.is_ours() ? layout_.columns : value_column() + 1;
    if (cells.size() < needed && input_.line_end().empty()) {
      set_cut_off("is cut off: its last row, in line " + std::to_string(line) + ", lacks cells");
      return false;
    }
    const bool repeats_header = cells.size() >= layout_.header.size() &&
                                std::equal(layout_.header.begin(), layout_.header.end(), cells.begin());
    if (repeats_header) note(line, "a repeated header is not imported");
    return !repeats_header;
  }

  void lose_other_columns(TableRow& row, std::uint64_t line) {
    for (const std::size_t column : layout_.other_columns) {
      if (cell_of(row, column).empty()) continue;
      const std::string& name = layout_.header[column];
      lose(line, "the column " + (name.empty() ? std::to_string(column + 1) : quoted_start(name)) + " is not imported");
    }
  }

  [[nodiscard]] std::size_t value_column() const noexcept {
    return layout_.value.value_or(layout_.value_base64.value_or(0));
  }

  [[nodiscard]] static std::string_view cell_of(TableRow& row, TableLayout::Column column) {
    return column && *column < row.cells().size() ? io::without_blanks(row.cells()[*column]) : std::string_view();
  }

  [[nodiscard]] std::string take_cell(TableRow& row, TableLayout::Column column) const {
    if (!column || *column >= row.cells().size()) return {};
    std::string cell = std::move(row.cells()[*column]);
    if (layout_.is_ours() && cell.starts_with('\'')) cell.erase(0, 1);
    return cell;
  }

  ImportEntry entry_of(TableRow& row, std::uint64_t line) {
    ImportEntry entry;
    entry.line = line;
    entry.error = row.error();
    if (row.cells_used() > layout_.columns) {
      set_error(entry, "the row has more cells than the table has columns; put a value with a separator in quotes");
    }
    if (row.cells().size() <= value_column()) set_error(entry, "the row has no cell for the value");
    entry.key = take_cell(row, layout_.key);
    entry.value = take_cell(row, layout_.value);
    entry.content_type = io::without_blanks(take_cell(row, layout_.content_type));
    if (std::string encoded = take_cell(row, layout_.value_base64); !encoded.empty()) {
      if (!entry.value.empty()) set_error(entry, "the row has both a value and one in base64");
      set_base64_value(entry, std::move(encoded));
    }
    set_expiry_time(entry, io::without_blanks(take_cell(row, layout_.expires_at)));
    set_ttl(entry, io::without_blanks(take_cell(row, layout_.ttl)), layout_.ttl_unit_ms);
    note_doubts(entry);
    return entry;
  }

  void note_doubts(const ImportEntry& entry) {
    if (layout_.is_ours()) return;
    if (io::without_blanks(entry.key).size() != entry.key.size())
      note(entry.line, "the blanks around the key are kept");
    if (entry.value.starts_with("'=")) note(entry.line, "the apostrophe before '=' is kept");
  }

  TextInput& input_;
  const TableLayout layout_;
};

}  // namespace

bool looks_like_table(std::string_view head) { return find_table_layout(head).has_value(); }

OpenedSource open_table(TextInput& input) {
  if (io::without_blanks(input.head()).empty()) return std::make_unique<TableSource>(input, TableLayout());
  Result<TableLayout> layout = find_table_layout(input.head());
  if (!layout) return fail(layout.error());
  return std::make_unique<TableSource>(input, std::move(*layout));
}

}  // namespace armazem::cli
