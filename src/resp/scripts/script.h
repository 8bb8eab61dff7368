// Lua scripts, and what running one needs to know.
#pragma once

#include <bitset>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "access/key_ring.h"
#include "core/redis_names.h"
#include "resp/commands/command.h"

namespace armazem::resp {

struct Services;

struct Script {
  std::string sha;  // of the source: 40 hexadecimal digits in lower case
  std::string source;
};

[[nodiscard]] std::string sha1_text(std::string_view bytes);

// A command with Command::in_transaction has one, too. Inside MULTI, KEYS finds its keys as a script does, and has the
// same limits.
struct ScriptContext {
  std::shared_ptr<const Script> script;  // It is null for such a command.
  std::shared_ptr<const ApiKey> api_key;  // null: there are no API keys
  bool read_only = false;
  const Services* services = nullptr;
  std::uint16_t local_port = 0;

  // The last thing that the API key did not allow. The connection logs it, because the write step knows no caller.
  struct Forbidden {
    Needs wanted;
    std::string name;
  };
  mutable std::optional<Forbidden> forbidden = {};
  mutable std::bitset<redis_databases> flushed_databases = {};  // INFO must count them again.
  mutable std::string_view audited_command = {};  // The connection writes it to the audit log.
  mutable bool resets_slow_log = false;  // The connection does that, because a pass may be repeated.
  mutable std::optional<std::uint64_t> time_us = {};  // The first TIME sets it.

  // A void pass may have made up a name.
  void forget_pass() noexcept {
    forbidden.reset();
    flushed_databases.reset();
    audited_command = {};
    resets_slow_log = false;
    time_us.reset();
  }
};

}  // namespace armazem::resp
