#include "resp/scripts/shebang.h"

#include <algorithm>
#include <array>

#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

// Only the first means anything on a server without replicas and slots, which judges a script by what it adds.
constexpr auto shebang_flags =
    std::to_array<std::string_view>({"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"});

// Empty: there is none left.
std::string_view take_shebang_part(std::string_view& rest, std::string_view separators) {
  rest.remove_prefix(std::min(rest.find_first_not_of(separators), rest.size()));
  const std::string_view part = rest.substr(0, rest.find_first_of(separators));
  rest.remove_prefix(part.size());
  return part;
}

}  // namespace

Shebang read_shebang(std::string_view source) {
  constexpr std::string_view blanks = " \t\r";
  constexpr std::string_view flags_option = "flags=";
  if (!source.starts_with("#!")) return {source};
  const auto refuse = [](std::string_view error, std::string_view part) {
    return Shebang{{}, false, std::string(error) + excerpt(part)};
  };
  std::string_view line = source.substr(0, source.find('\n'));
  if (line.size() == source.size()) return refuse("ERR Invalid script shebang", "");
  Shebang shebang{source.substr(line.size())};
  const std::string_view engine = take_shebang_part(line, blanks);
  if (engine != "#!lua") return refuse("ERR Unexpected engine in script shebang: ", engine);
  for (auto option = take_shebang_part(line, blanks); !option.empty(); option = take_shebang_part(line, blanks)) {
    if (!option.starts_with(flags_option)) return refuse("ERR Unknown lua shebang option: ", option);
    option.remove_prefix(flags_option.size());
    for (auto flag = take_shebang_part(option, ","); !flag.empty(); flag = take_shebang_part(option, ",")) {
      if (std::ranges::count(shebang_flags, flag) == 0) return refuse("ERR Unexpected flag in script shebang: ", flag);
      if (flag == shebang_flags.front()) shebang.forbids_writes = true;
    }
  }
  return shebang;
}

}  // namespace armazem::resp
