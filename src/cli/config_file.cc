#include "cli/config_file.h"

#include <toml++/toml.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "core/text.h"
#include "core/units.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

using io::without_blanks;
using TextLines = std::vector<std::string_view>;
constexpr std::size_t nowhere = std::string_view::npos;

constexpr std::size_t config_bytes_max = std::size_t{1} << 20U;
// toml++ needs stack for each dot of a name, and has no limit of its own for them.
constexpr std::ptrdiff_t config_dots_max = 5'000;

std::unexpected<Error> wrong_config(std::string why) { return fail(ErrorCode::invalid_argument, std::move(why)); }

// nullopt: it is not TOML, and `why` has the reason.
std::optional<toml::table> parse_toml(std::string_view text, std::string& why) {
  try {
    return toml::parse(text);
  } catch (const toml::parse_error& error) {
    why = error.description().substr(0, error.description().find(", saw"));
    return std::nullopt;
  }
}

std::string name_in(std::string_view section, std::string_view written) {
  std::string name = io::lower_case(written);
  std::ranges::replace(name, '_', '-');
  return section.empty() || section == "default" ? name : std::string(section) + "." + name;
}

Result<void> add_value(const std::string& name, ConfigValue value, ConfigValues& values) {
  if (values.emplace(name, std::move(value)).second) return {};
  return wrong_config("'" + name + "' is set twice");
}

// A directory may be called 2024_01 or 1.10, so only the text of its line tells what was meant.
std::string as_written(const toml::node& node, const TextLines& lines) {
  std::string_view line = lines[std::clamp<std::size_t>(node.source().begin.line, 1, lines.size()) - 1];
  line.remove_prefix(line.find('=') + 1);
  line = without_blanks(line.substr(0, line.find('#')));
  if (line.starts_with('[') && line.ends_with(']')) line = without_blanks(line.substr(1, line.size() - 2));
  return std::string(line);
}

Result<ConfigValue> value_of(const toml::node& node, const std::string& name, const TextLines& lines) {
  if (const auto* text = node.as_string()) return ConfigValue{{text->get()}, {}};
  if (const auto* number = node.as_integer()) {
    return ConfigValue{{as_written(node, lines)}, std::to_string(number->get())};
  }
  const toml::array* const list = node.as_array();
  if (list == nullptr) return ConfigValue{{as_written(node, lines)}, {}};
  if (list->size() == 1 && list->front().is_value()) return value_of(list->front(), name, lines);
  ConfigValue value;
  for (const toml::node& item : *list) {
    if (!item.is_string()) return wrong_config("'" + name + "' needs one value, or a list of texts in quotes");
    value.items.push_back(item.as_string()->get());
  }
  return value;
}

Result<void> add_table(const toml::table& table, std::string_view section, const TextLines& lines,
                       ConfigValues& values) {
  for (const auto& [key, node] : table) {
    const std::string name = name_in(section, key.str());
    if (name.size() > 200) return wrong_config("a name is too long");
    if (const toml::table* const inner = node.as_table()) {
      if (auto added = add_table(*inner, name, lines, values); !added) return added;
      continue;
    }
    Result<ConfigValue> value = value_of(node, name, lines);
    if (!value) return fail(value.error());
    if (auto added = add_value(name, std::move(*value), values); !added) return added;
  }
  return {};
}

// ---- What is not TOML: values without quotes, comments after ';', a flag without a value

bool is_quote(char c) noexcept { return c == '"' || c == '\'' || c == '`'; }

Result<std::string> loose_quoted(std::string_view text) {
  const char quote = text.front();
  const auto is_end = [text](std::size_t at) {
    const std::string_view rest = without_blanks(text.substr(at + 1));
    return rest.empty() || rest == "," || rest.starts_with('#');
  };
  std::size_t end = text.find(quote, 1);
  while (end != nowhere && text[end - 1] == '\\' && !is_end(end)) end = text.find(quote, end + 1);
  if (end == nowhere) return wrong_config("the closing quote is missing");
  if (!is_end(end)) return wrong_config("only a comment with '#' may follow the closing quote");
  return std::string(text.substr(1, end - 1));
}

