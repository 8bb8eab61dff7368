#include "app/redis_server_settings.h"

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "access/password.h"
#include "io/saved_text.h"
#include "io/socket.h"
#include "resp/protocol/request_parser.h"

namespace armazem {
namespace {

using drop_in::BindAddress;

std::string variable_in(char** environment, const std::string& name) {
  for (char** entry = environment; entry != nullptr && *entry != nullptr; ++entry) {
    if (std::string_view(*entry).starts_with(name + "=")) return *entry + name.size() + 1;
  }
  return {};
}

bool is_given(const SettingTexts& texts, const std::string& name) {
  return texts.contains(name) && texts.at(name) != "none" && texts.at(name) != "false";
}

bool may_serve_everybody(const SettingTexts& texts) {
  return texts.contains("without-keys") && texts.at("without-keys") != "false";
}

// Bitnami's images read these files unasked, and any of them may restrict access.
void add_unread_files(const drop_in::Directives& read, std::vector<std::string>& guards) {
  for (const char* const folder : {"redis/etc", "redis/mounted-etc", "valkey/etc", "valkey/mounted-etc"}) {
    std::error_code error;
    std::filesystem::directory_iterator at(std::filesystem::path("/opt/bitnami") / folder, error);
    for (const std::filesystem::directory_iterator end; !error && at != end; at.increment(error)) {
      const std::string file = at->path();
      const auto is_of_file = [&](const drop_in::Directive& one) { return one.place.starts_with(file + ", line"); };
      if (file.ends_with(".conf") && std::ranges::none_of(read, is_of_file)) guards.push_back(file);
    }
  }
}

// Bitnami's images restrict access by these variables, and the official ones ignore them.
void add_ignored_variables(char** environment, std::vector<std::string>& guards) {
  for (const std::string prefix : {"REDIS_", "VALKEY_"}) {
    const auto value = [&](const char* name) { return io::lower_case(variable_in(environment, prefix + name)); };
    const auto is_on = [&](const char* name) {
      return value(name) == "yes" || value(name) == "true" || value(name) == "1";
    };
    const auto is_off = [&](const char* name) { return !value(name).empty() && !is_on(name); };
    for (const char* const name : {"PASSWORD", "ACLFILE", "DISABLE_COMMANDS", "OVERRIDES_FILE"}) {
      if (!value(name).empty()) guards.push_back(prefix + name);
    }
    // They also take each value from the file that NAME_FILE names.
    for (const std::string name : {"PASSWORD", "ACLFILE", "DISABLE_COMMANDS", "OVERRIDES_FILE", "TLS_ENABLED",
                                   "ALLOW_REMOTE_CONNECTIONS", "EXTRA_FLAGS"}) {
      if (!variable_in(environment, prefix + name + "_FILE").empty()) guards.push_back(prefix + name + "_FILE");
    }
    if (is_on("TLS_ENABLED") && !is_off("TLS_AUTH_CLIENTS")) guards.push_back(prefix + "TLS_ENABLED");
    if (is_off("ALLOW_REMOTE_CONNECTIONS")) guards.push_back(prefix + "ALLOW_REMOTE_CONNECTIONS");
  }
  if (!variable_in(environment, "REDIS_EXTRA_FLAGS").empty()) guards.emplace_back("REDIS_EXTRA_FLAGS");
}

// The images of Valkey and of Redis Stack take further arguments from variables.
Result<drop_in::RedisOptions> read_redis_options(std::span<char*> given, char** environment) {
  std::vector<std::string> arguments(given.begin(), given.end());
  for (const std::string name : {"VALKEY_EXTRA_FLAGS", "REDIS_ARGS"}) {
    const auto words = resp::split_inline(variable_in(environment, name));
    if (!words) return fail(ErrorCode::invalid_argument, name + ": a quote is not closed");
    arguments.insert(arguments.end(), words->begin(), words->end());
  }
  Result<drop_in::Directives> directives = drop_in::parse_arguments(arguments);
  if (directives) directives = drop_in::with_included_files(std::move(*directives));
  Result<drop_in::RedisOptions> options = directives ? drop_in::options_of(*directives) : fail(directives.error());
  if (!options) return options;
  add_ignored_variables(environment, options->unkept_guards);
  if (variable_in(environment, image_variable) == "true") add_unread_files(*directives, options->unkept_guards);
  return options;
}

// Without a password, nothing would take the place of a guard that we cannot keep.
Result<void> judge_unkept_guards(RedisServerSettings& redis, bool is_answered) {
  std::string names;
  for (const std::string& guard : redis.unkept_guards) names.append(names.empty() ? "" : ", ").append(guard);
  if (names.empty()) return {};
  const std::string text = "these can restrict who may use Redis, but have no effect here: " + names;
  if (is_answered) {
    redis.warnings.push_back(text);
    return {};
  }
  return fail(ErrorCode::invalid_argument,
              text +
                  ". So everybody could connect. Give a password with --requirepass or ARMAZEM_REDIS_PASSWORD, or keep "
                  "Redis. To serve without one, set ARMAZEM_WITHOUT_KEYS=true");
}

// Resolves names, and leaves out the optional addresses that this machine lacks.
Result<void> choose_addresses(RedisServerSettings& redis, bool only_loopback) {
  bool is_narrowed = false;
  for (const BindAddress& wanted : std::exchange(redis.addresses, {})) {
    const auto found = io::resolve_blocking({wanted.address, 0});
    if (!found && wanted.is_optional) continue;
    if (!found) return fail(Error(found.error()).with_context("bind"));
    std::string address = std::ranges::min(*found, {}, &io::SocketAddress::size).host_text();  // Redis takes IPv4, too.
    if (only_loopback && is_beyond_loopback(address)) {
      is_narrowed = true;
      if (address != "0.0.0.0" && address != "::") continue;
      address = address == "::" ? "::1" : "127.0.0.1";
    }
    if (wanted.is_optional && !io::listen_on(address, 0, false)) continue;
    if (std::ranges::count(redis.addresses, address, &BindAddress::address) == 0) redis.addresses.push_back({address});
  }
  const std::string protection = "protected mode serves only loopback. Set a password, or 'protected-mode no'";
  if (is_narrowed) redis.warnings.push_back(protection);
  if (!redis.addresses.empty()) return {};
  return fail(ErrorCode::invalid_argument,
              "bind: " + (is_narrowed ? protection : "this machine has none of the addresses"));
}

// There is no HTTP unless its port is given.
Result<void> choose_listeners(RedisServerSettings& redis, SettingTexts& texts, bool authenticates) {
  const bool has_port = is_given(texts, "redis-port");
  if (!has_port && !is_given(texts, "redis-socket")) {
    return fail(ErrorCode::invalid_argument, "no client could connect: give a port or a unixsocket");
  }
  if (texts.contains("listen")) redis.addresses = {{texts.at("listen")}};
  const bool exposes_http = texts.contains("port");
  if (!has_port && !exposes_http) redis.addresses = {{"127.0.0.1"}};
  const bool is_protected =
      !authenticates && !may_serve_everybody(texts) && redis.is_protected.value_or(!redis.is_in_image);
  if (auto chosen = choose_addresses(redis, is_protected); !chosen) return chosen;

  const auto open = std::ranges::find_if(redis.addresses, is_beyond_loopback, &BindAddress::address);
  const bool is_open = open != redis.addresses.end();
  if (is_open && !authenticates) {
    redis.warnings.emplace_back("there is no password: everybody who can reach the port can read and write");
    texts["without-keys"] = "true";
  }
  texts["listen"] = exposes_http && is_open ? open->address : "127.0.0.1";
  texts.emplace("port", "0");
  redis.serves_http = exposes_http;
  return {};
}

}  // namespace

Result<void> add_redis_server_settings(std::span<char*> arguments, char** environment, SettingTexts& texts,
                                       Settings& settings) {
  Result<drop_in::RedisOptions> options = read_redis_options(arguments, environment);
  if (!options) return fail(options.error());
  const auto redis = std::make_shared<RedisServerSettings>(RedisServerSettings{
      std::move(*options), variable_in(environment, image_variable) == "true",
      variable_in(environment, incomplete_variable) == "true", variable_in(environment, keep_variable)});
  settings.as_redis = redis;
  if (texts.contains("store") && texts.at("store") != "rocksdb") {
    return fail(ErrorCode::invalid_argument,
                "redis-server has only the embedded store; use 'armazem serve' with --store");
  }
  // `choose_listeners` acts on it, and may replace it, before the table of settings checks it.
  if (may_serve_everybody(texts) && texts.at("without-keys") != "true") {
    return fail(ErrorCode::invalid_argument, "ARMAZEM_WITHOUT_KEYS must be true or false");
  }
  texts.merge(redis->settings);
  texts.insert({{"data", redis->files.folder / "armazem"},
                {"redis-allow-flush", "true"},
                {"connections-per-address", "1000000"}});

  const bool has_own_password = settings.password || is_given(texts, "redis-password-file");
  if (!redis->password.empty()) {
    if (!has_own_password) {
      if (auto usable = Password::validate(redis->password); !usable) {
        return fail(std::move(usable.error()).with_context("requirepass"));
      }
      settings.password = redis->password;
    }
    for (char* const word : arguments) {
      if (std::string_view(word).contains(redis->password)) std::memset(word, '*', std::strlen(word));
    }
  }
  const bool authenticates = has_own_password || settings.password || is_given(texts, "keys");
  // Such a variable is how most services pass the password to their command.
  if (authenticates)
    std::erase_if(redis->unkept_guards, [](const std::string& name) { return name.ends_with("PASSWORD"); });
  if (redis->is_tls_off && !is_given(texts, "tls-certificate")) std::erase(redis->unkept_guards, "tls-auth-clients");
  if (auto judged = judge_unkept_guards(*redis, authenticates || may_serve_everybody(texts)); !judged) return judged;
  return choose_listeners(*redis, texts, authenticates);
}

SettingTexts settings_of_local_redis_server(char** environment) {
  std::filesystem::path store = variable_in(environment, "ARMAZEM_DATA");
  if (store.empty() && variable_in(environment, image_variable) == "true") store = "/data/armazem";
  if (store.empty()) return {};
  SettingTexts texts{{"data", store}};
  if (unsigned port = 0; std::ifstream(store / http_port_file) >> port) texts["port"] = std::to_string(port);
  return texts;
}

}  // namespace armazem
