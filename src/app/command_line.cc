#include "app/command_line.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <format>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>

#include "app/drivers.h"
#include "app/environment.h"
#include "app/machine_sizes.h"
#include "app/redis_server_settings.h"
#include "app/restore_point.h"
#include "app/settings_groups.h"
#include "cli/command.h"
#include "cli/config_file.h"
#include "cli/help_pages.h"
#include "io/build_info.h"
#include "io/passwords.h"
#include "io/saved_text.h"
#include "resp/config/directives.h"

namespace armazem {
namespace {

using cli::CommandSpec;
using cli::FlagSpec;
using cli::into;
using cli::number_from;
using cli::or_empty;
using Texts = SettingTexts;  // "config" is the configuration file

constexpr std::string_view examples = R"(
Examples:
  armazem serve                                  REST API on http://127.0.0.1:8000, data in ./data
  armazem serve --port 9000 --data /srv/armazem
  ARMAZEM_LOG_LEVEL=debug armazem serve --config armazem.toml
  armazem put hello world && armazem get hello   or with any HTTP client:
  curl -X PUT localhost:8000/store/hello -H 'Content-Type: text/plain' -d world
  armazem backup --data /srv/armazem --to /backup/monday   the server may be running

Several servers that share their data (keep passwords in a file or in the environment):
  armazem migrate --config cluster.toml          creates tables and queues; safe to repeat
  armazem doctor --config cluster.toml           checks each tier and says what to do
  armazem serve --config cluster.toml
  armazem worker --config cluster.toml
  armazem deadletters list --config cluster.toml

For clients on other machines, with API keys ('armazem keys --help' has more):
  armazem keys create --keys keys.jsonl --allow read,write,delete,script
  armazem serve --listen 0.0.0.0 --keys keys.jsonl

To measure the speed ('armazem bench --help' has more):
  armazem bench --url http://127.0.0.1:8000 --rate 1000 --duration 30s
)";

constexpr std::string_view keys_examples = R"(
Examples:
  armazem keys create --keys keys.jsonl --allow read,write,delete --prefix orders/ --note 'order service'
  armazem keys create --keys keys.jsonl --scope read:orders/ --scope read,write:reports/ --expires 90d
  armazem keys create --keys keys.jsonl --allow metrics --note prometheus
  armazem keys list --keys keys.jsonl
  armazem keys revoke --keys keys.jsonl 0123456789abcdef
  curl -H "Authorization: Bearer $KEY" localhost:8000/store/orders/1
)";

constexpr std::string_view doctor_examples = R"(
Exit code: 0 nothing is wrong, 1 a problem, 2 wrong settings, 3 only warnings.
With --redundancy, a warning means degraded, and a problem means that a check got no answer.

Examples:
  armazem doctor --data /srv/armazem             the server may be running
  armazem doctor --config cluster.toml
  armazem doctor --config cluster.toml --redundancy
  armazem doctor --config worker.toml --worker --json
)";

constexpr std::string_view restore_examples = R"(
With --from and --data, stop the server first. Its directory stays beside the new one, as DIRECTORY.replaced-TIME.
With --to, nothing is replaced.
A server on the result needs a new, empty archive. To continue the old one, use 'serve --restore-if-empty'.

Examples:
  armazem restore --from /backup/monday --data /srv/armazem
  armazem restore --from s3://bucket/shop --data /srv/armazem --at '10 minutes ago'
  armazem restore --from s3://bucket/shop --to /srv/drill
  armazem doctor --archive s3://bucket/shop      lists the times that can be restored
)";

constexpr std::string_view worker_port = "8100";  // so that one machine may run server and worker with their defaults

std::vector<FlagSpec> setting_flags(Command command, Texts& given) {
  const auto keep = [&given](std::string_view name) {
    return [&given, name](const std::string& text) {
      given.insert_or_assign(std::string(name), text);
      return Result<void>();
    };
  };
  std::vector<FlagSpec> flags{{"--config", "file",
                               "Configuration file (TOML) with lines like: port = \"9000\" [none; ARMAZEM_CONFIG]",
                               keep("config")}};
  for (const auto& [heading, setting] : settings_by_group()) {
    if ((setting->commands & bit_of(command == Command::doctor ? Command::serve : command)) == 0) continue;
    const bool of_worker = command == Command::worker && setting->name == "port";
    flags.push_back(
        {.name = "--" + std::string(setting->name),
         .value = std::string(setting->kind == "flag" ? "" : setting->kind),
         .about = std::format("{} [{}; {}]", setting->meaning, of_worker ? worker_port : setting->default_value,
                              environment_name(setting->name)),
         .take = keep(setting->name),
         .group = std::string(heading)});
  }
  return flags;
}

