// LCS: the longest common subsequence of two strings.
#include <array>
#include <utility>
#include <vector>

#include "algorithms/common_subsequence.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/options.h"
#include "resp/limits.h"

namespace armazem::resp {
namespace {

constexpr std::size_t compared_pair_work = 4;

struct SubsequenceOptions {
  bool wants_length = false;
  bool wants_runs = false;
  bool with_run_lengths = false;
  std::int64_t run_length_min = 0;
};

// Returns nullopt if it has answered with an error.
std::optional<SubsequenceOptions> parse_subsequence_options(Call& call) {
  SubsequenceOptions options;
  for (Options given(call.arguments, 3); given.has_more();) {
    if (given.take_flag("len", options.wants_length) || given.take_flag("idx", options.wants_runs) ||
        given.take_flag("withmatchlen", options.with_run_lengths)) {
      continue;
    }
    if (!given.take_value("minmatchlen")) {
      call.reply.error(syntax_error);
      return std::nullopt;
    }
    const std::optional<std::int64_t> length = call.integer(given.position() - 1);
    if (!length) return std::nullopt;
    options.run_length_min = *length;
  }
  if (!options.wants_length || !options.wants_runs) return options;
  call.reply.error("ERR If you want both the length and indexes, please just use IDX.");
  return std::nullopt;
}

void reply_common_runs(Reply& reply, std::vector<CommonRun> runs, const SubsequenceOptions& options) {
  std::erase_if(runs, [&](const CommonRun& run) { return std::cmp_less(run.length, options.run_length_min); });
  reply.array(runs.size());
  for (const CommonRun& run : runs) {
    reply.array(options.with_run_lengths ? 3 : 2);
    for (const std::size_t begin : {run.in_first, run.in_second}) {
      reply.array(2);
      reply.integer(begin);
      reply.integer(begin + run.length - 1);
    }
    if (options.with_run_lengths) reply.integer(run.length);
  }
}

void lcs(Call& call) {
  for (const Call::Entry& found : {call.entry(0), call.entry(1)}) {
    if (shape_of(found.content_type) == Shape::string) continue;
    return call.reply.error("ERR The specified keys must contain string values");
  }
  const std::optional<SubsequenceOptions> options = parse_subsequence_options(call);
  if (!options) return;
  const std::string_view first = call.entry(0).bytes;
  const std::string_view second = call.entry(1).bytes;
  const std::size_t pairs = first.size() * second.size();
  if (pairs > compared_pairs_max) {
    return call.refuse("ERR the product of both lengths is " + std::to_string(pairs) + ", but LCS allows " +
                       std::to_string(compared_pairs_max) + "; compare shorter strings");
  }
  if (!call.spend(pairs * compared_pair_work)) return;
  std::vector<CommonRun> runs = longest_common_subsequence(first, second);
  std::string common;
  for (std::size_t i = runs.size(); i > 0; --i) common.append(first.substr(runs[i - 1].in_first, runs[i - 1].length));
  if (options->wants_length) return call.reply.integer(common.size());
  if (!options->wants_runs) return call.reply.bulk(common);
  call.reply.map(2);
  call.reply.bulk("matches");
  reply_common_runs(call.reply, std::move(runs), *options);
  call.reply.bulk("len");
  call.reply.integer(common.size());
}

constexpr auto subsequence_rows = std::to_array<Command>({
    {"lcs", -3, two_keys(needs::read, needs::read), lcs},
});

}  // namespace

std::span<const Command> subsequence_commands() { return subsequence_rows; }

}  // namespace armazem::resp
