// Commands and their flags as data: the parser, --help, the completion and the manual page all come from it.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/result.h"
#include "core/units.h"

namespace armazem::cli {

// Takes one value of a flag. An error is shown to the user, after the flag's name.
using TakeValue = std::function<Result<void>(const std::string& text)>;

struct FlagSpec {
  std::string name;   // "--url"; of a positional argument "KEY"
  std::string value;  // "file", "json|raw"; empty: a flag without a value, which takes "true"
  std::string about;
  TakeValue take = {};
  std::vector<std::string> excludes = {};  // flags before this one
  bool required = false;
  bool repeated = false;
  bool may_be_empty = false;  // see refuse_empty_values
  bool after_dashes = false;  // takes all words after "--", exactly as they are
  std::string group = "Options";  // Its heading in --help. If that is empty, only --help-all shows the flag.

  [[nodiscard]] bool positional() const noexcept { return !name.starts_with("--"); }
};

struct CommandSpec {
  std::string name;
  std::string about;
  std::string footer = {};  // examples
  std::vector<FlagSpec> flags = {};
  std::vector<CommandSpec> commands = {};
  std::function<Result<void>()> chosen = {};  // called after all flags; its error is shown to the user
  std::string group = "Commands";             // its heading in --help
};

// Help was asked for, or the command line is wrong: print the texts and exit.
struct ExitRequest {
  int code = 0;
  std::string out;  // for standard output
  std::string err;  // for standard error
};

// Calls what belongs to the flags and the command that are given. `version` is the text of --version; empty: no such
// flag. Every program also has two hidden commands (help_pages.h): __complete WORDS… and __manual.
[[nodiscard]] std::optional<ExitRequest> parse(const CommandSpec& program, const std::string& version, int argc,
                                               char** argv);

// An empty value is usually a shell variable that is not set, and must not pass for "no condition" or "all keys". So
// all flags of the command and of those below it refuse one, unless they are marked with `or_empty`.
void refuse_empty_values(CommandSpec& command);
[[nodiscard]] FlagSpec or_empty(FlagSpec flag);

// The known word that the user probably meant; empty: none is close.
[[nodiscard]] std::string closest(const std::string& word, const std::vector<std::string>& known);

// True for line breaks, too.
[[nodiscard]] bool has_control_characters(std::string_view text) noexcept;

// ---- Values for FlagSpec::take

[[nodiscard]] TakeValue into(bool& to);
[[nodiscard]] TakeValue into(std::vector<std::string>& to);  // adds to it

template <class To>
[[nodiscard]] TakeValue into(To& to) {
  return [&to](const std::string& text) {
    to = text;
    return Result<void>();
  };
}

// Stores the result of `parse`.
template <class To, class Parse>
[[nodiscard]] TakeValue into(To& to, Parse parse) {
  return [&to, parse](const std::string& text) -> Result<void> {
    auto parsed = parse(text);
    if (!parsed) return fail(std::move(parsed.error()));
    to = *std::move(parsed);
    return {};
  };
}

inline auto number_from(std::uint64_t least, std::uint64_t most = std::numeric_limits<std::uint64_t>::max()) {
  return [least, most](std::string_view text) { return parse_number(text, least, most); };
}

}  // namespace armazem::cli
