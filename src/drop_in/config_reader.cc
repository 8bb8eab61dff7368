#include "drop_in/config_reader.h"

#include <glob.h>

#include <filesystem>
#include <utility>

#include "core/text.h"
#include "io/saved_text.h"
#include "resp/protocol/request_parser.h"

namespace armazem::drop_in {
namespace {

constexpr std::size_t config_bytes_max = std::size_t{4} << 20;
constexpr std::size_t included_files_max = 256;

Result<void> add_directive(Directives& to, std::string_view line, std::string place) {
  const auto words = resp::split_inline(line);
  if (!words || words->empty()) {
    return fail(ErrorCode::invalid_argument, place + ": the name is missing, or a quote is not closed");
  }
  to.push_back({io::lower_case(words->front()), {words->begin() + 1, words->end()}, std::move(place)});
  return {};
}

// As in Redis, a pattern may match nothing, but a plain name must exist.
Result<std::vector<std::string>> files_of_pattern(const std::string& pattern) {
  if (pattern.find_first_of("*?[") == std::string::npos) return std::vector{pattern};
  glob_t found{};
  const auto stops = [](const char* /*folder*/, int error) { return error == ENOENT ? 0 : 1; };
  const int status = ::glob(pattern.c_str(), 0, stops, &found);
  std::vector<std::string> files(found.gl_pathv, found.gl_pathv + found.gl_pathc);
  ::globfree(&found);
  if (status != 0 && status != GLOB_NOMATCH) return fail(ErrorCode::invalid_argument, "cannot list " + pattern);
  return files;
}

struct Inclusion {
  Directives all;
  std::filesystem::path folder;  // Redis enters `dir` at once, so later paths begin there.
  std::size_t files_read = 0;

  Result<void> add(Directives directives) {
    for (Directive& one : directives) {
      const bool has_path = one.values.size() == 1 && !one.values[0].empty();
      if (has_path && one.name == "dir") one.values[0] = folder = std::filesystem::absolute(folder / one.values[0]);
      if (!has_path || one.name != "include") {
        all.push_back(std::move(one));
      } else if (auto included = include(folder / one.values[0]); !included) {
        return included;
      }
    }
    return {};
  }

  Result<void> include(const std::string& pattern) {
    const auto files = files_of_pattern(pattern);
    if (!files) return fail(files.error());
    for (const std::string& file : *files) {
      if (++files_read > included_files_max) return fail(ErrorCode::invalid_argument, file + " may include itself");
      Result<std::string> text = io::read_plain_text(file, config_bytes_max);
      if (!text) return fail(std::move(text.error()).with_context("cannot read the configuration file " + file));
      Result<Directives> parsed = parse_config(*text, file);
      if (auto added = parsed ? add(std::move(*parsed)) : fail(parsed.error()); !added) return added;
    }
    return {};
  }
};

}  // namespace

Result<Directives> parse_config(std::string_view text, const std::string& file) {
  Directives all;
  std::size_t number = 0;
  for (const std::string_view whole : split(text, '\n')) {
    ++number;
    const std::string_view line = io::without_blanks(whole);
    if (line.empty() || line.starts_with('#')) continue;
    if (auto added = add_directive(all, line, file + ", line " + std::to_string(number)); !added) {
      return fail(added.error());
    }
  }
  return all;
}

Result<Directives> parse_arguments(std::span<const std::string> arguments) {
  Directives all;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    const std::string place = "argument " + std::to_string(i + 1);
    // A password may begin with two dashes, whereas --save may come without a value.
    const bool needs_value = !all.empty() && all.back().values.empty() && all.back().name != "save";
    if (word.starts_with("--") && !needs_value) {
      if (auto added = add_directive(all, std::string_view(word).substr(2), place); !added) return fail(added.error());
    } else if (i == 0 || (word == "-" && !needs_value)) {
      all.insert(all.begin() + (i > 0 && !arguments[0].starts_with('-') ? 1 : 0),
                 {"include", {word == "-" ? "/dev/stdin" : word}, place});
    } else {
      all.back().values.push_back(word);
    }
  }
  return all;
}

Result<Directives> with_included_files(Directives directives) {
  Inclusion inclusion;
  if (auto added = inclusion.add(std::move(directives)); !added) return fail(added.error());
  return std::move(inclusion.all);
}

}  // namespace armazem::drop_in
