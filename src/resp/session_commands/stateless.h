// A command that needs neither a session nor a key is written once. These make the functions of its row.
#pragma once

#include "resp/commands/call.h"
#include "resp/commands/command.h"

namespace armazem::resp {

using StatelessFunction = void (*)(Arguments, Reply&);

template <StatelessFunction function>
void stateless_on_session(Session& /*session*/, Arguments arguments, Reply& reply) {
  function(arguments, reply);
}

template <StatelessFunction function>
void stateless_in_script(Call& call) {
  function(call.arguments, call.reply);
}

template <StatelessFunction function>
constexpr Command stateless_command(std::string_view name, int arity) {
  return {.name = name,
          .arity = arity,
          .on_session = stateless_on_session<function>,
          .in_script = stateless_in_script<function>};
}

template <StatelessFunction function>
constexpr Subcommand stateless_subcommand(std::string_view name, int arity, std::string_view usage) {
  return {.name = name,
          .arity = arity,
          .usage = usage,
          .on_session = stateless_on_session<function>,
          .on_data = stateless_in_script<function>};
}

}  // namespace armazem::resp
