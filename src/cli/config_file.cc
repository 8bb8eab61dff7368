#include "cli/config_file.h"

#include <toml++/toml.h>

#include <algorithm>
#include <utility>

#include "core/text.h"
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

Result<toml::table> parse_toml(std::string_view text) {
  try {
    return toml::parse(text);
  } catch (const toml::parse_error& error) {
    // The library quotes what it has read, which may be a password.
    const std::string_view why = error.description().substr(0, error.description().find_first_of("'\""));
    return wrong_config(
        "line " + std::to_string(error.source().begin.line) + " is not TOML (" +
        std::string(without_blanks(why.substr(0, why.find(", saw")))) +
        "). Write each setting once, like port = 9000, and put text in straight quotes: grace = \"20s\"");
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

}  // namespace

Result<ConfigValues> parse_config(std::string_view text) {
  if (text.find('\0') != nowhere) return wrong_config("it is not text");
  if (std::ranges::count(text, '.') > config_dots_max) return wrong_config("it is too large, or nested too deeply");
  const TextLines lines = split(text, '\n');
  const Result<toml::table> table = parse_toml(text);
  if (!table) return fail(table.error());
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
