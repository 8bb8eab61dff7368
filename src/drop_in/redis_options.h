// What the directives of Redis ask of this server.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "drop_in/config_reader.h"
#include "resp/config/live_settings.h"

namespace armazem::drop_in {

struct FileOptions {
  std::filesystem::path folder;  // It is absolute.
  std::string dump = "dump.rdb";
  std::string log = "appendonly.aof";
  std::string log_folder = "appendonlydir";
  bool is_append_only = false;
  bool may_be_torn = true;
};

struct BindAddress {
  std::string address;
  bool is_optional = false;  // It is left out if the machine lacks it.
};

struct RedisOptions {
  std::map<std::string, std::string, std::less<>> settings;  // These have the names and values of our own flags.
  std::string password;  // If it is empty, there is none.
  std::vector<BindAddress> addresses{{"0.0.0.0"}, {"::", true}};
  std::optional<bool> is_protected;
  std::vector<std::string> unkept_guards;  // By these the old server refused clients, and this one cannot.
  bool is_tls_off = false;  // The directives have `tls-port 0`, and it overrides no other port.
  unsigned socket_mode = 0700;
  resp::SettingValues live_settings;
  FileOptions files;
  std::filesystem::path log_file;  // These two are absolute, or empty if there is none.
  std::filesystem::path pid_file;
  std::string ignored;  // It names the harmless directives.
  std::vector<std::string> warnings;
};

// The error has a line for each directive that stops the start.
[[nodiscard]] Result<RedisOptions> options_of(const Directives& directives);

}  // namespace armazem::drop_in
