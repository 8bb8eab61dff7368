// NAME=value, as shells and the dotenv libraries read it. Nothing is expanded or run.
#include <algorithm>
#include <utility>

#include "cli/import/entry_fields.h"
#include "cli/import/formats.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

bool is_blank_or_comment(std::string_view line) noexcept {
  line = io::without_blanks(line);
  return line.empty() || line.starts_with('#');
}

// Empty: the line sets no variable.
std::string_view variable_in(std::string_view line) noexcept {
  const std::size_t equals = line.find('=');
  if (equals == std::string_view::npos) return {};
  std::string_view name = io::without_blanks(line.substr(0, equals));
  if (name.starts_with("export ") || name.starts_with("export\t")) name = io::without_blanks(name.substr(6));
  return name.find_first_of(" \t,;|\"'") == std::string_view::npos ? name : std::string_view();
}

// A '#' begins a comment only after a blank.
std::string_view before_comment(std::string_view text) noexcept {
  return io::without_blanks(text.substr(0, std::min(text.find(" #"), text.find("\t#"))));
}

// Appends what is before the closing quote, and returns what is after it; nullopt: this line has none. Only between
// double quotes is a backslash special.
std::optional<std::string_view> add_quoted(std::string_view text, char quote, std::string& value) {
  constexpr std::string_view escaped = "nrt\"\\$`";
  constexpr std::string_view meant = "\n\r\t\"\\$`";
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == quote) return text.substr(i + 1);
    const bool escapes = quote == '"' && text[i] == '\\' && i + 1 < text.size();
    const std::size_t which = escapes ? escaped.find(text[i + 1]) : std::string_view::npos;
    value.push_back(which == std::string_view::npos ? text[i] : meant[which]);
    if (which != std::string_view::npos) ++i;
  }
  return std::nullopt;
}

class EnvSource final : public EntrySource {
 public:
  explicit EnvSource(TextInput& input) noexcept : input_(input) {}

  NextEntry next() override {
    Result<std::optional<std::string_view>> line = input_.next_line();
    while (line && *line && is_blank_or_comment(**line)) line = input_.next_line();
    if (!line) return fail(line.error());
    if (!*line) return std::optional<ImportEntry>();
    ImportEntry entry;
    entry.line = input_.line();
    entry.key = variable_in(**line);
    if (entry.key.empty()) {
      set_error(entry, "expected NAME=value");
      return std::optional(std::move(entry));
    }
    const std::string_view text = (*line)->substr((*line)->find('=') + 1);
    const std::size_t first = std::min(text.find_first_not_of(" \t"), text.size());
    const char quote = first < text.size() ? text[first] : ' ';
    if (quote == '"' || quote == '\'' || quote == '`') {
      const Result<bool> closed = read_quoted(text.substr(first + 1), quote, entry);
      if (!closed) return fail(closed.error());
      if (!*closed) return std::optional<ImportEntry>();
    } else {
      entry.value = before_comment(text);
      if (entry.value.starts_with("“")) set_error(entry, "write straight quotes (\") around the value");
    }
    if (quote != '\'' && entry.value.contains("${")) {
      lose(entry.line, "${…} is not expanded; if it is meant as text, put the value in single quotes");
    }
    return std::optional(std::move(entry));
  }

 private:
  // False: the file ends before the closing quote.
  Result<bool> read_quoted(std::string_view text, char quote, ImportEntry& entry) {
    std::optional<std::string_view> rest = add_quoted(text, quote, entry.value);
    while (!rest) {
      if (entry.value.size() > entry_bytes_max) return entry_too_large(entry.line);
      const Result<std::optional<std::string_view>> line = input_.next_line();
      if (!line) return fail(line.error());
      if (!*line) {
        set_cut_off("is cut off, or the quote in line " + std::to_string(entry.line) + " is never closed");
        return false;
      }
      entry.value.push_back('\n');
      rest = add_quoted(**line, quote, entry.value);
    }
    if (!is_blank_or_comment(*rest)) set_error(entry, "only a comment may follow the closing quote");
    return true;
  }

  TextInput& input_;
};

}  // namespace

OpenedSource open_env_file(TextInput& input) { return std::make_unique<EnvSource>(input); }

}  // namespace armazem::cli
