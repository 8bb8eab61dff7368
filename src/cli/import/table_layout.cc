#include "cli/import/table_layout.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <span>
#include <utility>

#include "cli/import/table_row.h"
#include "cli/import/text_input.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

using HeadLines = std::span<const std::string_view>;

// Without letter case, and without what may stand between and around its words.
std::string column_name(std::string_view cell) {
  std::string name = io::lower_case(cell);
  for (std::size_t at = 0; (at = name.find("\xC2\xA0")) != std::string::npos;) name.erase(at, 2);  // no-break space
  std::erase_if(name, [](char c) { return std::string_view(" \t_-#:*()[]").contains(c); });
  return name;
}

// Takes the first column with the first of these names that is there.
TableLayout::Column take_column(std::vector<std::string>& names, std::initializer_list<std::string_view> wanted) {
  for (const std::string_view name : wanted) {
    const auto found = std::ranges::find(names, name);
    if (found == names.end()) continue;
    found->clear();
    return static_cast<std::size_t>(found - names.begin());
  }
  return std::nullopt;
}

// Takes a column such as "TTL (seconds)" or "time to live in ms".
void take_ttl_with_unit(std::vector<std::string>& names, TableLayout& layout) {
  constexpr auto units = std::to_array<std::pair<std::string_view, std::int64_t>>({
      {"", 1000},           {"s", 1000},         {"sec", 1000},        {"secs", 1000},       {"seconds", 1000},
      {"segundos", 1000},   {"ms", 1},           {"millis", 1},        {"milliseconds", 1},  {"min", 60'000},
      {"mins", 60'000},     {"minutes", 60'000}, {"minutos", 60'000},  {"h", 3'600'000},     {"hours", 3'600'000},
      {"horas", 3'600'000}, {"d", 86'400'000},   {"days", 86'400'000}, {"dias", 86'400'000},
  });
  for (const std::string_view beginning : {"ttl", "ttlin", "timetolive", "timetolivein"}) {
    for (const auto& [unit, ms] : units) {
      layout.ttl = take_column(names, {std::string(beginning).append(unit)});
      if (!layout.ttl) continue;
      layout.ttl_unit_ms = ms;
      return;
    }
  }
}

// `below_data`: rows above it look like data, so this one may be data, too, unless it has the very word for key.
std::optional<TableLayout> layout_of_header(std::string_view line, char separator, bool below_data) {
  TableRow row(separator, false);
  if (!row.add_line(line, "")) return std::nullopt;
  std::vector<std::string> names;
  for (const std::string& cell : row.cells()) names.push_back(column_name(cell));
  TableLayout layout;
  layout.key = take_column(names, {"key", "keys", "chave", "clave", "clé", "schlüssel"});
  if (!layout.key && !below_data) layout.key = take_column(names, {"name", "nome", "setting", "variable", "id"});
  layout.value = take_column(names, {"value", "values", "val", "valor", "valeur", "wert"});
  layout.value_base64 = take_column(names, {"valuebase64"});
  if (!layout.key || (!layout.value && !layout.value_base64)) return std::nullopt;
  layout.content_type = take_column(names, {"contenttype"});
  layout.expires_at = take_column(names, {"expiresat"});
  layout.ttl = take_column(names, {"ttl", "expirationttl"});
  if (!layout.ttl) take_ttl_with_unit(names, layout);
  std::vector<std::string> others = names;
  layout.type = take_column(others, {"type"});
  layout.database = take_column(others, {"db", "database"});
  layout.separator = separator;
  layout.columns = row.cells_used();
  for (std::size_t i = 0; i < layout.columns; ++i) {
    const std::string& cell = row.cells()[i];
    layout.padded = layout.padded || cell.starts_with(' ') || (i + 1 < layout.columns && cell.ends_with(' '));
    layout.header.emplace_back(io::without_blanks(cell));
    const std::array used{layout.key,          layout.value,      layout.value_base64,
                          layout.content_type, layout.expires_at, layout.ttl};
    if (std::ranges::find(used, TableLayout::Column(i)) == used.end()) layout.other_columns.push_back(i);
  }
  return layout;
}

std::size_t cells_used_in(std::string_view line, char separator) {
  TableRow row(separator, false);
  row.add_line(line, "");
  return row.cells_used();
}

std::optional<TableLayout> layout_with_header(HeadLines lines, std::size_t first, std::string_view separators) {
  constexpr std::size_t title_lines_max = 30;
  std::string seen_in_data;  // separators
  for (std::size_t i = first; i < std::min(lines.size(), title_lines_max); ++i) {
    for (const char separator : separators) {
      const bool below_data = seen_in_data.contains(separator);
      std::optional<TableLayout> layout = layout_of_header(lines[i], separator, below_data);
      if (cells_used_in(lines[i], separator) > 1) seen_in_data.push_back(separator);
      if (!layout) continue;
      layout->lines_before = i + 1;
      for (std::size_t above = i; above > first; --above) {
        const std::size_t cells = cells_used_in(lines[above - 1], separator);
        if (cells > 0) layout->title_line = above;
        if (cells > 1) layout->row_above_header = above;
      }
      return layout;
    }
  }
  return std::nullopt;
}

}  // namespace

Result<TableLayout> find_table_layout(std::string_view head) {
  const std::vector<std::string_view> lines = first_lines(head);
  std::string_view separators = "\t,;|";
  // Excel takes the separator from a first line like sep=;
  const bool is_told = !lines.empty() && lines[0].size() == 5 && io::lower_case(lines[0]).starts_with("sep=");
  if (is_told) separators = lines[0].substr(4);
  const std::size_t first = is_told ? 1 : 0;
  if (std::optional<TableLayout> layout = layout_with_header(lines, first, separators)) return *std::move(layout);
  return fail(ErrorCode::invalid_argument, "the table needs a header with the columns 'key' and 'value'");
}

}  // namespace armazem::cli
