#include "resp/session_commands/clients.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "core/counter_text.h"
#include "resp/commands/call.h"
#include "resp/commands/options.h"
#include "resp/introspection/introspection.h"
#include "resp/introspection/shown_commands.h"
#include "resp/permissions.h"
#include "resp/pubsub/subscriber.h"
#include "resp/tracking/tracker.h"

namespace armazem::resp {
namespace {

// ---- the line of a connection

std::string local_end_text(const Session& session) {
  return io::HostPort{session.activity.local_host, session.activity.local_port}.text();
}

std::string client_flags(const Session& session) {
  std::string letters;
  if (session.monitor) letters += 'O';
  if (session.subscriber) letters += 'P';
  if (session.multi.is_open()) letters += 'x';
  if (session.activity.is_blocked) letters += 'b';
  if (session.tracker) letters += 't';
  if (session.tracker && session.tracker->has_lost_target()) letters += 'R';
  if (session.tracker && session.tracker->options().is_broadcast) letters += 'B';
  return letters.empty() ? "N" : letters;
}

std::string last_command_text(const Activity& activity) {
  if (activity.command == nullptr) return "NULL";
  std::string text(activity.command->name);
  if (activity.subcommand != nullptr) text.append("|").append(activity.subcommand->name);
  return text;
}

std::string client_line(const Session& session, MonotonicTime now) {
  const auto seconds_since = [now](MonotonicTime time) {
    return std::to_string(std::max<std::int64_t>(0, (now - time) / std::chrono::seconds(1)));
  };
  const auto subscriptions = [&session](SubscriptionKind kind) {
    return std::to_string(session.subscriber ? session.subscriber->names(kind).size() : 0);
  };
  std::string line = "id=" + std::to_string(session.id);
  const auto add = [&line](std::string_view name, std::string_view value) {
    line.append(" ").append(name).append("=").append(value);
  };
  add("addr", peer_text(session));
  add("laddr", local_end_text(session));
  add("fd", std::to_string(session.activity.descriptor));
  add("name", session.name);
  add("age", seconds_since(session.activity.accepted));
  add("idle", seconds_since(session.activity.last_input));
  add("flags", client_flags(session));
  add("db", std::to_string(session.database));
  add("sub", subscriptions(SubscriptionKind::channel));
  add("psub", subscriptions(SubscriptionKind::pattern));
  add("ssub", subscriptions(SubscriptionKind::shard));
  add("multi", session.multi.is_open() ? std::to_string(session.multi.queued()) : "-1");
  add("omem", std::to_string(session.outlet != nullptr ? session.outlet->unsent() : 0));
  add("cmd", last_command_text(session.activity));
  add("user", "default");
  add("api-key", session.identity.owner());
  add("resp", std::to_string(static_cast<int>(session.dialect)));
  add("lib-name", session.library_name);
  add("lib-ver", session.library_version);
  return line + "\n";
}

// ---- filters

// There are no connections of replication, but Redis's tools ask for them.
enum class ClientType : std::uint8_t { normal, pubsub, replication };

// A connection must match all that is set. The texts point into the request.
struct ClientFilter {
  std::set<std::uint64_t> ids;
  std::optional<ClientType> type;
  std::optional<std::string_view> address;
  std::optional<std::string_view> local_address;
  std::optional<std::string_view> api_key;
  std::optional<std::uint64_t> skipped_id;

  [[nodiscard]] bool matches(const Session& session) const {
    const ClientType own_type = session.subscriber ? ClientType::pubsub : ClientType::normal;
    return (ids.empty() || ids.contains(session.id)) && skipped_id != session.id && (!type || type == own_type) &&
           (!api_key || api_key == session.identity.owner()) && (!address || address == peer_text(session)) &&
           (!local_address || local_address == local_end_text(session));
  }

