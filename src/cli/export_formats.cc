#include "cli/export_formats.h"

#include <algorithm>
#include <utility>

#include "cli/answer_formats.h"
#include "core/collection.h"
#include "core/text.h"
#include "http/handlers/collection_json.h"
#include "http/handlers/json_body.h"
#include "http/protocol/charsets.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

bool is_readable(const ExportedEntry& entry) {
  const auto is_control = [](unsigned char c) { return c < ' ' && c != '\t' && c != '\n' && c != '\r'; };
  if (shape_of(entry.content_type) != Shape::string) return false;  // its lengths may look like letters
  return is_utf8(entry.bytes) && std::ranges::none_of(entry.bytes, is_control) &&
         !http::declares_other_text(entry.bytes, entry.content_type);
}

// A spreadsheet would run it as a formula, or save it in another form: 007 as 7, 1/2 as a date, true as TRUE.
bool would_be_interpreted(std::string_view cell) {
  if (cell.empty()) return false;
  if (cell.find_first_of("=+-@' \t\r\n") == 0) return true;
  for (const std::string_view wide : {"＝", "＋", "－", "＠"}) {
    if (cell.starts_with(wide)) return true;
  }
  constexpr std::size_t exact_digits_max = 11;  // longer numbers are saved with an exponent
  if (cell.find_first_not_of("0123456789") == std::string_view::npos) {
    return cell.size() > exact_digits_max || (cell.size() > 1 && cell.starts_with('0'));
  }
  const bool like_a_number = cell.find_first_not_of("0123456789.,:/+-eE%$() ") == std::string_view::npos &&
                             cell.find_first_of("0123456789") != std::string_view::npos;
  const std::string start = io::lower_case(cell.substr(0, 6));
  return like_a_number || start == "true" || start == "false";
}

void append_cell(std::string& row, std::string_view cell) {
  const bool quoted = cell.find_first_of("\",;\t\r\n") != std::string_view::npos;
  if (quoted) row.push_back('"');
  if (would_be_interpreted(cell)) row.push_back('\'');
  for (const char c : cell) row.append(c == '"' ? 2 : 1, c);
  if (quoted) row.push_back('"');
}

std::string table_row_of(const ExportedEntry& entry, bool /*is_first*/) {
  const bool readable = is_readable(entry);
  std::string encoded;
  if (!readable) append_base64(encoded, entry.bytes);
  std::string row;
  append_cell(row, entry.key);
  const std::string_view value = readable ? std::string_view(entry.bytes) : std::string_view();
  for (const std::string_view cell :
       {value, std::string_view(entry.content_type), std::string_view(entry.expires_at), std::string_view(encoded)}) {
    row.push_back(',');
    append_cell(row, cell);
  }
  return row + "\r\n";
}

// A reader of JSON drops blanks and decodes escapes, and a string would be taken for text.
bool survives_as_json(const ExportedEntry& entry) {
  if (entry.bytes.starts_with('"') || http::form_of(entry.bytes, entry.content_type) != ValueForm::json) return false;
  bool in_string = false;
  for (const char c : entry.bytes) {
    if (c == '\\' || (!in_string && static_cast<unsigned char>(c) <= ' ')) return false;
    if (c == '"') in_string = !in_string;
  }
  return http::is_json(entry.bytes);
}

std::string element_beginning(const ExportedEntry& entry, bool is_first) {
  std::string text = is_first ? "\n  {\"key\":" : ",\n  {\"key\":";
  append_json_string(text, entry.key);
  append_json_member(text, "content_type", entry.content_type);
  if (!entry.expires_at.empty()) append_json_member(text, "expires_at", entry.expires_at);
  return text + ",";
}

std::string element_before_members(const ExportedEntry& entry, bool is_first) {
  return element_beginning(entry, is_first) + "\"value\":";
}

std::string array_element_of(const ExportedEntry& entry, bool is_first) {
  std::string text = element_beginning(entry, is_first);
  if (const Shape shape = shape_of(entry.content_type); shape != Shape::string) {
    if (const auto json = http::json_of_collection(entry.bytes, shape)) return text + "\"value\":" + *json + "}";
  }
  ValueForm form = ValueForm::bytes;
  if (is_readable(entry)) form = survives_as_json(entry) ? ValueForm::json : ValueForm::text;
  http::append_value_member(text, entry.bytes, form);
  return text + "}";
}

// Without the byte order mark, Excel does not read UTF-8.
constexpr ReadableFormat readable_formats[] = {
    {"csv", "\xEF\xBB\xBFkey,value,content_type,expires_at,value_base64\r\n", table_row_of, ""},
    {"json", "[", array_element_of, "\n]\n", element_before_members},
};

}  // namespace

Result<ExportedEntry> exported_entry(std::string_view line) {
  const Result<std::vector<JsonMember>> members = split_members(line);
  std::optional<std::string> bytes;
  if (members && find_member(*members, "value_base64")) bytes = decode_base64(text_of(*members, "value_base64"));
  if (!bytes) return fail(ErrorCode::internal, "a line of the list has no value");
  return ExportedEntry{text_of(*members, "key"), std::move(*bytes), text_of(*members, "content_type"),
                       text_of(*members, "expires_at")};
}

const ReadableFormat* find_readable_format(std::string_view name) noexcept {
  const ReadableFormat* const found = std::ranges::find(readable_formats, name, &ReadableFormat::name);
  return found == std::end(readable_formats) ? nullptr : found;
}

}  // namespace armazem::cli
