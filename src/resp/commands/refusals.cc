#include "resp/commands/refusals.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "core/mutex.h"
#include "io/log.h"
#include "monitoring/prometheus.h"
#include "resp/commands/command.h"
#include "resp/commands/missing_commands.h"
#include "resp/limits.h"

namespace armazem::resp {
namespace {

constexpr std::string_view unlisted_name = "other";
constexpr std::string_view unknown_reason = "unknown";
constexpr std::string_view unknown_remedy =
    "look for its name in the client's error, and compare it with the manual's list of Redis commands";
constexpr std::string_view syntax_remedy = "use only the options of Redis 7.2, and see the manual's differences";
constexpr std::string_view config_remedy =
    "use the server's settings; the client's error names the one that was refused";

struct RefusalRule {
  std::string_view words;  // The error has them.
  std::string_view reason;
  std::string_view remedy;
};

// The errors that repeat a client's words come first.
constexpr auto refusal_rules = std::to_array<RefusalRule>({
    {"-ERR unknown command", unknown_reason, unknown_remedy},
    {"-ERR unknown subcommand or", "syntax", syntax_remedy},
    {"-ERR unknown subcommand", unknown_reason, unknown_remedy},
    {"-ERR Unknown Redis command", unknown_reason, unknown_remedy},
    {"-ERR Unknown option or number of arguments for CONFIG", "unsupported", config_remedy},
    {"-ERR CONFIG SET", "unsupported", config_remedy},
    {"-ERR syntax error", "syntax", syntax_remedy},
    {"-ERR Unsupported option", "syntax", syntax_remedy},
    {"-ERR Unrecognized option", "syntax", syntax_remedy},
    {"-ERR wrong number of arg", "syntax", syntax_remedy},
    {"-ERR Wrong number of arg", "syntax", syntax_remedy},
    {"-ERR invalid cursor", "cursor", "begin with 0, and pass each cursor on unchanged"},
    {"-ERR Command not allowed inside a transaction", "in_multi", "send it outside MULTI"},
    {"-ERR This Redis command is not allowed from script", "in_script", "send it outside the script"},
    {"-ERR Write commands are not allowed from", "read_only", "use EVAL or EVALSHA, without the flag no-writes"},
    {"-ERR This instance has cluster support disabled", "probe", ""},
    {"-ERR Armazem keeps no idle time", "unsupported", "let unused keys expire, or evict them with --maxmemory"},
    {"-ERR DB index is out of range", "unsupported", "use the databases 0 to 255"},
    {"-NOPROTO", "unsupported", "use version 2 or 3 of the protocol"},
    {"-NOPERM", "permission", "use an API key that has the permission and the prefix"},
    {"--redis-allow-flush", "flush",
     "start the server with --redis-allow-flush, or use another database or an API key with a prefix"},
});

class RefusalCounts {
 public:
  using Kind = std::pair<std::string, std::string_view>;  // These are the command and the reason.

  // Returns whether it is the first of its kind.
  bool add(const Kind& kind) {
    const MutexLock lock(mutex_);
    return ++counts_[kind] == 1;
  }
  [[nodiscard]] std::map<Kind, std::uint64_t> all() const {
    const MutexLock lock(mutex_);
    return counts_;
  }

 private:
  mutable Mutex mutex_;
  // The metric exists before the first refusal.
  std::map<Kind, std::uint64_t> counts_ GUARDED_BY(mutex_) = {{Kind(unlisted_name, unknown_reason), 0}};
};

RefusalCounts& refusal_counts() {
  static RefusalCounts counts;
  return counts;
}

}  // namespace

std::optional<RefusedCommand> refusal_in(std::string_view answer, Arguments arguments) {
  if (!answer.starts_with('-') || arguments.empty()) return std::nullopt;
  const auto* const rule =
      std::ranges::find_if(refusal_rules, [answer](const RefusalRule& one) { return answer.contains(one.words); });
  if (rule == refusal_rules.end()) return std::nullopt;
  if (const std::optional<MissingCommand> missing = find_missing_command(arguments)) {
    return RefusedCommand{missing->command, missing->subcommand, unknown_reason, missing->remedy};
  }
  const Command* const command = find_command(arguments.front());
  if (command == nullptr) return RefusedCommand{unlisted_name, {}, rule->reason, rule->remedy};
  const Subcommand* const subcommand = arguments.size() > 1 ? command->find_subcommand(arguments[1]) : nullptr;
  return RefusedCommand{command->name, subcommand != nullptr ? subcommand->name : "", rule->reason, rule->remedy};
}

void keep_refusal(std::string_view answer, Arguments arguments, std::vector<RefusedCommand>& kept) {
  // A script can be refused again and again.
  if (kept.size() >= run_steps_max) return;
  if (const std::optional<RefusedCommand> refused = refusal_in(answer, arguments)) kept.push_back(*refused);
}

void note_refused_command(const RefusedCommand& refused) {
  std::string name(refused.command);
  if (!refused.subcommand.empty()) name.append("|").append(refused.subcommand);
  const bool is_probe = refused.remedy.empty();
  const std::string_view reason = is_probe ? "probe" : refused.reason;
  if (!refusal_counts().add({name, reason})) return;
  log::write(is_probe ? log::Level::info : log::Level::warn,
             "a Redis command was refused; more of its kind are only counted",
             {{"command", name},
              {"reason", reason},
              {"remedy", is_probe ? "none is needed, because clients do without it" : refused.remedy}});
}

LabelledMetric refused_commands_metric() {
  LabelledMetric metric{Metric::Kind::counter, "armazem_resp_command_refusals_total",
                        "Commands that were unknown or refused. The log has the remedy for each kind."};
  for (const auto& [kind, count] : refusal_counts().all()) {
    metric.samples.push_back(
        {{{"command", kind.first}, {"reason", std::string(kind.second)}}, static_cast<double>(count)});
  }
  return metric;
}

}  // namespace armazem::resp
