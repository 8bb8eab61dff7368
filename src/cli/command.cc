// The only file that includes CLI11, which is expensive to compile.
#include "cli/command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <sstream>
#include <utility>

#include "cli/help_pages.h"
#include "io/passwords.h"

namespace armazem::cli {
namespace {

void add_flag(CLI::App& command, const FlagSpec& flag, bool shows_all) {
  const bool has_value = flag.positional() || !flag.value.empty();
  CLI::Option& option = has_value ? *command.add_option(flag.name, flag.about)->type_name(flag.value)
                                  : *command.add_flag(flag.name, flag.about);
  option.group(flag.group.empty() && shows_all ? "Rarely needed" : flag.group);
  if (flag.repeated) option.expected(CLI::detail::expected_max_vector_size)->allow_extra_args(flag.positional());
  if (flag.required) option.required();
  for (const std::string& other : flag.excludes) option.excludes(command.get_option(other));
  option.check([&flag](const std::string& text) {
    if (flag.after_dashes) return std::string("put -- before it");
    const Result<void> taken = flag.take(text);
    return taken ? std::string() : taken.error().message;
  });
}

// If `chosen` names one of the commands, the others are left out. Adding all their flags would take milliseconds.
void add_parts(CLI::App& app, const CommandSpec& command, bool shows_all, std::string_view chosen = {}) {
  app.footer(command.footer);
  if (std::ranges::contains(command.flags, "", &FlagSpec::group)) {
    app.set_help_all_flag("--help-all", "Print the rarely needed options, too");
  }
  for (const FlagSpec& flag : command.flags) add_flag(app, flag, shows_all);
  const bool has_chosen = std::ranges::contains(command.commands, chosen, &CommandSpec::name);
  for (const CommandSpec& below : command.commands) {
    if (has_chosen && below.name != chosen) continue;
    CLI::App& added = *app.add_subcommand(below.name, below.about)->group(below.group);
    if (!below.commands.empty()) added.require_subcommand(1);
    add_parts(added, below, shows_all);
  }
  if (!command.chosen) return;
  app.callback([&command] {
    if (const Result<void> done = command.chosen(); !done) throw CLI::ValidationError(done.error().message);
  });
}

// How many letters to insert, remove or replace. A swap of two neighbours counts as one.
std::size_t distance(std::string_view a, std::string_view b) {
  std::vector<std::vector<std::size_t>> d(a.size() + 1, std::vector<std::size_t>(b.size() + 1));
  for (std::size_t i = 0; i <= a.size(); ++i) {
    for (std::size_t j = 0; j <= b.size(); ++j) {
      d[i][j] = i + j;
      if (i == 0 || j == 0) continue;
      d[i][j] = std::min({d[i - 1][j] + 1, d[i][j - 1] + 1, d[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1)});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
        d[i][j] = std::min(d[i][j], d[i - 2][j - 2] + 1);
      }
    }
  }
  return d[a.size()][b.size()];
}

bool takes_value(const CommandSpec& command, std::string_view name) {
  const auto is_it = [name](const FlagSpec& flag) { return flag.name == name && !flag.value.empty(); };
  return std::ranges::any_of(command.flags, is_it) ||
         std::ranges::any_of(command.commands, [name](const CommandSpec& below) { return takes_value(below, name); });
}

// In reverse order, as CLI11 wants them. It would take the word after "--flag=" for the value, which is empty.
std::vector<std::string> words_to_parse(const CommandSpec& program, int argc, char** argv) {
  std::vector<std::string> words;
  bool flags_ended = false;
  for (int i = 1; i < argc; ++i) {
    std::string_view word = argv[i];
    flags_ended = flags_ended || word == "--";
    if (!flags_ended && word.ends_with('=') && takes_value(program, word.substr(0, word.size() - 1))) {
      words.emplace_back(word.substr(0, word.size() - 1));
      word = "";
    }
    words.emplace_back(word);
  }
  std::ranges::reverse(words);
  return words;
}

// Returns how many arguments are left for CLI11, which would split a word like "[a,b]".
int take_words_after_dashes(const CommandSpec& program, int argc, char** argv) {
  const auto command = std::ranges::find(program.commands, argc > 1 ? argv[1] : "", &CommandSpec::name);
  if (command == program.commands.end()) return argc;
  const auto flag = std::ranges::find_if(command->flags, &FlagSpec::after_dashes);
  if (flag == command->flags.end()) return argc;
  const int dashes = static_cast<int>(std::find(argv, argv + argc, std::string_view("--")) - argv);
  for (int i = dashes + 1; i < argc; ++i) (void)flag->take(argv[i]);
  return dashes;
}

// Names the first word that the chosen command does not know; empty: it knows all.
std::string unknown_word(const CLI::App& program) {
  const CLI::App* command = &program;
  while (!command->get_subcommands().empty()) command = command->get_subcommands().back();
  if (command->remaining_size() == 0) return {};
  std::string word = command->remaining().front();
  if (word.starts_with("--")) word.resize(std::min(word.size(), word.find('=')));
  std::vector<std::string> known;
  for (const CLI::App* below : command->get_subcommands({})) known.push_back(below->get_name());
  for (const CLI::Option* flag : command->get_options()) {
    if (!flag->get_positional()) known.push_back(flag->get_name());
  }
  const bool is_file_name = !word.starts_with('-') && word.find_first_of("./") != word.npos;
  const std::string meant = is_file_name ? "" : closest(word, known);
  std::string text = "Unexpected argument '" + word + "'.";
  if (!meant.empty()) text.append(" Did you mean '").append(meant).append("'?");
  return text.append("\nRun with --help for more information.\n");
}

}  // namespace

