#include "drop_in/redis_options.h"

#include <algorithm>
#include <initializer_list>
#include <iterator>
#include <ranges>
#include <utility>

#include "core/counter_text.h"
#include "core/limits.h"
#include "core/redis_names.h"
#include "core/text.h"
#include "drop_in/default_user.h"
#include "drop_in/save_points.h"
#include "io/saved_text.h"
#include "resp/commands/keyspace_events.h"
#include "resp/config/directives.h"

namespace armazem::drop_in {
namespace {

using resp::DirectiveRule;
using resp::find_rule;
using resp::Treatment;

// It has the last directive of each name, and gathers what is wrong with them.
class GivenDirectives {
 public:
  explicit GivenDirectives(const Directives& all) {
    for (const Directive& one : all) last_[one.name] = &one;
    for (const Directive& one : all) check(one);
  }

  [[nodiscard]] const std::string& problems() const noexcept { return problems_; }
  void refuse(std::string_view name, std::string_view why) { refuse(*last_.at(name), why); }

  void add_problem(std::string_view problem) { problems_.append("\n  ").append(problem); }

  [[nodiscard]] std::string ignored_names() const {
    std::string names;
    for (const auto& [name, directive] : last_) {
      if (find_rule(name)->treatment != Treatment::mapped) names.append(names.empty() ? "" : " ").append(name);
    }
    return names;
  }

  // Returns those that CONFIG SET would take. The last one wins, also under an alias.
  [[nodiscard]] static resp::SettingValues live_settings(const Directives& all) {
    resp::SettingValues values;
    for (const Directive& one : all) {
      const DirectiveRule& rule = *find_rule(one.name);
      if (!rule.form) continue;
      const Result<std::string> value = resp::parse_setting(*rule.form, joined(one));
      if (!value) continue;
      for (const std::string_view name : rule.spellings_of(one.name)) values[std::string(name)] = *value;
    }
    return values;
  }

  // As in Redis, the lines add up, and an empty one removes all before it.
  [[nodiscard]] static std::string save_points(const Directives& all) {
    std::optional<std::string> points;
    for (const Directive& one : all) {
      if (one.name != "save") continue;
      const bool is_empty = joined(one).find_first_of("0123456789") == std::string::npos;
      points = is_empty ? "" : points.value_or("").empty() ? joined(one) : points.value_or("") + " " + joined(one);
    }
    return points.value_or(std::string(default_save_points));
  }

  // It also looks at those that a later one overrides.
  [[nodiscard]] static bool has_other_than(const Directives& all, std::string_view name, std::string_view value) {
    return std::ranges::any_of(all, [&](const Directive& one) { return one.name == name && joined(one) != value; });
  }

  // Blanks separate several values.
  [[nodiscard]] std::optional<std::string> text(std::string_view name) const {
    const auto found = last_.find(name);
    return found == last_.end() ? std::nullopt : std::optional(joined(*found->second));
  }

  std::optional<std::int64_t> number(std::string_view name, std::int64_t least, std::int64_t most) {
    const std::optional<std::string> given = text(name);
    const std::optional<std::int64_t> parsed = parse_counter(given.value_or(""));
    if (parsed && *parsed >= least && *parsed <= most) return parsed;
    if (given) refuse(name, "use a number from " + std::to_string(least) + " to " + std::to_string(most));
    return std::nullopt;
  }

  template <class Meaning>
  std::optional<Meaning> choice(std::string_view name, std::initializer_list<std::pair<const char*, Meaning>> words) {
    const std::optional<std::string> given = text(name);
    std::string known;
    for (const auto& [word, meaning] : words) {
      if (given && io::lower_case(*given) == word) return meaning;
      known.append(" ").append(word);
    }
    if (given) refuse(name, "use one of:" + known);
    return std::nullopt;
  }

  std::optional<bool> flag(std::string_view name) { return choice<bool>(name, {{"yes", true}, {"no", false}}); }

 private:
  static std::string joined(const Directive& one) {
    std::string all;
    for (const std::string& value : one.values) all.append(" ").append(value);
    return all.erase(0, 1);
  }

  // Each class of clients has a hard limit, a soft one, and its seconds. There are no replicas.
  static bool has_default_buffer_limits(const Directive& one) {
    constexpr std::size_t words_of_class = 4;
    const std::string text = io::lower_case(joined(one));
    const std::vector<std::string_view> words = split(text, ' ');
    const auto is_default = [](const auto& limits) {
      if (limits.front() == "replica" || limits.front() == "slave") return limits.size() == words_of_class;
      const std::string_view usual = limits.front() == "pubsub" ? "pubsub 32mb 8mb 60" : "normal 0 0 0";
      return std::ranges::equal(limits, split(usual, ' '), resp::is_same_setting);
    };
    return std::ranges::all_of(words | std::views::chunk(words_of_class), is_default);
  }

