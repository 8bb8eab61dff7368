#include "app/environment.h"

#include <algorithm>
#include <string_view>

#include "app/redis_server_settings.h"
#include "cli/client.h"
#include "cli/command.h"

namespace armazem {
namespace {

constexpr std::string_view variable_prefix = "ARMAZEM_";

// Kubernetes gives each pod variables for each service of its namespace: for a service armazem-api,
// ARMAZEM_API_SERVICE_HOST, …_SERVICE_PORT[_NAME], …_PORT=tcp://… and …_PORT_8000_TCP[_ADDR|_PORT|_PROTO].
bool describes_a_service(std::string_view name, std::string_view value) {
  if (name.ends_with("_SERVICE_HOST") || name.contains("_SERVICE_PORT")) return true;
  if (name.ends_with("_PORT") &&
      (value.starts_with("tcp://") || value.starts_with("udp://") || value.starts_with("sctp://"))) {
    return true;
  }
  constexpr std::string_view port = "_PORT_";
  const std::size_t at = name.rfind(port);
  if (at == std::string_view::npos) return false;
  const std::size_t digits = at + port.size();
  const std::size_t end = name.find_first_not_of("0123456789", digits);
  if (end == digits || end == std::string_view::npos) return false;
  const std::string_view rest = name.substr(end);
  return rest.starts_with("_TCP") || rest.starts_with("_UDP") || rest.starts_with("_SCTP");
}

// The variable of clients that `name` was probably meant to be; empty: none.
std::string meant_for_clients(std::string_view name) {
  const std::string word(name.substr(variable_prefix.size()));
  for (const std::string_view address : {"ADDR", "ADDRESS", "BASE_URL", "ENDPOINT", "HOST", "SERVER"}) {
    if (word == address) return "ARMAZEM_URL";
  }
  std::vector<std::string> known;
  for (const cli::ClientVariable& variable : cli::client_variables) {
    known.emplace_back(variable.name.substr(variable_prefix.size()));
  }
  const std::string meant = cli::closest(word, known);
  return meant.empty() ? meant : std::string(variable_prefix) + meant;
}

// A server refuses the variables of clients: somebody may believe that ARMAZEM_API_KEY protects it.
Result<void> check_client_variable(const std::string& name, std::string_view value, Command command,
                                   std::vector<std::string>& warnings) {
  if (command != Command::serve && command != Command::worker && command != Command::doctor) return {};
  const std::string about = name + " is only for client commands (armazem get, put, …)";
  if (name == "ARMAZEM_URL" && (value.starts_with("http://") || value.starts_with("https://"))) {
    warnings.push_back(about + "; --listen and --port set the address of a server");
    return {};
  }
  return fail(ErrorCode::invalid_argument,
              about + ". Unset it for a server. 'armazem settings' lists the variables of servers");
}

// A misspelt setting may leave a server open. A client has few variables, so it can tell which are misspelt.
Result<void> check_unknown_variable(const std::string& name, Command command, std::vector<std::string>& warnings) {
  std::string about = "unknown environment variable " + name;
  if (command != Command::client && command != Command::bench) {
    about += "; 'armazem settings' lists those of servers, and 'armazem get --help' those of clients. ";
    return fail(ErrorCode::invalid_argument, about.append(changelog_hint));
  }
  const std::string meant = meant_for_clients(name);
  if (!meant.empty()) return fail(ErrorCode::invalid_argument, about + ". Did you mean " + meant + "?");
  warnings.push_back(about + " has no effect");
  return {};
}

}  // namespace

Result<SettingTexts> read_environment(char** environment, Command command, std::vector<std::string>& warnings) {
  const auto settings = all_settings();
  SettingTexts values;
  for (char** entry = environment; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view text(*entry);
    const std::string name(text.substr(0, text.find('=')));
    const std::string_view value = text.substr(std::min(text.size(), name.size() + 1));
    if (name == password_variable) {
      values[name] = value;
      continue;
    }
    // Images and installers keep the version of a program in such a variable.
    if (!name.starts_with(variable_prefix) || name == "ARMAZEM_VERSION" || describes_a_service(name, value)) continue;
    if (std::ranges::count(redis_server_variables, name) > 0) continue;
    const auto setting = std::ranges::find(settings, name, [](const Setting& s) { return environment_name(s.name); });
    if (setting != settings.end() || name == "ARMAZEM_CONFIG") {
      values[std::string(setting != settings.end() ? setting->name : "config")] = value;
      continue;
    }
    const bool of_clients = std::ranges::count(cli::client_variables, name, &cli::ClientVariable::name) > 0;
    const Result<void> checked = of_clients ? check_client_variable(name, value, command, warnings)
                                            : check_unknown_variable(name, command, warnings);
    if (!checked) return fail(checked.error());
  }
  return values;
}

}  // namespace armazem