// Stores `value` when a command is chosen.
template <class To>
std::function<Result<void>()> set(To& to, To value) {
  return [&to, value] {
    to = value;
    return Result<void>();
  };
}

std::vector<FlagSpec> doctor_flags(DoctorRequest& request) {
  const auto parse_timeout = [](std::string_view text) -> Result<std::chrono::milliseconds> {
    auto timeout = parse_duration(text);
    if (!timeout || (*timeout >= std::chrono::milliseconds(10) && *timeout <= std::chrono::hours(1))) return timeout;
    return fail(ErrorCode::invalid_argument, "'" + std::string(text) + "' is out of range; from 10ms to 1h");
  };
  return {{"--timeout", "duration", "How long to wait for each answer of a tier [5s].",
           into(request.timeout, parse_timeout)},
          {"--worker", "", "The settings are those of a worker, which needs no API keys.", into(request.of_worker)},
          {"--redundancy", "", "Only check whether store and queue survive the loss of one more node.",
           into(request.redundancy)},
          {"--json", "", "One JSON object a line.", into(request.json)}};
}

std::vector<FlagSpec> restore_flags(Invocation& invocation) {
  RestoreRequest& request = invocation.restore;
  const auto parse_point = [](std::string_view text) { return parse_restore_point(text, SystemTime().wall_ms()); };
  return {
      {"--from", "URL or directory", "A backup, or an archive [--archive].", into(request.from)},
      {"--to", "directory", "Restore into this new or empty directory, and leave --data as it is.", into(request.to)},
      {"--at", "time",
       "The moment: 2026-12-29T14:03:00Z, a local time like 14:03, '10 minutes ago', or an object's number [the newest].",
       into(request.point, parse_point)}};
}