  // Even a harmless one must not swallow another, as in `--save 60 1 requirepass x`.
  void check(const Directive& one) {
    const DirectiveRule* const rule = find_rule(one.name);
    if (rule == nullptr)
      return refuse(one, "it is unknown. Check its spelling and the blank after it, or leave it out");
    if (rule->treatment == Treatment::stops) {
      const Directive& last = *last_.at(one.name);
      const bool is_off = !one.values.empty() && one.values.size() == last.values.size() &&
                          resp::is_same_setting(joined(last), rule->harmless_value);
      if (!is_off) refuse(one, rule->advice);
    } else if (one.name == "save") {
      if (joined(one).find_first_not_of("0123456789 \"'") != std::string::npos) refuse(one, "it takes only numbers");
    } else if (one.name == "client-output-buffer-limit") {
      if (!has_default_buffer_limits(one)) refuse(one, rule->advice);
    } else if (rule->takes_several) {
      const auto is_directive = [](const std::string& value) { return value.ends_with("requirepass"); };
      if (one.values.empty() || std::ranges::any_of(one.values, is_directive)) refuse(one, "its values are wrong");
    } else if (one.values.size() != 1 || one.name == "include") {
      refuse(one, "it needs exactly one value. Check for an empty variable or missing quotes");
    }
  }

  void refuse(const Directive& one, std::string_view why) {
    const std::string name = one.name.substr(0, one.name.find_first_not_of("abcdefghijklmnopqrstuvwxyz-_"));
    problems_.append("\n  " + one.place + ": " + name + ": ").append(why);
  }

