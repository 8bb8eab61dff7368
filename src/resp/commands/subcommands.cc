#include "resp/commands/subcommands.h"

#include <algorithm>
#include <string>

#include "resp/commands/call.h"
#include "resp/protocol/reply.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

void list_subcommands(const Command& command, Reply& reply) {
  const auto is_listed = [](const Subcommand& one) { return !one.usage.empty(); };
  reply.array(1 + static_cast<std::size_t>(std::ranges::count_if(command.subcommands, is_listed)));
  reply.status("Subcommands are:");
  for (const Subcommand& one : command.subcommands) {
    if (is_listed(one)) reply.status(one.usage);
  }
}

std::string unknown_subcommand_error(const Command& command, std::string_view given) {
  std::string name(command.name);
  for (char& c : name) c = static_cast<char>(c - 'a' + 'A');
  return "ERR unknown subcommand '" + excerpt(given) + "'. Try " + name + " HELP.";
}

// Returns null if it has answered.
const Subcommand* choose_subcommand(Arguments arguments, Reply& reply) {
  const Command& command = *find_command(arguments[0]);
  const Subcommand* const found = command.find_subcommand(arguments[1]);
  if (found != nullptr && fits_arity(found->arity, arguments.size())) return found;
  if (found != nullptr) {
    reply.error(arity_error(std::string(command.name) + "|" + std::string(found->name)));
  } else if (is_word(arguments[1], "help")) {
    list_subcommands(command, reply);
  } else {
    reply.error(unknown_subcommand_error(command, arguments[1]));
  }
  return nullptr;
}

}  // namespace

void run_subcommand(Session& session, Arguments arguments, Reply& reply) {
  if (const Subcommand* const found = choose_subcommand(arguments, reply)) found->on_session(session, arguments, reply);
}

void run_data_subcommand(Call& call) {
  if (const Subcommand* const found = choose_subcommand(call.arguments, call.reply)) found->on_data(call);
}

Task<void> run_exclusive_subcommand(Session& session, Arguments arguments, Reply& reply) {
  const Subcommand* const found = choose_subcommand(arguments, reply);
  if (found == nullptr) co_return;
  if (found->on_session != nullptr) co_return found->on_session(session, arguments, reply);
  co_await found->exclusive(session, arguments, reply);
}

}  // namespace armazem::resp
