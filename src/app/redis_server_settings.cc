#include "app/redis_server_settings.h"

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "access/password.h"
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
  return directives ? drop_in::options_of(*directives) : fail(directives.error());
}

// Bitnami's images take their password from these variables, and the official ones ignore them.
Result<void> check_no_password_is_meant(char** environment) {
  for (const std::string name : {"REDIS_PASSWORD", "REDIS_PASSWORD_FILE", "VALKEY_PASSWORD", "VALKEY_PASSWORD_FILE",
                                 "REDIS_ACLFILE", "REDIS_EXTRA_FLAGS"}) {
    if (variable_in(environment, name).empty()) continue;
    return fail(ErrorCode::invalid_argument,
                name +
                    " is set, but has no effect, so the server would have no password. Give it with --requirepass or "
                    "ARMAZEM_REDIS_PASSWORD. To serve without one, set ARMAZEM_WITHOUT_KEYS=true");
  }
  return {};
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

// HTTP stays on loopback unless its port is given.
Result<void> choose_listeners(RedisServerSettings& redis, SettingTexts& texts, bool authenticates) {
  const bool has_port = is_given(texts, "redis-port");
  if (!has_port && !is_given(texts, "redis-socket")) {
    return fail(ErrorCode::invalid_argument, "no client could connect: give a port or a unixsocket");
  }
  if (texts.contains("listen")) redis.addresses = {{texts.at("listen")}};
  const bool exposes_http = texts.contains("port");
  if (!has_port && !exposes_http) redis.addresses = {{"127.0.0.1"}};
  const bool is_protected =
      !authenticates && !is_given(texts, "without-keys") && redis.is_protected.value_or(!redis.is_in_image);
  if (auto chosen = choose_addresses(redis, is_protected); !chosen) return chosen;

  const auto open = std::ranges::find_if(redis.addresses, is_beyond_loopback, &BindAddress::address);
  const bool is_open = open != redis.addresses.end();
  if (is_open && !authenticates) {
    redis.warnings.emplace_back("there is no password: everybody who can reach the port can read and write");
    texts["without-keys"] = "true";
  }
  texts["listen"] = exposes_http && is_open ? open->address : "127.0.0.1";
  texts.emplace("port", "0");
  // If only the permissions of a socket guard the data, a port would let in every user of the machine.
  redis.serves_http = has_port || exposes_http || authenticates;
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
      if (std::string_view(word).find(redis->password) != std::string_view::npos)
        std::memset(word, '*', std::strlen(word));
    }
  }
  const bool authenticates = has_own_password || settings.password || is_given(texts, "keys");
  if (!authenticates && !is_given(texts, "without-keys")) {
    if (auto checked = check_no_password_is_meant(environment); !checked) return checked;
  }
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
