#include "cli/import/table_row.h"

#include <algorithm>

#include "io/saved_text.h"

namespace armazem::cli {

bool TableRow::add_line(std::string_view line, std::string_view line_end) {
  while (true) {
    if (!in_quotes_) {
      if (cells_.size() == cells_max) {
        error_ = "the row has too many cells";
        return true;
      }
      cells_.emplace_back();
      const std::size_t first = line.find_first_not_of(' ');
      in_quotes_ = first != std::string_view::npos && line[first] == '"';
      if (in_quotes_) line.remove_prefix(first + 1);
    }
    const bool quoted = in_quotes_;
    if (quoted) take_quoted(line);
    if (in_quotes_) {
      cells_.back().append(line_end);
      return false;
    }
    const std::string_view text = line.substr(0, end_of_cell(line));
    if (!quoted) {
      cells_.back() = padded_ ? io::without_blanks(text) : text;
    } else if (!io::without_blanks(text).empty()) {
      error_ = "text follows a closing quote; write a quote inside a cell twice";
    }
    if (text.size() == line.size()) return true;
    line.remove_prefix(text.size() + 1);
  }
}

std::size_t TableRow::end_of_cell(std::string_view line) const noexcept {
  return std::min(line.find(separator_), line.size());
}

// Up to and with the closing quote, or all of the line.
void TableRow::take_quoted(std::string_view& line) {
  while (true) {
    const std::size_t quote = line.find('"');
    cells_.back().append(line.substr(0, quote));
    if (quote == std::string_view::npos) return;
    line.remove_prefix(quote + 1);
    if (!line.starts_with('"')) break;
    cells_.back().push_back('"');
    line.remove_prefix(1);
  }
  in_quotes_ = false;
}

std::size_t TableRow::cells_used() const noexcept {
  std::size_t used = cells_.size();
  while (used > 0 && io::without_blanks(cells_[used - 1]).empty()) --used;
  return used;
}

}  // namespace armazem::cli