std::string closest(const std::string& word, const std::vector<std::string>& known) {
  constexpr std::pair<std::string_view, std::string_view> elsewhere[] = {
      {"del", "delete"}, {"ls", "list"}, {"rm", "delete"}, {"set", "put"}};
  for (const auto& [theirs, ours] : elsewhere) {
    if (word == theirs && std::ranges::find(known, ours) != known.end()) return std::string(ours);
  }
  const auto letters = [](std::string_view text) {
    return text.substr(std::min(text.size(), text.find_first_not_of('-')));
  };
  std::string best;
  std::size_t least = std::min<std::size_t>(3, letters(word).size() / 2) + 1;
  for (const std::string& one : known) {
    const std::size_t now = distance(letters(word), letters(one));
    if (now < least) best = one;
    least = std::min(least, now);
  }
  return best;
}

std::optional<ExitRequest> parse(const CommandSpec& program, const std::string& version, int argc, char** argv) {
  constexpr int usage = 2;
  const std::string_view first = argc > 1 ? argv[1] : "";
  if (first == "__complete" && argc > 2) {
    return ExitRequest{0, complete(program, {argv + 2, static_cast<std::size_t>(argc) - 2}), ""};
  }
  if (first == "__manual") return ExitRequest{0, man_section(program, program.name), ""};
  CLI::App app{program.about, program.name};
  if (!version.empty()) app.set_version_flag("--version", version);
  add_parts(app, program, std::ranges::contains(argv, argv + argc, std::string_view("--help-all")), first);
  try {
    app.parse(words_to_parse(program, take_words_after_dashes(program, argc, argv), argv));
  } catch (const CLI::ParseError& error) {
    std::ostringstream out;
    std::ostringstream err;
    const int code = app.exit(error, out, err);
    if (code == 0) return ExitRequest{0, out.str(), err.str()};
    const std::string unknown = unknown_word(app);
    std::string message = unknown.empty() ? err.str() : unknown;
    for (int i = 1; i < argc; ++i) message = io::without_password(std::move(message), argv[i]);
    return ExitRequest{usage, "", std::move(message)};
  }
  if (!program.commands.empty() && app.get_subcommands().empty()) return ExitRequest{usage, "", app.help()};
  return std::nullopt;
}

void refuse_empty_values(CommandSpec& command) {
  for (FlagSpec& flag : command.flags) {
    if (flag.may_be_empty) continue;
    flag.take = [take = std::move(flag.take)](const std::string& text) -> Result<void> {
      Result<void> taken = take(text);  // its own error says more
      if (!taken || !text.empty()) return taken;
      return fail(ErrorCode::invalid_argument, "must not be empty; is a variable not set?");
    };
  }
  for (CommandSpec& below : command.commands) refuse_empty_values(below);
}

FlagSpec or_empty(FlagSpec flag) {
  flag.may_be_empty = true;
  return flag;
}

bool has_control_characters(std::string_view text) noexcept {
  return std::ranges::any_of(text, [](unsigned char c) { return c < ' ' || c == 0x7F; });
}

TakeValue into(bool& to) {
  return [&to](const std::string& text) -> Result<void> {
    to = text == "true";
    if (to || text == "false") return {};
    return fail(ErrorCode::invalid_argument, "'" + text + "' is not true or false");
  };
}

TakeValue into(std::vector<std::string>& to) {
  return [&to](const std::string& text) {
    to.push_back(text);
    return Result<void>();
  };
}

}  // namespace armazem::cli
