// The command line: the command, and its settings from flags, environment and configuration file.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "app/doctor.h"
#include "app/restore_command.h"
#include "app/settings.h"
#include "cli/client.h"
#include "cli/server_commands.h"

namespace armazem {

using cli::ExitRequest;

struct Invocation {
  Command command = Command::serve;
  Settings settings;
  SettingTexts given;  // the settings that do not have their default
  std::vector<std::string> warnings;  // about the environment
  bool markdown = false;  // of print_settings
  bool memory = false;    // of print_settings: print the memory that a server may use
  DeadLettersRequest dead_letters;
  DoctorRequest doctor;
  KeysRequest keys;
  cli::ClientOptions client;
  std::string backup_to;
  RestoreRequest restore;
};

[[nodiscard]] std::variant<Invocation, ExitRequest> parse_command_line(int argc, char** argv, char** environment);

// The load generator, which `armazem bench` starts: beside this program, or else found through PATH.
[[nodiscard]] std::string bench_program();

}  // namespace armazem