  std::map<std::string_view, const Directive*> last_;
  std::string problems_;
};

void read_file_options(GivenDirectives& given, FileOptions& files) {
  files.folder = given.text("dir").value_or(std::filesystem::current_path());
  if (files.folder.empty()) given.refuse("dir", "it must not be empty");
  files.folder = (files.folder / "").lexically_normal().parent_path();
  for (const auto& [directive, name] : {std::pair("dbfilename", &files.dump), std::pair("appendfilename", &files.log),
                                        std::pair("appenddirname", &files.log_folder)}) {
    *name = given.text(directive).value_or(*name);
    const bool is_name = name->find_first_not_of('.') != std::string::npos && !name->contains('/');
    if (!is_name || *name == "armazem") given.refuse(directive, "use a name of its own, without a folder");
  }
  files.is_append_only = given.flag("appendonly").value_or(false);
  files.may_be_torn = given.flag("aof-load-truncated").value_or(true);
}

std::vector<BindAddress> parse_addresses(std::string_view text) {
  std::vector<BindAddress> addresses;
  for (std::string_view address : split(text, ' ')) {
    const bool is_optional = address.starts_with('-');
    if (is_optional) address.remove_prefix(1);
    if (address == "*") address = "0.0.0.0";
    if (address == "::*") address = "::";
    if (!address.empty()) addresses.push_back({std::string(address), is_optional});
  }
  return addresses;
}

void read_password(const Directives& all, GivenDirectives& given, RedisOptions& options) {
  Directives users;
  if (const std::string path = given.text("aclfile").value_or(""); !path.empty()) {
    Result<Directives> lines = with_included_files({{"include", {options.files.folder / path}, "aclfile"}});
    if (!lines) return given.refuse("aclfile", lines.error().message);
    users = std::move(*lines);
  }
  std::ranges::copy_if(all, std::back_inserter(users), [](const Directive& one) { return one.name == "user"; });
  const Result<std::string> password = password_by_acl(users, given.text("requirepass").value_or(""));
  if (!password) return given.add_problem(password.error().message);
  options.password = *password;
}

void read_access(GivenDirectives& given, RedisOptions& options) {
  // Redis demands a client's certificate by default, and needs an authority for that.
  const auto is_set = [&given](std::string_view name) { return !given.text(name).value_or("").empty(); };
  const bool has_authority = is_set("tls-ca-cert-file") || is_set("tls-ca-cert-dir");
  const std::string demands = given.text("tls-auth-clients").value_or(has_authority ? "yes" : "no");
  if (io::lower_case(demands) == "yes") options.unkept_guards.emplace_back("tls-auth-clients");
  options.is_protected = given.flag("protected-mode");
  if (const auto bind = given.text("bind")) options.addresses = parse_addresses(*bind);
  const std::int64_t port = given.number("port", 0, 65535).value_or(6379);
  if (port != 0 && !options.addresses.empty()) options.settings["redis-port"] = std::to_string(port);
  if (const std::string path = given.text("unixsocket").value_or(""); !path.empty()) {
    options.settings["redis-socket"] = options.files.folder / path;
  }
  const auto mode = parse_digits<unsigned>(given.text("unixsocketperm").value_or("0"), 8);
  if (!mode || *mode > 0777) given.refuse("unixsocketperm", "use an octal number such as 770");
  if (mode && *mode != 0) options.socket_mode = *mode;
  if (const auto clients = given.number("maxclients", 1, UINT32_MAX)) {
    options.settings["max-connections"] = std::to_string(std::min<std::int64_t>(*clients, 1'000'000));
  }
}

void read_reporting(GivenDirectives& given, RedisOptions& options) {
  // Even with `nothing`, a start that fails must say why.
  const auto level = given.choice<const char*>(
      "loglevel",
      {{"debug", "debug"}, {"verbose", "info"}, {"notice", "info"}, {"warning", "warn"}, {"nothing", "error"}});
  if (level) options.settings["log-level"] = *level;
  for (const char* const name : {"slowlog-log-slower-than", "commandlog-execution-slower-than"}) {
    const std::optional<std::int64_t> microseconds = given.number(name, -1, INT64_MAX);
    if (!microseconds) continue;
    const std::int64_t ms = *microseconds < 0 ? 0 : std::clamp<std::int64_t>(*microseconds / 1000, 1, 3'600'000);
    options.settings["slow-log"] = std::to_string(ms) + "ms";
  }
  if (const auto letters = given.text("notify-keyspace-events")) {
    if (!resp::parse_event_classes(*letters))
      given.refuse("notify-keyspace-events", "use only letters of Ag$lshzxeKEtd");
  }
}

void read_process(GivenDirectives& given, RedisOptions& options) {
  for (const auto& [directive, path] : {std::pair("logfile", &options.log_file), {"pidfile", &options.pid_file}}) {
    if (const std::string name = given.text(directive).value_or(""); !name.empty()) *path = options.files.folder / name;
  }
  // The server notifies systemd whenever that asks for it.
  given.choice<bool>("supervised", {{"no", false}, {"auto", true}, {"systemd", true}});
  for (const char* const name : {"shutdown-on-sigterm", "shutdown-on-sigint"}) {
    const Result<std::string> words = resp::parse_setting(*find_rule(name)->form, given.text(name).value_or("default"));
    if (!words) given.refuse(name, words.error().message);
  }
}

// The default of Redis asks for nothing, although it is above our limit.
void read_value_limit(GivenDirectives& given, RedisOptions& options) {
  constexpr std::string_view name = "proto-max-bulk-len";
  const std::optional<std::string> text = given.text(name);
  if (!text || resp::is_same_setting(*text, "512mb")) return;
  const std::uint64_t bytes = resp::parse_memory(*text).value_or(0);
  if (bytes == 0 || bytes > limits::value_bytes_max) {
    return given.refuse(name, "use a size of up to " + std::to_string(limits::value_bytes_max >> 20U) + "mb");
  }
  options.settings["value-max"] = std::to_string(bytes);
}

void read_data_limit(GivenDirectives& given, RedisOptions& options) {
  for (const char* const name : {"maxmemory", "maxmemory-policy"}) {
    const std::optional<std::string> text = given.text(name);
    if (!text) continue;
    const Result<std::string> value = resp::parse_setting(*find_rule(name)->form, *text);
    if (value) {
      options.settings[name] = *value;
    } else {
      given.refuse(name, value.error().message);
    }
  }
}

void read_expectations(GivenDirectives& given, RedisOptions& options) {
  given.number("databases", 1, redis_databases);
  given.number("timeout", 0, INT32_MAX);
  given.number("tcp-keepalive", 0, INT32_MAX);
  if (given.text("save").value_or("1").find_first_of("0123456789") == std::string::npos &&
      !options.files.is_append_only) {
    options.warnings.emplace_back("an empty 'save' no longer empties the server at a restart; use FLUSHALL for that");
  }
}

}  // namespace

Result<RedisOptions> options_of(const Directives& directives) {
  GivenDirectives given(directives);
  RedisOptions options;
  read_file_options(given, options.files);
  read_password(directives, given, options);
  read_access(given, options);
  read_reporting(given, options);
  read_process(given, options);
  read_value_limit(given, options);
  read_data_limit(given, options);
  read_expectations(given, options);
  const std::string save_points = GivenDirectives::save_points(directives);
  if (!resp::parse_setting({resp::SettingForm::Kind::save_points}, save_points)) {
    given.refuse("save", "it takes pairs of seconds and changes");
  }
  if (!given.problems().empty()) {
    return fail(ErrorCode::invalid_argument,
                "these directives stop the start, and no file was changed:" + given.problems() +
                    "\nHere, Armazém's own flags are variables: --keys is ARMAZEM_KEYS.");
  }
  options.is_tls_off = given.text("tls-port") && !GivenDirectives::has_other_than(directives, "tls-port", "0");
  options.live_settings = GivenDirectives::live_settings(directives);
  // A variable may override these two, and the store knows what holds.
  for (const char* const name : {"maxmemory", "maxmemory-policy"}) options.live_settings.erase(name);
  options.live_settings["save"] = save_points;
  options.ignored = given.ignored_names();
  return options;
}

}  // namespace armazem::drop_in
