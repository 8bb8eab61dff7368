// Applications swallow errors. So a command that is unknown or refused is counted, and the log has each kind once, with
// its remedy (docs/design/replacing-redis.md). Limits have their own report in server/limit_refusals.h.
//
// Thread rule: any thread.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "resp/protocol/request_parser.h"

namespace armazem {
struct LabelledMetric;
}

namespace armazem::resp {

// All its texts are constants of the program. So it holds nothing that a client has sent, and its kinds are bounded.
struct RefusedCommand {
  std::string_view command;
  std::string_view subcommand;
  std::string_view reason;
  std::string_view remedy;  // It is empty if clients only try the command, and do without it.
};

// `answer` is in the protocol's form. Returns nullopt unless it is a refusal; an error such as WRONGTYPE is none.
[[nodiscard]] std::optional<RefusedCommand> refusal_in(std::string_view answer, Arguments arguments);
// A transaction may run several times, so it only keeps its refusals. The connection notes those of the last pass.
void keep_refusal(std::string_view answer, Arguments arguments, std::vector<RefusedCommand>& kept);
void note_refused_command(const RefusedCommand& refused);

[[nodiscard]] LabelledMetric refused_commands_metric();

}  // namespace armazem::resp
