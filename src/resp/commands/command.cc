#include "resp/commands/command.h"

#include <boost/unordered/unordered_flat_map.hpp>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "core/text.h"
#include "resp/commands/missing_commands.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

constexpr std::size_t command_name_max = std::string_view("georadiusbymember_ro").size();

struct CommandTable {
  std::vector<Command> rows;
  boost::unordered_flat_map<std::string_view, const Command*> by_name;

  CommandTable() {
    const std::vector<std::pair<std::string_view, std::span<const Command>>> families{
        {"strings", string_commands()},
        {"strings", subsequence_commands()},
        {"bitmaps", bitmap_commands()},
        {"hyperloglogs", hyperloglog_commands()},
        {"geo", place_commands()},
        {"geo", place_search_commands()},
        {"keys", sort_commands()},
        {"keys", key_commands()},
        {"databases", keyspace_commands()},
        {"hashes", hash_commands()},
        {"sets", set_commands()},
        {"sets", set_combination_commands()},
        {"lists", list_commands()},
        {"sorted sets", sorted_set_commands()},
        {"sorted sets", sorted_set_range_commands()},
        {"sorted sets", sorted_set_combination_commands()},
        {"streams", stream_commands()},
        {"streams", stream_read_commands()},
        {"streams", stream_group_commands()},
        {"streams", pending_entry_commands()},
        {"streams", stream_info_commands()},
        {"pub/sub", pubsub_commands()},
        {"transactions", transaction_commands()},
        {"scripts", script_commands()},
        {"connection", connection_commands()},
        {"server", server_commands()},
        {"server", info_commands()},
        {"server", diagnostic_commands()},
    };
    for (const auto& [family, commands] : families) {
      for (Command command : commands) {
        command.family = family;
        command.index = rows.size();
        rows.push_back(command);
      }
    }
    for (const Command& command : rows) by_name.emplace(command.name, &command);
  }
};

const CommandTable& command_table() {
  static const CommandTable table;
  return table;
}

}  // namespace

KeyUses Command::key_uses(Arguments arguments) const {
  KeyUses uses;
  const int last = keys.last < 0 ? static_cast<int>(arguments.size()) + keys.last : keys.last;
  if (keys.first > 0 && last > keys.first) uses.reserve(static_cast<std::size_t>((last - keys.first) / keys.step) + 1);
  for (int at = keys.first; at > 0 && at <= last; at += keys.step) {
    uses.push_back({static_cast<std::size_t>(at), at == keys.first ? keys.of_first : keys.of_others});
  }
  if (adjust_keys != nullptr) adjust_keys(arguments, uses);
  return uses;
}

bool Command::has(Flags flag, Arguments arguments) const noexcept {
  const Subcommand* const subcommand = arguments.size() > 1 ? find_subcommand(arguments[1]) : nullptr;
  return has(flag) || (subcommand != nullptr && (subcommand->flags & flag) != 0);
}

decltype(Command::exclusive) Command::exclusive_for(Arguments arguments) const noexcept {
  if (exclusive != nullptr || subcommands.empty() || arguments.size() < 2) return exclusive;
  const Subcommand* const subcommand = find_subcommand(arguments[1]);
  return subcommand != nullptr && fits_arity(subcommand->arity, arguments.size()) ? subcommand->exclusive : nullptr;
}

bool Command::has_form_for_exec(Arguments arguments) const {
  if (in_transaction != nullptr) return true;
  const Subcommand* const subcommand = arguments.size() > 1 ? find_subcommand(arguments[1]) : nullptr;
  return subcommand != nullptr && subcommand->may_queue != nullptr && subcommand->may_queue(arguments);
}

const Subcommand* Command::find_subcommand(std::string_view given) const noexcept {
  const auto found = std::ranges::find_if(subcommands, [given](const auto& one) { return is_word(given, one.name); });
  return found == subcommands.end() ? nullptr : &*found;
}

std::span<const Command> all_commands() { return command_table().rows; }

const Command* find_command(std::string_view name) {
  std::array<char, command_name_max> lower{};
  if (name.size() > lower.size()) return nullptr;
  std::ranges::transform(name, lower.begin(), lower_letter);
  const auto& by_name = command_table().by_name;
  const auto found = by_name.find(std::string_view(lower.data(), name.size()));
  return found == by_name.end() ? nullptr : found->second;
}

std::string unknown_command_error(Arguments arguments) {
  constexpr std::size_t shown_max = 128;
  const std::string error = "ERR unknown command '" + excerpt(arguments.front()) + "'";
  const std::optional<MissingCommand> missing = find_missing_command(arguments);
  if (missing && missing->error_has_remedy) return error + ": " + std::string(missing->remedy);
  std::string shown;
  for (const std::string_view argument : arguments.subspan(1)) {
    if (shown.size() >= shown_max) break;
    shown += "'" + excerpt(argument).substr(0, shown_max - shown.size()) + "' ";
  }
  return error + ", with args beginning with: " + shown;
}

std::string arity_error(std::string_view name) {
  return "ERR wrong number of arguments for '" + std::string(name) + "' command";
}

}  // namespace armazem::resp
