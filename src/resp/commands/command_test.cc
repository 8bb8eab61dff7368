#include "resp/commands/command.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <vector>

namespace armazem::resp {
namespace {

// Returns what the command needs of its keys in any call whose arguments are all the same word. The words serve as
// names, as counts of keys, as the word before the keys of XREAD, and as the option that adds a destination.
Needs needs_in_sample_calls(const Command& command) {
  Needs all = 0;
  for (const std::string_view filler : {"1", "2", "streams", "store"}) {
    for (std::vector<std::string_view> arguments{command.name}; arguments.size() <= 10; arguments.push_back(filler)) {
      if (!command.takes(arguments.size())) continue;
      for (const KeyUse& use : command.key_uses(arguments)) all |= use.needs;
    }
  }
  return all;
}

// A command that counts as a read runs on a snapshot, where its writes would be lost.
TEST(CommandTable, ACommandCountsAsAWriteIfAndOnlyIfItWritesAKey) {
  for (const Command& command : all_commands()) {
    if (command.runs_script() || !command.has_keys()) continue;
    const Needs wanted = needs_in_sample_calls(command);
    EXPECT_EQ(command.writes(), (wanted & (needs::write | needs::removal)) != 0)
        << command.name << ": a row without fixed key positions needs flags::writes if it writes";
    EXPECT_TRUE(command.adjust_keys == nullptr || wanted != 0) << command.name << " needs a sample call that has keys";
  }
}

TEST(CommandTable, OnlyTheReadOnlyScriptCommandsCountAsReads) {
  for (const Command& command : all_commands()) {
    if (!command.runs_script()) continue;
    EXPECT_EQ(command.writes(), !command.name.ends_with("_ro")) << command.name;
    EXPECT_EQ(command.has(flags::names_script), command.name.starts_with("evalsha")) << command.name;
  }
}

TEST(CommandTable, EachRowIsFoundByItsNameAndHasAFunction) {
  for (const Command& command : all_commands()) {
    EXPECT_EQ(find_command(command.name), &command) << command.name;
    EXPECT_TRUE(command.on_data != nullptr || command.on_session != nullptr || command.exclusive != nullptr)
        << command.name;
  }
  EXPECT_EQ(find_command("GeT"), find_command("get"));
  EXPECT_EQ(find_command("a name that is longer than any command's"), nullptr);
}

TEST(CommandTable, EachSubcommandHasOneFunctionThatItsCommandCanRun) {
  for (const Command& command : all_commands()) {
    for (const Subcommand& one : command.subcommands) {
      EXPECT_EQ(command.find_subcommand(one.name), &one) << command.name << " " << one.name;
      const int functions = (one.on_session != nullptr) + (one.exclusive != nullptr) + (command.on_data != nullptr);
      EXPECT_EQ(functions, one.may_queue != nullptr ? 2 : 1) << one.name;  // EXEC calls the second.
      EXPECT_EQ(one.on_data != nullptr, command.for_script() != nullptr) << command.name << " " << one.name;
      std::vector<std::string_view> call{command.name, one.name};
      call.resize(static_cast<std::size_t>(std::abs(one.arity)));
      EXPECT_TRUE(one.exclusive == nullptr || command.exclusive_for(call) != nullptr)
          << command.name << " " << one.name;
    }
  }
}

TEST(CommandTable, ACallHasTheFlagsOfItsSubcommand) {
  const Command& client = *find_command("client");
  using Words = std::vector<std::string_view>;
  EXPECT_TRUE(client.has(flags::changes_connection, Words{"CLIENT", "SetName", "a"}));
  EXPECT_FALSE(client.has(flags::changes_connection, Words{"CLIENT", "GETNAME"}));
  EXPECT_FALSE(client.has(flags::changes_connection, Words{"CLIENT", "nonsense"}));
  EXPECT_FALSE(client.has(flags::changes_connection, Words{}));
  EXPECT_TRUE(find_command("select")->has(flags::changes_connection, Words{"SELECT", "1"}));
}

}  // namespace
}  // namespace armazem::resp