// Parsing stores the command line in the arguments. `script`: of `armazem completion`; `manual`: `armazem man`.
CommandSpec describe_program(Invocation& invocation, Texts& given, std::string& script, bool& manual) {
  // A command with settings, and then flags of its own.
  const auto command = [&](Command kind, const char* name, const char* about, std::vector<FlagSpec> own = {},
                           const std::function<Result<void>()>& chosen = {}) {
    std::vector<FlagSpec> flags = setting_flags(kind, given);
    std::ranges::move(own, std::back_inserter(flags));
    const auto choose = [&invocation, kind, chosen] {
      invocation.command = kind;
      return chosen ? chosen() : Result<void>();
    };
    return CommandSpec{name, about, {}, std::move(flags), {}, choose};
  };

  DeadLettersRequest& dead = invocation.dead_letters;
  const auto dead_command = [&](DeadLetterAction action, const char* name, const char* about,
                                std::vector<FlagSpec> own) {
    return command(Command::dead_letters, name, about, std::move(own), set(dead.action, action));
  };
  const FlagSpec dead_ids{"id", "", "As 'deadletters list' prints it.", into(dead.ids), {}, false, true};
  const FlagSpec all_dead{"--all", "", "All dead letters.", into(dead.all), {"id"}};
  const CommandSpec dead_letters{
      .name = "deadletters",
      .about = "Show, replay or drop writes that could not be applied.",
      .commands = {
          dead_command(
              DeadLetterAction::list, "list", "Print one line for each, oldest first.",
              {{"--limit", "number", "Print at most this many [100].", into(dead.limit, number_from(1, 10'000))},
               {"--json", "", "One JSON object a line.", into(dead.json)}}),
          dead_command(DeadLetterAction::show, "show", "Print all details.", {dead_ids}),
          dead_command(
              DeadLetterAction::replay, "replay",
              "Send the writes to the queue again. Those that are too old get new versions and overwrite newer values.",
              {dead_ids, all_dead}),
          dead_command(DeadLetterAction::drop, "drop", "Delete them.", {dead_ids, all_dead})}};

  KeysRequest& request = invocation.keys;
  const auto keys_command = [&](KeysAction action, const char* name, const char* about, std::vector<FlagSpec> own) {
    CommandSpec made = command(Command::keys, name, about, std::move(own), set(request.action, action));
    made.footer = keys_examples;
    return made;
  };
  FlagSpec scope{"--scope", "scope", "Permissions and prefix together, like read,write:orders/; may be repeated.",
                 into(request.scopes)};
  scope.repeated = true;
  const CommandSpec keys{
      .name = "keys",
      .about = "Create, list and revoke API keys.",
      .footer = std::string(keys_examples),
      .commands = {
          keys_command(
              KeysAction::create, "create", "Create a key and print it. It cannot be shown again.",
              {or_empty({"--allow", "permissions",
                         "Permissions, separated by commas: read, write, delete, metrics, admin, script.",
                         into(request.allow)}),
               {"--prefix", "prefix", "Limits --allow to keys that begin with this [all keys].", into(request.prefix)},
               scope,
               {"--expires", "time", "Lifetime, like 90d, 2w or 24h [until it is revoked].", into(request.expires)},
               or_empty({"--note", "text", "What the key is for; 'keys list' shows it.", into(request.note)})}),
          keys_command(KeysAction::list, "list", "Print id, state, expiry, scopes and note of each key.",
                       {{"--json", "", "One JSON object a line.", into(request.json)}}),
          keys_command(KeysAction::revoke, "revoke", "Revoke keys permanently.",
                       {{"id", "", "The part of the key before the dot.", into(request.ids), {}, true, true}})}};

  CommandSpec doctor = command(Command::doctor, "doctor",
                               "Check the settings of 'serve' and each tier, and say what to do. Changes no data.",
                               doctor_flags(invocation.doctor));
  doctor.footer = doctor_examples;
  CommandSpec restore = command(Command::restore, "restore", "Replace the data directory by a backup or by a state of an archive.",
                                restore_flags(invocation));
  restore.footer = restore_examples;

  FlagSpec backup_to{"--to", "directory", "Directory for the backup. It must be new or empty.",
                     into(invocation.backup_to)};
  backup_to.required = true;
  CommandSpec program{"armazem", "Armazém: a durable key-value store with a REST API, from one process to a cluster.",
                      std::string(examples)};
  const auto add = [&program](const char* group, std::vector<CommandSpec> commands) {
    for (CommandSpec& one : commands) one.group = group;
    std::ranges::move(commands, std::back_inserter(program.commands));
  };
  add("Keys and values", cli::client_commands(invocation.client));
  add("Servers",
      {command(Command::serve, "serve", "Serve the REST API until SIGTERM or SIGINT."),
       {"redis-server", "Serve in place of Redis, with its flags, its redis.conf and its data files."},
       command(Command::worker, "worker", "Apply the writes in the queue until SIGTERM or SIGINT."),
       command(Command::migrate, "migrate", "Create or upgrade the tables of --store and the queues of --queue."),
       doctor,
       command(Command::health, "health",
               "Ask the server or worker at --listen and --port if it is ready; exit code 0 or 1."),
       command(Command::backup, "backup", "Copy the data directory of the embedded store. The server may be running.",
               {backup_to}),
       restore,
       dead_letters,
       keys,
       command(
           Command::print_settings, "settings",
           "List all settings with default and meaning. With --config: check the file, and show the values in force.",
           {{"--markdown", "", "As the table of docs/reference/configuration.md.", into(invocation.markdown)},
            {"--memory", "", "Print how much memory a server may use with the current environment and --config.",
             into(invocation.memory)}})});
  const auto choose_shell = [&script](const std::string& shell) -> Result<void> {
    script = cli::completion_script(shell);
    if (!script.empty()) return {};
    return fail(ErrorCode::invalid_argument, "'" + shell + "' is not bash, zsh or fish");
  };
  add("Tools",
      {{"bench", "Load test of a server or cluster: throughput, latency percentiles, errors."},
       {.name = "completion",
        .about = "Print the completion for a shell: source <(armazem completion bash)",
        .flags = {{"SHELL", "bash|zsh|fish", "Which shell", choose_shell, {}, true}}},
       {.name = "man", .about = "Print the manual page: armazem man | man -l -", .chosen = set(manual, true)}});
  cli::refuse_empty_values(program);
  return program;
}

// ---- The environment and the configuration file

// A value of the file as it would be written after a flag.
Result<std::string> flag_text(const Setting& setting, const cli::ConfigValue& value) {
  const auto is_of = [&setting](std::initializer_list<std::string_view> kinds) {
    return std::ranges::find(kinds, setting.kind) != kinds.end();
  };
  if (!value.number.empty() && is_of({"number", "size", "rate"})) return value.number;
  if (value.items.size() == 1) return is_of({"flag", "choice"}) ? io::lower_case(value.items[0]) : value.items[0];
  if (!is_of({"names", "URLs", "origins", "networks"})) {
    return fail(ErrorCode::invalid_argument, "'" + std::string(setting.name) + "' needs one value");
  }
  if (value.items.empty()) return std::string("none");
  std::string list;
  for (const std::string& item : value.items) list.append(",").append(item);
  return list.substr(1);
}

// Redis has some of our flags, too, so they are no sign that the arguments were meant for it.
std::vector<std::string_view> without_our_flags(std::vector<std::string_view> arguments) {
  const auto settings = all_settings();
  const auto is_ours = [&](std::string_view word) {
    return word.starts_with("--") && std::ranges::contains(settings, word.substr(2, word.find('=') - 2), &Setting::name);
  };
  if (!arguments.empty() && arguments.front() == "serve") std::erase_if(arguments, is_ours);
  return arguments;
}

Result<Texts> read_file(const std::string& path) {
  if (path.empty()) return fail(ErrorCode::invalid_argument, "ARMAZEM_CONFIG: must not be empty");
  const Result<cli::ConfigValues> values = cli::read_config(path);
  if (!values) return fail(values.error());
  const auto settings = all_settings();
  Texts texts;
  for (const auto& [name, value] : *values) {
    const auto setting = std::ranges::find(settings, name, &Setting::name);
    if (setting == settings.end()) {
      return fail(ErrorCode::invalid_argument, std::string(path)
                                                   .append(": unknown setting '")
                                                   .append(name)
                                                   .append("'; 'armazem settings' lists the known ones. ")
                                                   .append(changelog_hint)
                                                   .append(resp::advice_for_redis_setting(name)));
    }
    Result<std::string> text = flag_text(*setting, value);
    if (!text) return fail(std::move(text.error()).with_context(path));
    texts.emplace(name, std::move(*text));
  }
  return texts;
}

// From flags, environment, configuration file and defaults: the first that has a setting wins.
Result<void> read_settings(Invocation& invocation, Texts texts, char** environment,
                           std::optional<std::span<char*>> redis_arguments = {}) {
  const Command command = invocation.command;
  Result<Texts> variables = read_environment(environment, command, invocation.warnings);
  if (!variables) return fail(std::move(variables.error()));
  if (auto password = variables->extract(std::string(password_variable))) {
    invocation.settings.password = std::move(password.mapped());
  }
  if (command == Command::client || command == Command::bench) {
    invocation.client.local_password = invocation.settings.password.value_or("");
    invocation.client.local_password_file = (*variables)["redis-password-file"];
    return {};
  }
  texts.merge(*variables);
  if (const auto path = texts.find("config"); path != texts.end()) {
    Result<Texts> file = read_file(path->second);
    if (!file) return fail(file.error().code, io::without_password(file.error().message, path->second));
    texts.merge(*file);
  }
  for (const Setting& setting : all_settings()) {
    const auto given = texts.find(setting.name);
    if (given != texts.end() && asks_for_default(setting, given->second)) texts.erase(given);
  }
  if (const std::string& from = invocation.restore.from; !from.empty()) {
    texts["archive"] = is_data_directory(from) ? "none" : from;
  }
  if (command == Command::worker) texts.emplace("port", worker_port);
  Settings& settings = invocation.settings;
  if (redis_arguments) {
    if (auto added = add_redis_server_settings(*redis_arguments, environment, texts, settings); !added) return added;
  } else if (command != Command::serve) {
    texts.merge(settings_of_local_redis_server(environment));
  }
  for (const Setting& setting : all_settings()) {
    const auto given = texts.find(setting.name);
    const std::string_view value = given == texts.end() ? setting.default_value : given->second;
    if (auto done = apply_setting(setting, value, settings); !done) return done;
  }
  settings.archive.is_keep_given = texts.contains("archive-keep");
  settings.is_reserve_given = texts.contains("store-reserve");
  if (command == Command::serve || command == Command::doctor) fit_reserve_to_volume(settings);
  complete_settings(settings);
  invocation.given = std::move(texts);
  if (auto usable = check_drivers(command, settings); !usable) return usable;
  if (command == Command::serve || command == Command::worker || command == Command::health ||
      command == Command::doctor) {
    if (auto done = check_server_settings(settings); !done) return done;
  }
  if (command == Command::restore) return check_restore(invocation.restore, settings, invocation.given.contains("data"));
  return command == Command::serve ? check_access_settings(settings) : Result<void>();
}

// ---- armazem redis-server

// The program is also called through links with the names of those servers.
std::optional<std::span<char*>> arguments_of_redis_server(std::span<char*> all) {
  const std::string program = all.empty() ? "" : std::filesystem::path(all[0]).filename();
  if (program == "redis-server" || program == "valkey-server") return all.subspan(1);
  if (all.size() > 1 && std::string_view(all[1]) == "redis-server") return all.subspan(2);
  return std::nullopt;
}

// ---- armazem bench

// Its section of the manual page; empty if it is not installed.
std::string bench_manual() {
  std::string command = "'";
  for (const char c : bench_program()) command += c == '\'' ? "'\\''" : std::string(1, c);
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> pipe(
      // NOLINTNEXTLINE(bugprone-command-processor): the path is quoted
      ::popen((command + "' __manual 2>/dev/null").c_str(), "r"), ::pclose);
  std::string text;
  char piece[4096];
  while (const std::size_t count = pipe ? std::fread(piece, 1, sizeof piece, pipe.get()) : 0) text.append(piece, count);
  return text;
}

}  // namespace

std::string bench_program() {
  std::error_code ec;
  const std::filesystem::path here = std::filesystem::read_symlink("/proc/self/exe", ec).parent_path();
  const std::string beside = here / "armazem-bench";
  return ::access(beside.c_str(), X_OK) == 0 ? beside : "armazem-bench";
}

std::variant<Invocation, ExitRequest> parse_command_line(int argc, char** argv, char** environment) {
  Invocation invocation;
  Texts flags;
  const std::string_view first = argc > 1 ? argv[1] : "";
  if (first == "__complete" && argc > 3 && std::string_view(argv[2]) == "bench") {
    std::swap(argv[1], argv[2]);  // the load generator completes its own flags: armazem-bench __complete …
    invocation.command = Command::bench;
    return invocation;
  }
  const std::string commit = build::commit == "unknown" ? "" : " (" + std::string(build::commit) + ")";
  const std::string version = "armazem " + std::string(build::version) + commit;
  const auto redis_arguments = arguments_of_redis_server({argv, argv + argc});
  if (redis_arguments) {
    const std::string_view asked = redis_arguments->empty() ? "" : redis_arguments->front();
    if (asked == "--version" || asked == "-v") return ExitRequest{0, version + "\n", ""};
    if (asked == "--help" || asked == "-h") return ExitRequest{0, std::string(redis_server_usage), ""};
  } else if (first == "bench") {
    invocation.command = Command::bench;
  } else {
    if (const Texts local = settings_of_local_redis_server(environment); local.contains("port")) {
      invocation.client.url = "http://127.0.0.1:" + local.at("port");
    }
    cli::read_client_variables(environment, invocation.client);  // flags win over them
    std::string script;
    bool manual = false;
    const CommandSpec program = describe_program(invocation, flags, script, manual);
    if (auto exit = cli::parse(program, version, argc, argv)) {
      if (exit->err.starts_with("Unexpected argument '--")) exit->err.append(changelog_hint).append(".\n");
      std::string advice = resp::advice_for_redis_arguments(without_our_flags({argv + 1, argv + argc}));
      if (exit->code != 0 && !advice.empty()) exit->err = std::move(advice);
      return *std::move(exit);
    }
    if (!script.empty()) return ExitRequest{0, script, ""};
    if (manual) return ExitRequest{0, cli::man_page(program, bench_manual()), ""};
    if (invocation.client.command) invocation.command = Command::client;
    // Errors about the environment point to this list, so it must not depend on the environment.
    const bool only_lists = invocation.command == Command::print_settings && !invocation.memory;
    if (only_lists && !flags.contains("config")) return invocation;
  }
  if (const Result<void> read = read_settings(invocation, std::move(flags), environment, redis_arguments); !read) {
    return ExitRequest{exit_usage, "", "armazem: " + read.error().message + "\n"};
  }
  return invocation;
}

}  // namespace armazem
