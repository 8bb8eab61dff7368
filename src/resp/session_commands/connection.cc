// The handshake, and what else concerns the connection alone.
#include <algorithm>
#include <array>

#include "core/counter_text.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/options.h"
#include "resp/commands/subcommands.h"
#include "resp/introspection/introspection.h"
#include "resp/limits.h"
#include "resp/protocol/redis_version.h"
#include "resp/protocol/words.h"
#include "resp/session/session.h"
#include "resp/session_commands/clients.h"
#include "resp/session_commands/stateless.h"
#include "resp/tracking/client_commands.h"

namespace armazem::resp {
namespace {

void ping(Call& call) {
  if (call.arguments.size() > 2) return call.reply.error(arity_error("ping"));
  call.arguments.size() == 1 ? call.reply.status("PONG") : call.reply.bulk(call.arguments[1]);
}

void ping_as_subscriber(Session& /*session*/, Arguments arguments, Reply& reply) {
  if (arguments.size() > 2) return reply.error(arity_error("ping"));
  reply.array(2);
  reply.bulk("pong");
  reply.bulk(arguments.size() == 1 ? "" : arguments[1]);
}

void echo(Call& call) { call.reply.bulk(call.arguments[1]); }

void select_database(Session& session, Arguments arguments, Reply& reply) {
  const std::optional<int> database = parse_database(arguments[1], reply);
  if (!database) return;
  session.database = *database;
  reply.ok();
}

void select_in_script(Call& call) {
  const std::optional<int> database = parse_database(call.arguments[1], call.reply);
  if (!database) return;
  call.database = *database;
  call.reply.ok();
}

void quit(Session& session, Arguments /*arguments*/, Reply& reply) {
  session.quits = true;
  session.subscriber.reset();
  session.monitor.reset();
  reply.ok();
}

void reset(Session& session, Arguments /*arguments*/, Reply& reply) {
  session.reset();
  reply.status("RESET");
}

// There are no replicas to read from, so either changes nothing, as on a primary of Redis.
void read_from_anywhere(Arguments /*arguments*/, Reply& reply) { reply.ok(); }

// The password is the API key. The user's name means nothing.
void auth(Session& session, Arguments arguments, Reply& reply) {
  if (arguments.size() > 3) return reply.error(syntax_error);
  // Redis refuses only this form, and clients look for its words.
  if (arguments.size() == 2 && !session.services.access.needs_keys()) {
    return reply.error(
        "ERR AUTH <password> called without any password configured for the default user. Are you sure your "
        "configuration is correct?");
  }
  if (const auto error = session.authenticate(arguments.back())) return reply.error(*error);
  reply.ok();
}

// ---- CLIENT and HELLO

// Returns false if it has answered with an error, which begins with `subject`.
bool check_client_name(std::string_view name, std::string_view subject, Reply& reply) {
  const bool is_plain = std::ranges::all_of(name, [](char c) { return c > ' ' && c <= '~'; });
  if (is_plain && name.size() <= client_name_bytes_max) return true;
  reply.error("ERR " + std::string(subject) +
              (is_plain ? " cannot have more than " + std::to_string(client_name_bytes_max) + " bytes."
                        : " cannot contain spaces, newlines or special characters."));
  return false;
}

void client_setinfo(Session& session, Arguments arguments, Reply& reply) {
  const bool is_name = is_word(arguments[2], "lib-name");
  if (!is_name && !is_word(arguments[2], "lib-ver")) {
    return reply.error("ERR Unrecognized option '" + excerpt(arguments[2]) + "'");
  }
  if (!check_client_name(arguments[3], arguments[2], reply)) return;
  (is_name ? session.library_name : session.library_version) = arguments[3];
  reply.ok();
}

void client_getname(Session& session, Arguments /*arguments*/, Reply& reply) {
  session.name.empty() ? reply.null() : reply.bulk(session.name);
}

void client_id(Session& session, Arguments /*arguments*/, Reply& reply) { reply.integer(session.id); }

void client_setname(Session& session, Arguments arguments, Reply& reply) {
  if (!check_client_name(arguments[2], "Client names", reply)) return;
  session.name = arguments[2];
  reply.ok();
}

// NO-EVICT concerns `maxmemory-clients`, which is always off. NO-TOUCH holds as long as nothing is evicted.
void client_switch(Session& session, Arguments arguments, Reply& reply) {
  const bool evicts = session.services.introspection->data_limit().evicts();
  if (evicts && is_word(arguments[1], "no-touch") && is_word(arguments[2], "on")) {
    return reply.error("ERR NO-TOUCH is not supported while keys are evicted: each read counts as a use");
  }
  is_word(arguments[2], "on") || is_word(arguments[2], "off") ? reply.ok() : reply.error(syntax_error);
}

Task<void> client_reply(Session& session, Arguments arguments, Reply& reply) {
  if (is_word(arguments[2], "on")) {
    session.replies = Replies::on;
  } else if (is_word(arguments[2], "off")) {
    session.replies = Replies::off;
  } else if (!is_word(arguments[2], "skip")) {
    co_return reply.error(syntax_error);
  } else if (session.replies != Replies::off) {
    session.replies = Replies::skip_two;
  }
  reply.ok();
}

constexpr auto client_rows = std::to_array<Subcommand>({
    {"caching", 3, "CACHING YES|NO", client_caching},
    {"getname", 2, "GETNAME", client_getname},
    {"getredir", 2, "GETREDIR", client_getredir},
    {"id", 2, "ID", client_id},
    {"info", 2, "INFO", client_info},
    {"kill", -3, "KILL <ip:port> | [ID <id>] [TYPE <type>] [USER <api-key>] [ADDR|LADDR <ip:port>] [SKIPME YES|NO]",
     nullptr, client_kill},
    {"list", -2, "LIST [TYPE <type> | ID <id> ...]", nullptr, client_list},
    {"no-evict", 3, "NO-EVICT ON|OFF", client_switch},
    {"no-touch", 3, "NO-TOUCH ON|OFF", client_switch},
    {"reply", 3, "REPLY ON|OFF|SKIP", nullptr, client_reply},
    {"setinfo", 4, "SETINFO LIB-NAME|LIB-VER <value>", client_setinfo, nullptr, flags::changes_connection},
    {"setname", 3, "SETNAME <name>", client_setname, nullptr, flags::changes_connection},
    {"tracking", -3, "TRACKING ON|OFF [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN|OPTOUT] [NOLOOP]", nullptr,
     client_tracking},
    {"trackinginfo", 2, "TRACKINGINFO", client_trackinginfo},
    {"unblock", -3, "UNBLOCK <id> [TIMEOUT|ERROR]", nullptr, client_unblock},
});

void describe_server(const Session& session, Reply& reply) {
  constexpr std::size_t facts = 7;
  const auto fact = [&reply](std::string_view name, std::string_view text) {
    reply.bulk(name);
    reply.bulk(text);
  };
  reply.map(facts);
  fact("server", "redis");
  fact("version", redis_version);
  reply.bulk("proto");
  reply.integer(static_cast<int>(session.dialect));
  reply.bulk("id");
  reply.integer(session.id);
  fact("mode", "standalone");
  fact("role", "master");
  reply.bulk("modules");
  reply.array(0);
}

void hello(Session& session, Arguments arguments, Reply& reply) {
  const auto version = arguments.size() > 1 ? parse_counter(arguments[1]) : static_cast<int>(session.dialect);
  if (!version) return reply.error("ERR Protocol version is not an integer or out of range");
  if (*version != 2 && *version != 3) return reply.error("NOPROTO unsupported protocol version");
  std::optional<std::string_view> password;
  std::optional<std::string_view> name;
  for (Options options(arguments, 2); options.has_more();) {
    if (const auto user_and_password = options.take_values("auth", 2)) {
      password = user_and_password->back();
    } else if (const auto given = options.take_value("setname")) {
      name = given;
    } else {
      return reply.error("ERR Syntax error in HELLO option '" + excerpt(options.take_any()) + "'");
    }
  }
  if (name && !check_client_name(*name, "Client names", reply)) return;
  if (const auto error = password ? session.authenticate(*password) : std::nullopt) return reply.error(*error);
  if (!session.identity.is_authenticated()) {
    return reply.error(
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> "
        "<pass> option can be used to authenticate the client and select the RESP protocol version at the same time");
  }
  if (name) session.name = *name;
  session.dialect = static_cast<Dialect>(*version);
  reply.switch_to(session.dialect);
  describe_server(session, reply);
}

constexpr Flags signs_in = flags::before_auth | flags::changes_api_key | flags::not_in_multi;
constexpr Flags always_runs = flags::before_auth | flags::not_queued | flags::while_subscribed;

constexpr auto connection_rows = std::to_array<Command>({
    {.name = "auth", .arity = -2, .on_session = auth, .flags = signs_in},
    {.name = "client", .arity = -2, .on_session = run_subcommand, .subcommands = client_rows},
    {.name = "echo", .arity = 2, .on_data = echo},
    {.name = "hello", .arity = -1, .on_session = hello, .flags = signs_in},
    {.name = "ping",
     .arity = -1,
     .on_data = ping,
     .on_subscriber = ping_as_subscriber,
     .flags = flags::while_subscribed},
    {.name = "quit", .arity = -1, .on_session = quit, .flags = always_runs},
    stateless_command<read_from_anywhere>("readonly", 1),
    stateless_command<read_from_anywhere>("readwrite", 1),
    {.name = "reset", .arity = 1, .on_session = reset, .flags = always_runs | flags::changes_api_key},
    {.name = "select",
     .arity = 2,
     .on_session = select_database,
     .in_script = select_in_script,
     .flags = flags::changes_connection},
});

}  // namespace

std::span<const Command> connection_commands() { return connection_rows; }

}  // namespace armazem::resp
