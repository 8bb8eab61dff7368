#include "adapters/postgres/standby_names.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "core/text.h"

namespace armazem {
namespace {

char folded(char c) noexcept { return static_cast<char>(std::tolower(static_cast<unsigned char>(c))); }

}  // namespace

StandbyNames StandbyNames::parse(std::string_view setting) {
  StandbyNames parsed{.needed = 1, .names = {}};
  std::string word;
  const auto end_word = [&] {
    if (!word.empty()) parsed.names.push_back(std::exchange(word, ""));
  };
  bool quoted = false;
  for (std::size_t at = 0; at < setting.size(); ++at) {
    const char c = setting[at];
    if (quoted && setting.substr(at).starts_with("\"\"")) {
      word += setting[++at];
    } else if (c == '"') {
      quoted = !quoted;
    } else if (quoted || !std::string_view(" \t\r\n,()").contains(c)) {
      word += folded(c);
    } else {
      end_word();
      if (c != '(' || parsed.names.empty()) continue;
      // The words so far were the method and the number.
      parsed.needed = parse_digits<std::size_t>(parsed.names.back()).value_or(1);
      parsed.names.clear();
    }
  }
  end_word();
  if (parsed.names.empty()) parsed.needed = 0;
  return parsed;
}

bool StandbyNames::includes(std::string_view standby) const {
  return std::ranges::any_of(names, [standby](const std::string& name) {
    return name == "*" || std::ranges::equal(name, standby, {}, {}, folded);
  });
}

}  // namespace armazem
