#include "resp/introspection/shown_commands.h"

namespace armazem::resp {

std::vector<std::string> shown_words(const Command& command, Arguments arguments, ShownSize size) {
  if (arguments.empty()) return {std::string(command.name)};
  const std::size_t shown = arguments.size() > size.arguments_max ? size.arguments_max - 1 : arguments.size();
  std::vector<std::string> words;
  for (const std::string_view argument : arguments.first(shown)) {
    if (!words.empty() && command.has(flags::changes_api_key)) {
      words.emplace_back("(redacted)");
      continue;
    }
    std::string& word = words.emplace_back(argument.substr(0, size.argument_bytes_max));
    if (word.size() < argument.size()) word += "... (" + std::to_string(argument.size() - word.size()) + " more bytes)";
  }
  if (shown < arguments.size())
    words.push_back("... (" + std::to_string(arguments.size() - shown) + " more arguments)");
  return words;
}

}  // namespace armazem::resp
