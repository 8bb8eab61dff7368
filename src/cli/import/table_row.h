// One row of CSV (RFC 4180), with any separator. A quote is special only at the beginning of a cell.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace armazem::cli {

class TableRow {
 public:
  static constexpr std::size_t cells_max = 16'384;  // as in a spreadsheet

  // `padded`: blanks around a cell without quotes do not belong to it.
  TableRow(char separator, bool padded) noexcept : separator_(separator), padded_(padded) {}

  // True when the row is complete. Otherwise a quote is open, and the next line continues the cell.
  bool add_line(std::string_view line, std::string_view line_end);

  [[nodiscard]] std::vector<std::string>& cells() noexcept { return cells_; }
  // Up to the last one that has more than blanks.
  [[nodiscard]] std::size_t cells_used() const noexcept;
  [[nodiscard]] std::string_view error() const noexcept { return error_; }

 private:
  [[nodiscard]] std::size_t end_of_cell(std::string_view line) const noexcept;
  void take_quoted(std::string_view& line);

  const char separator_;
  const bool padded_;
  bool in_quotes_ = false;
  std::vector<std::string> cells_;
  std::string_view error_;
};

}  // namespace armazem::cli
