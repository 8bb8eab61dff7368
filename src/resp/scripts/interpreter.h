// Runs scripts on Lua 5.1, within the limits of a CostMeter.
//
// Each thread keeps an interpreter for each API key, because a new one costs fifty times as much as a call. Nothing that
// a script can reach outlives its call: globals and libraries are read-only.
//
// Thread rule: any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "async/turns.h"
#include "resp/commands/call.h"
#include "resp/scripts/script.h"

namespace armazem::resp {

// The error to answer with; nullopt: it compiles. `owner` as in ScriptStore. Its time counts against `turn`.
[[nodiscard]] std::optional<std::string> compile_error(std::string_view owner, const Script& script, Turn& turn);

// EVAL or one of its relatives, whose number of keys is valid.
void run_script(Call& call);

}  // namespace armazem::resp
