// Lua scripts, and what running one needs to know.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "access/key_ring.h"
#include "resp/commands/command.h"

namespace armazem::resp {

struct Script {
  std::string sha;  // of the source: 40 hexadecimal digits in lower case
  std::string source;
};

[[nodiscard]] std::string sha1_text(std::string_view bytes);

// A command such as KEYS has one inside MULTI, too: it finds its keys as a script does, and has the same limits.
struct ScriptContext {
  std::shared_ptr<const Script> script;  // It is null for such a command.
  std::shared_ptr<const ApiKey> api_key;  // null: there are no API keys
  bool read_only = false;

  // The last thing that the API key did not allow. The connection logs it, because the write step knows no caller.
  struct Forbidden {
    Needs wanted;
    std::string name;
  };
  mutable std::optional<Forbidden> forbidden = {};
};

}  // namespace armazem::resp
