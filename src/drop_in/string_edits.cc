#include "drop_in/string_edits.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "core/counter_text.h"

namespace armazem::drop_in {
namespace {

// Each of these leaves a string, also if the key was absent.
std::optional<StringEdit> as_string_edit(const redis_files::Words& words, std::size_t value_bytes_max) {
  using Kind = StringEdit::Kind;
  if (words[0] == "append" && words.size() == 3 && !words[2].empty()) return StringEdit{Kind::append, 0, words[2]};
  if (words.size() != 4 || (words[0] != "setrange" && words[0] != "setbit")) return std::nullopt;
  const auto at = static_cast<std::uint64_t>(parse_counter(words[2]).value_or(-1));
  if (words[0] == "setrange") {
    return at < value_bytes_max && !words[3].empty() ? std::optional(StringEdit{Kind::overwrite, at, words[3]})
                                                     : std::nullopt;
  }
  if (at / 8 >= value_bytes_max || (words[3] != "0" && words[3] != "1")) return std::nullopt;
  return StringEdit{words[3] == "1" ? Kind::set_bit : Kind::clear_bit, at};
}

// `first` is the last command that has named the key of `next`. Returns whether it has taken that in.
bool join_edit(LoggedCommand& first, LoggedCommand& next, std::size_t value_bytes_max) {
  if (first.database != next.database) return false;
  const std::string& name = next.words[0];
  if (name == first.words[0] && (name == "pfadd" || name == "bitfield")) {
    if (name == "bitfield") first.words.insert(first.words.end(), {"overflow", "wrap"});
    std::move(next.words.begin() + 2, next.words.end(), std::back_inserter(first.words));
    return true;
  }
  if (first.later_edits.empty() && !as_string_edit(first.words, value_bytes_max)) return false;
  std::optional<StringEdit> edit = as_string_edit(next.words, value_bytes_max);
  if (edit) first.later_edits.push_back(std::move(*edit));
  return edit.has_value();
}

}  // namespace

void gather_string_edits(std::deque<LoggedCommand>& commands, std::size_t value_bytes_max) {
  std::deque<LoggedCommand> gathered;
  std::unordered_map<std::string, LoggedCommand*> last_edits;
  for (LoggedCommand& command : commands) {
    const std::string_view name = command.words[0];
    const bool is_edit = command.words.size() > 1 && (name == "pfadd" || name == "bitfield" || name == "setbit" ||
                                                      name == "setrange" || name == "append");
    if (is_edit) {
      LoggedCommand*& last = last_edits[command.words[1]];
      if (last == nullptr || !join_edit(*last, command, value_bytes_max))
        last = &gathered.emplace_back(std::move(command));
      continue;
    }
    // These reach keys that they do not name.
    if (name == "sort" || name.starts_with("flush")) last_edits.clear();
    for (std::size_t i = 1; i < command.words.size() && !last_edits.empty(); ++i) last_edits.erase(command.words[i]);
    gathered.push_back(std::move(command));
  }
  commands = std::move(gathered);
}

void apply_string_edits(const std::vector<StringEdit>& edits, std::string& value) {
  using Kind = StringEdit::Kind;
  for (const StringEdit& edit : edits) {
    if (edit.kind == Kind::append) {
      value.append(edit.bytes);
    } else if (edit.kind == Kind::overwrite) {
      value.resize(std::max<std::size_t>(value.size(), edit.at + edit.bytes.size()));
      value.replace(edit.at, edit.bytes.size(), edit.bytes);
    } else {
      value.resize(std::max<std::size_t>(value.size(), edit.at / 8 + 1));
      const unsigned mask = 0x80U >> (edit.at % 8);
      const unsigned old = static_cast<unsigned char>(value[edit.at / 8]);
      value[edit.at / 8] = static_cast<char>(edit.kind == Kind::set_bit ? old | mask : old & ~mask);
    }
  }
}

}  // namespace armazem::drop_in
