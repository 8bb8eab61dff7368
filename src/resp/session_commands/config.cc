// CONFIG. It takes a setting that works here, one that cannot change any result, and one that already holds. Any other
// would promise something that this server does not do. config/directives.cc says which is which.
#include "resp/session_commands/config.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "algorithms/pattern.h"
#include "core/redis_names.h"
#include "io/log.h"
#include "resp/commands/call.h"
#include "resp/config/directives.h"
#include "resp/introspection/introspection.h"
#include "resp/limits.h"
#include "resp/permissions.h"
#include "resp/protocol/words.h"
#include "resp/pubsub/broker.h"
#include "resp/session/saver.h"
#include "resp/session/store_wait.h"

namespace armazem::resp {
namespace {

std::string redis_log_level() {
  if (log::enabled(log::Level::debug)) return "debug";
  if (log::enabled(log::Level::info)) return "notice";
  return log::enabled(log::Level::warn) ? "warning" : "nothing";
}

// Only `armazem redis-server` writes the files of Redis.
bool has_effect(std::string_view name, const Services& services) {
  if (name == notification_setting || name == timeout_setting || name == "tcp-keepalive") return true;
  if (name == "maxmemory" || name == "maxmemory-policy") return true;
  return services.saver != nullptr && (name == "save" || name.starts_with("shutdown-on-"));
}

// Returns what was set, and for the settings that clients ask for, what is true here.
SettingValues shown_settings(const Session& session) {
  const Services& services = session.services;
  const IntrospectionOptions& options = services.introspection->options;
  const std::int64_t slow_us = options.slow_time / std::chrono::microseconds(1);
  const DataLimit limit = services.introspection->data_limit();
  SettingValues shown = session.queued_settings;
  shown.merge(services.broker->settings().values());
  shown.insert({
      {"appendfsync", "always"},
      {"appendonly", "yes"},
      {"databases", std::to_string(redis_databases)},
      {"loglevel", redis_log_level()},
      {"maxclients", std::to_string(options.connections_max)},
      {"maxmemory", std::to_string(limit.bytes_max)},
      {"maxmemory-policy", std::string(limit.policy.name)},
      {"notify-keyspace-events", ""},
      {"proto-max-bulk-len", std::to_string(services.value_bytes_max)},
      {"save", ""},
      {"slowlog-log-slower-than", std::to_string(slow_us > 0 ? slow_us : -1)},
      {"slowlog-max-len", std::to_string(slow_commands_max)},
      {"timeout", "0"},
  });
  if (!options.syncs_each_write) shown["appendfsync"] = "everysec";
  if (const Saver* const saver = services.saver) {
    shown.insert({{"dbfilename", saver->state().file_name}, {"dir", saver->state().folder}});
  }
  return shown;
}

// Returns the value of any setting, if that is known.
std::optional<std::string_view> present_value(const Session& session, const SettingValues& shown,
                                              std::string_view name) {
  if (const auto found = shown.find(name); found != shown.end()) return found->second;
  if (name == "requirepass" && !session.services.access.needs_keys()) return "";
  return harmless_value_of(name);
}

std::string failed_setting_error(std::string_view name, std::string_view why) {
  return "ERR CONFIG SET failed (possibly related to argument '" + std::string(name) + "') - " + std::string(why);
}

// The values must have passed their forms.
DataLimit with_changes(DataLimit limit, const SettingValues& changed) {
  if (const auto size = changed.find("maxmemory"); size != changed.end()) {
    limit.bytes_max = parse_memory(size->second).value_or(0);
  }
  if (const auto name = changed.find("maxmemory-policy"); name != changed.end()) {
    limit.policy = eviction_policy_named(name->second).value_or(EvictionPolicy());
  }
  return limit;
}

// Returns the settings to change. Otherwise it has answered with an error.
std::optional<SettingValues> parse_config_set(Session& session, Arguments pairs, Reply& reply) {
  const auto refuse = [&reply](std::string_view error) {
    reply.error(error);
    return std::nullopt;
  };
  if (pairs.size() % 2 != 0) return refuse(syntax_error);
  if (pairs.size() > 2 * names_asked_max) return refuse(arity_error("config|set"));
  const SettingValues shown = shown_settings(session);
  SettingValues changed;
  std::set<std::string> named;
  for (; !pairs.empty(); pairs = pairs.subspan(2)) {
    const std::string given = excerpt(pairs[0]);
    const std::string name = in_lower_case(given);
    const DirectiveRule* const rule = find_rule(name);
    const auto spellings = rule != nullptr ? rule->spellings_of(name) : std::vector<std::string_view>();
    if (spellings.empty()) return refuse("ERR Unknown option or number of arguments for CONFIG SET - '" + given + "'");
    if (!named.insert(name).second) return refuse(failed_setting_error(given, "duplicate parameter"));
    if (rule->form) {
      const Result<std::string> value = parse_setting(*rule->form, pairs[1]);
      if (!value) return refuse(failed_setting_error(name, value.error().message));
      for (const std::string_view spelling : spellings) changed[std::string(spelling)] = *value;
    } else if (!is_same_setting(pairs[1], present_value(session, shown, name))) {
      const std::string_view advice = rule->advice.empty() ? "leave it out" : rule->advice;
      return refuse("ERR CONFIG SET is not supported for this value of '" + name + "': " + std::string(advice));
    }
  }
  const bool wants_each_sync = changed.contains("appendfsync") && changed.at("appendfsync") == "always";
  if (wants_each_sync && !session.services.introspection->options.syncs_each_write) {
    return refuse(failed_setting_error("appendfsync", "the server runs with --sync 1s; start it without that"));
  }
  if (session.services.introspection->options.ledger == nullptr && with_changes({}, changed) != DataLimit()) {
    return refuse(
        "ERR CONFIG SET is not supported for this value of 'maxmemory' or 'maxmemory-policy': only one server "
        "with the embedded store evicts");
  }
  // Redis would write its log now, and later load that. Here it would stay old or missing.
  const bool wants_log = changed.contains("appendonly") && changed.at("appendonly") == "yes";
  if (const Saver* const saver = session.services.saver; wants_log && saver != nullptr && !saver->state().writes_log) {
    return refuse(failed_setting_error("appendonly",
                                       "every write is durable already. To let SAVE write a log for Redis, move any "
                                       "old log away, and start again with --appendonly yes"));
  }
  if (session.identity.may_somewhere(Right::admin, "config")) return changed;
  return refuse(no_permission_for_command("config|set", "'admin'"));
}

// Returns the error if nothing was changed, or if that is unknown.
Task<std::optional<std::string>> change_settings(Session& session, SettingValues changed, RetryUntil retry) {
  session.identity.log_operation("config set");
  LiveSettings& settings = session.services.broker->settings();
  const SettingValues before = settings.values();
  const Result<void> done =
      co_await call_store(session, [&](Deadline until) { return settings.change(changed, until); }, retry);
  if (!done) co_return store_error(done.error());
  if (KeyLedger* const ledger = session.services.introspection->options.ledger) {
    ledger->set_limit(with_changes(ledger->limit(), settings.values()));
  }
  for (const auto& [name, value] : changed) {
    if (before.contains(name) || has_effect(name, session.services)) continue;
    log::info("this setting of CONFIG SET has no effect here", {{"setting", name}});
  }
  co_return std::optional<std::string>();
}

}  // namespace

void config_get(Session& session, Arguments arguments, Reply& reply) {
  const Arguments patterns = arguments.subspan(2);
  if (patterns.size() > names_asked_max) return reply.error(arity_error("config|get"));
  SettingValues all = shown_settings(session);
  // Like the hidden settings of Redis, those that never change appear only under their exact name.
  for (const std::string_view pattern : patterns) {
    const std::string name = in_lower_case(excerpt(pattern));
    if (const auto value = present_value(session, all, name)) all.emplace(name, *value);
  }
  std::vector<std::pair<std::string_view, std::string_view>> settings(all.begin(), all.end());
  std::erase_if(settings, [&](const auto& setting) {
    return std::ranges::none_of(patterns, [&](std::string_view pattern) {
      return matches_pattern(in_lower_case(excerpt(pattern)), setting.first);
    });
  });
  reply.map(settings.size());
  for (const auto& [name, value] : settings) {
    reply.bulk(name);
    reply.bulk(value);
  }
}

Task<void> config_set(Session& session, Arguments arguments, Reply& reply) {
  std::optional<SettingValues> changed = parse_config_set(session, arguments.subspan(2), reply);
  if (!changed) co_return;
  const std::optional<std::string> error =
      co_await change_settings(session, std::move(*changed), RetryUntil::client_closes);
  error ? reply.error(*error) : reply.ok();
}

// The later writes of the EXEC would lack their events.
bool may_queue_config_set(Arguments arguments) {
  return std::ranges::none_of(arguments, [](std::string_view word) { return is_word(word, notification_setting); });
}

void config_set_in_exec(Session& session, Arguments arguments, Reply& reply) {
  std::optional<SettingValues> changed = parse_config_set(session, arguments.subspan(2), reply);
  if (!changed) return;
  changed->merge(session.queued_settings);
  session.queued_settings = std::move(*changed);
  reply.ok();
}

Task<bool> apply_queued_settings(Session& session) {
  SettingValues changed = std::exchange(session.queued_settings, {});
  const std::optional<std::string> error = co_await change_settings(session, std::move(changed), RetryUntil::deadline);
  if (error) log::warn("the settings of an EXEC could not be stored, so it got no answer", {{"error", *error}});
  co_return !error;
}

}  // namespace armazem::resp