Result<std::string> loose_word(std::string_view text) {
  constexpr std::string_view no_break_space = "\xC2\xA0";  // from a web page
  while (text.starts_with(no_break_space)) text = without_blanks(text.substr(no_break_space.size()));
  if (!text.empty() && is_quote(text.front())) return loose_quoted(text);
  for (const std::string_view quote : {"“", "”", "„", "‘", "’", "«"}) {
    if (text.starts_with(quote)) return wrong_config("write straight quotes (\") around the value");
  }
  const std::size_t hash = text.find('#');
  std::string_view word = without_blanks(text.substr(0, hash));
  const bool inside = hash == word.size() && hash + 1 < text.size() && text[hash + 1] != ' ';
  if (inside && !parse_duration(word) && !parse_size(word)) {
    return wrong_config("'#' may begin a comment or belong to the value; put the value in quotes");
  }
  if (word.ends_with(',')) word.remove_suffix(1);
  if (word.ends_with('"')) return wrong_config("the opening quote is missing");
  if (word.find(no_break_space) != nowhere) return wrong_config("the value has a no-break space");
  if (word.find_first_of(" \t") != nowhere) return wrong_config("put the value in quotes");
  return std::string(word);
}

Result<ConfigValue> loose_value(std::string_view text) {
  TextLines words{text};
  if (text.starts_with('[')) {
    const std::size_t end = text.rfind(']');
    if (end == nowhere) return wrong_config("the closing bracket is missing");
    const std::string_view rest = without_blanks(text.substr(end + 1));
    if (!rest.empty() && !rest.starts_with('#')) return wrong_config("put the value in quotes");
    words = split(text.substr(1, end - 1), ',');
    if (without_blanks(words.back()).empty()) words.pop_back();
  }
  ConfigValue value;
  for (const std::string_view written : words) {
    Result<std::string> word = loose_word(without_blanks(written));
    if (!word) return fail(word.error());
    value.items.push_back(std::move(*word));
  }
  return value;
}

// One setting, which may have several lines if it is a list.
Result<void> add_setting(std::string_view text, const std::string& section, ConfigValues& values) {
  std::string why;
  if (const auto table = parse_toml(text, why)) return add_table(*table, section, split(text, '\n'), values);
  const std::size_t end = text.find_first_of("=#");
  std::string_view name = without_blanks(text.substr(0, end));
  if (name.size() > 2 && is_quote(name.front()) && name.back() == name.front()) name = name.substr(1, name.size() - 2);
  const std::string full = name_in(section, name);
  if (name.empty() || full.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-.") != nowhere) {
    return wrong_config("expected a line like: port = 9000 (" + why + ")");
  }
  if (end == nowhere || text[end] == '#') return add_value(full, {{}, {}, true}, values);
  Result<ConfigValue> value = loose_value(without_blanks(text.substr(end + 1)));
  if (!value) return fail(std::move(value.error()).with_context(full));
  return add_value(full, std::move(*value), values);
}

bool opens_list(std::string_view line) {
  const std::size_t equals = line.find('=');
  return equals != nowhere && without_blanks(line.substr(equals + 1)).starts_with('[');
}

bool closes_list(std::string_view line) {
  return line.substr(0, line.find('#')).find(']') != nowhere || without_blanks(line).ends_with("\"]");
}

Result<ConfigValues> parse_loose_lines(const TextLines& lines) {
  ConfigValues values;
  std::string section;
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const std::string place = "line " + std::to_string(i + 1);
    std::string text(without_blanks(lines[i]));
    const bool too_short = text.size() < 3 && text.find('=') == nowhere;
    if (too_short || text.starts_with('#') || text.starts_with(';')) continue;
    if (text.starts_with('[') && text.ends_with(']')) {
      const std::size_t first = text.find_first_not_of('[');
      section = name_in({}, text.substr(first, text.find(']') - first));
      continue;
    }
    if (opens_list(text)) {
      while (!closes_list(lines[i]) && i + 1 < lines.size()) text.append("\n").append(lines[++i]);
    }
    if (auto added = add_setting(text, section, values); !added) {
      return fail(std::move(added.error()).with_context(place));
    }
  }
  return values;
}

}  // namespace

Result<ConfigValues> parse_config(std::string_view text) {
  if (text.find('\0') != nowhere) return wrong_config("it is not text");
  if (std::ranges::count(text, '.') > config_dots_max) return wrong_config("it is too large, or nested too deeply");
  const TextLines lines = split(text, '\n');
  std::string why;
  const std::optional<toml::table> table = parse_toml(text, why);
  if (!table) return parse_loose_lines(lines);
  ConfigValues values;
  if (auto added = add_table(*table, {}, lines, values); !added) return fail(added.error());
  return values;
}

Result<ConfigValues> read_config(const std::string& path) {
  Result<std::string> text = io::read_plain_text(path, config_bytes_max);
  if (!text) return fail(std::move(text.error()).with_context("cannot read the configuration file " + path));
  Result<ConfigValues> values = parse_config(*text);
  if (!values) return fail(std::move(values.error()).with_context(path));
  return values;
}

}  // namespace armazem::cli