  // These return the error if the argument is wrong.
  [[nodiscard]] std::optional<std::string> take_type(std::string_view name) {
    const bool replicates = is_word(name, "master") || is_word(name, "replica") || is_word(name, "slave");
    if (!replicates && !is_word(name, "normal") && !is_word(name, "pubsub")) {
      return "ERR Unknown client type '" + excerpt(name) + "'";
    }
    type = is_word(name, "pubsub") ? ClientType::pubsub : ClientType::normal;
    if (replicates) type = ClientType::replication;
    return std::nullopt;
  }
  [[nodiscard]] std::optional<std::string> take_id(std::string_view text) {
    const std::int64_t id = parse_counter(text).value_or(0);
    if (id <= 0) return "ERR client-id should be greater than 0";
    ids.insert(static_cast<std::uint64_t>(id));
    return std::nullopt;
  }
  // Every connection has the user `default`. Any other name is the id of an API key.
  [[nodiscard]] std::optional<std::string> take_user(std::string_view name) {
    if (name != "default" && !is_key_id(name)) return "ERR No such user '" + excerpt(name) + "'";
    if (name != "default") api_key = name;
    return std::nullopt;
  }
};

std::optional<std::string> parse_list_filter(Arguments arguments, ClientFilter& filter) {
  if (arguments.size() == 2) return std::nullopt;
  if (arguments.size() == 4 && is_word(arguments[2], "type")) return filter.take_type(arguments[3]);
  if (arguments.size() == 3 || !is_word(arguments[2], "id")) return std::string(syntax_error);
  for (const std::string_view id : arguments.subspan(3)) {
    if (filter.take_id(id)) return "ERR Invalid client ID";
  }
  return std::nullopt;
}

std::optional<std::string> parse_kill_filter(Arguments arguments, std::uint64_t own_id, ClientFilter& filter) {
  filter.skipped_id = own_id;
  std::optional<std::string> error;
  for (Options options(arguments, 2); options.has_more() && !error;) {
    if (const auto id = options.take_value("id")) {
      filter.ids.clear();
      error = filter.take_id(*id);
    } else if (const auto type = options.take_value("type")) {
      error = filter.take_type(*type);
    } else if (const auto user = options.take_value("user")) {
      error = filter.take_user(*user);
    } else if (const auto address = options.take_value("addr")) {
      filter.address = address;
    } else if (const auto local_address = options.take_value("laddr")) {
      filter.local_address = local_address;
    } else {
      const std::string_view skips = options.take_value("skipme").value_or("");
      if (!is_word(skips, "yes") && !is_word(skips, "no")) error = syntax_error;
      filter.skipped_id = is_word(skips, "yes") ? std::optional(own_id) : std::nullopt;
    }
  }
  return error;
}

}  // namespace

void client_info(Session& session, Arguments /*arguments*/, Reply& reply) {
  reply.text(client_line(session, MonotonicClock::now()));
}

// Job libraries find their workers by the names of connections, so every API key sees its own.
Task<void> client_list(Session& session, Arguments arguments, Reply& reply) {
  ClientFilter filter;
  if (const auto error = parse_list_filter(arguments, filter)) co_return reply.error(*error);
  const ApiKey* const api_key = session.identity.api_key();
  if (api_key != nullptr && !api_key->allows_somewhere(Right::admin)) filter.api_key = api_key->id;
  std::map<std::uint64_t, std::string> lines;
  const MonotonicTime now = MonotonicClock::now();
  const ConnectionDirectory::Visitor describe = [&](const Session& one) {
    if (filter.matches(one)) lines.emplace(one.id, client_line(one, now));
  };
  co_await session.services.introspection->connections.visit(describe);
  session.shares.turn().spend(MonotonicClock::now() - now);
  std::string text;
  for (const auto& [id, line] : lines) text += line;
  reply.text(text);
}

Task<void> client_kill(Session& session, Arguments arguments, Reply& reply) {
  if (!session.identity.may_somewhere(Right::admin, "client")) {
    co_return reply.error(no_permission_for_command("client|kill", "'admin'"));
  }
  const bool is_old_form = arguments.size() == 3;
  ClientFilter filter;
  if (is_old_form) {
    filter.address = arguments[2];
  } else if (const auto error = parse_kill_filter(arguments, session.id, filter)) {
    co_return reply.error(*error);
  }
  session.identity.log_operation("client kill");
  std::size_t killed = 0;
  const ConnectionDirectory::Visitor kill = [&](Session& one) {
    if (!filter.matches(one)) return;
    one.activity.is_killed = true;
    one.outlet->end_after_answers();
    ++killed;
  };
  co_await session.services.introspection->connections.visit(kill);
  if (!is_old_form) co_return reply.integer(killed);
  killed > 0 ? reply.ok() : reply.error("ERR No such client");
}

// Libraries stop their own workers with it, so it needs `admin` only for the connections of other API keys.
Task<void> client_unblock(Session& session, Arguments arguments, Reply& reply) {
  if (arguments.size() > 4) co_return reply.error(arity_error("client|unblock"));
  const std::string_view reason = arguments.size() == 4 ? arguments[3] : "timeout";
  if (!is_word(reason, "timeout") && !is_word(reason, "error")) {
    co_return reply.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  }
  const std::optional<std::int64_t> id = parse_counter(arguments[2]);
  if (!id) co_return reply.error(not_an_integer);
  ClientFilter filter;
  filter.ids.insert(static_cast<std::uint64_t>(*id));
  const ApiKey* const api_key = session.identity.api_key();
  if (api_key != nullptr && !api_key->allows_somewhere(Right::admin)) filter.api_key = api_key->id;
  bool has_unblocked = false;
  const ConnectionDirectory::Visitor unblock = [&](Session& one) {
    if (filter.matches(one))
      has_unblocked = one.outlet->unblock(is_word(reason, "error") ? Unblocking::error : Unblocking::timeout);
  };
  co_await session.services.introspection->connections.visit(unblock);
  reply.integer(has_unblocked);
}

}  // namespace armazem::resp
