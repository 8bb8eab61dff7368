// The commands of pub/sub. pubsub/broker.h describes the way of a message.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "algorithms/pattern.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/scan_options.h"
#include "resp/commands/subcommands.h"
#include "resp/limits.h"
#include "resp/permissions.h"
#include "resp/protocol/words.h"
#include "resp/pubsub/broker.h"
#include "resp/pubsub/subscriber.h"
#include "resp/session/store_wait.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// Checking, looking up or listing one name takes the loop about this long.
constexpr std::chrono::nanoseconds channel_name_cost{200};

void spend_turn_on_names(const Session& session, std::size_t names) {
  session.shares.turn().spend(static_cast<std::int64_t>(names) * channel_name_cost);
}

std::string long_channel_error() { return "ERR a channel may have " + std::to_string(channel_bytes_max) + " bytes"; }

bool is_usable_channel(std::string_view channel, Reply& reply) {
  if (channel.size() <= channel_bytes_max) return true;
  reply.error(note_refusal(long_channel_error()));
  return false;
}

// Returns false if it has answered with an error.
bool check_subscriptions(Session& session, SubscriptionKind kind, Arguments names, std::string_view command,
                         Reply& reply) {
  spend_turn_on_names(session, names.size());
  return std::ranges::all_of(names, [&](std::string_view name) {
    if (!(kind == SubscriptionKind::pattern ? is_usable_pattern(name, reply) : is_usable_channel(name, reply)))
      return false;
    const std::optional<std::string_view> guarded = guarded_subscription(kind, name);
    const bool is_allowed = guarded ? session.identity.may(needs::sight, *guarded, command)
                                    : session.identity.may_somewhere(Right::read, command);
    if (!is_allowed) reply.error(no_permission_for_channel);
    return is_allowed;
  });
}

// ---- publishing

// The planner and scripts check the permission.
template <bool is_sharded>
void publish(Call& call) {
  const std::string_view channel = call.arguments[1];
  if (channel.size() > channel_bytes_max) return call.fail_unlike_redis(long_channel_error());
  if (!call.fits(call.arguments[2].size())) return;
  call.view.publish({is_sharded ? ChannelKind::sharded : ChannelKind::plain, channel, call.arguments[2]});
  std::size_t work = 0;
  call.reply.integer(call.broker->receivers(channel, is_sharded, work));
  call.meter.add_work(work);
}

// ---- subscribing

void leave_if_empty(Session& session) {
  if (session.subscriber && session.subscriber->empty()) session.subscriber.reset();
}

// Returns the error, if there is one. It waits for the store and for memory.
Task<std::optional<std::string>> add_subscriptions(Session& session, SubscriptionKind kind, Arguments names,
                                                   std::string_view word) {
  const bool is_admitted = co_await session.subscriber->admit(kind, names);
  if (!is_admitted) co_return session.subscriber->refusal();
  const Result<void> listening =
      co_await call_store(session, [&](Deadline until) { return session.services.feed.ready(until); });
  co_await session.services.broker->catch_up(session.shares.loop_index());
  const MonotonicTime begun = MonotonicClock::now();
  if (listening) session.subscriber->subscribe(kind, names, word);
  session.subscriber->settle_memory();
  session.shares.turn().spend(MonotonicClock::now() - begun);
  co_return listening ? std::nullopt : std::optional(store_error(listening.error()));
}

// A client that has its confirmation gets every later message, and PUBSUB NUMSUB of any process counts it.
template <SubscriptionKind kind>
Task<void> subscribe(Session& session, Arguments arguments, Reply& reply) {
  const std::string word = in_lower_case(arguments[0]);
  if (!check_subscriptions(session, kind, arguments.subspan(1), word, reply)) co_return;
  Broker& broker = *session.services.broker;
  if (!session.subscriber) session.subscriber = std::make_shared<Subscriber>(session);
  const std::optional<std::string> error = co_await add_subscriptions(session, kind, arguments.subspan(1), word);
  if (error) {
    leave_if_empty(session);
    co_return reply.error(*error);
  }
  co_await broker.counts().share(session.deadline());
  session.subscriber->release();
}

template <SubscriptionKind kind>
Task<void> unsubscribe(Session& session, Arguments arguments, Reply& reply) {
  Broker& broker = *session.services.broker;
  co_await broker.catch_up(session.shares.loop_index());
  const MonotonicTime begun = MonotonicClock::now();
  const std::string word = in_lower_case(arguments[0]);
  Subscriber* const subscriber = session.subscriber.get();
  std::vector<std::string> names(arguments.begin() + 1, arguments.end());
  if (names.empty() && subscriber != nullptr)
    names.assign(subscriber->names(kind).begin(), subscriber->names(kind).end());
  // As in Redis, CLIENT REPLY does not silence a confirmation.
  Reply confirmation = session.replies == Replies::on ? reply : Reply(session.outlet->push_buffer(), session.dialect);
  for (std::size_t i = 0; i < std::max<std::size_t>(names.size(), 1); ++i) {
    if (subscriber != nullptr && !names.empty()) subscriber->unsubscribe(kind, names[i]);
    confirmation.push(3);
    confirmation.bulk(word);
    names.empty() ? confirmation.null() : confirmation.bulk(names[i]);
    confirmation.integer(subscriber != nullptr ? subscriber->count_for(kind) : 0);
  }
  leave_if_empty(session);
  session.shares.turn().spend(MonotonicClock::now() - begun);
  if (subscriber != nullptr) co_await broker.counts().share(session.deadline());
}

// ---- PUBSUB

template <SubscriptionKind kind>
Task<void> pubsub_numsub(Session& session, Arguments arguments, Reply& reply) {
  const Arguments channels = arguments.subspan(2);
  if (!check_subscriptions(session, kind, channels, "pubsub", reply)) co_return;
  const Result<std::vector<std::uint64_t>> counts = co_await call_store(
      session, [&](Deadline until) { return session.services.broker->counts().count(kind, channels, until); });
  if (!counts) co_return reply.error(store_error(counts.error()));
  reply.array(2 * channels.size());
  for (std::size_t i = 0; i < channels.size(); ++i) {
    reply.bulk(channels[i]);
    reply.integer((*counts)[i]);
  }
}

// Returns nullopt if it has answered with an error.
std::optional<std::string_view> pattern_of_channels(Arguments arguments, Reply& reply) {
  if (arguments.size() > 3) {
    reply.error("ERR unknown subcommand or wrong number of arguments for '" + excerpt(arguments[1]) +
                "'. Try PUBSUB HELP.");
    return std::nullopt;
  }
  const std::string_view pattern = arguments.size() == 3 ? arguments[2] : "*";
  return is_usable_pattern(pattern, reply) ? std::optional(pattern) : std::nullopt;
}

template <SubscriptionKind kind>
Task<void> pubsub_channels(Session& session, Arguments arguments, Reply& reply) {
  const std::optional<std::string_view> pattern = pattern_of_channels(arguments, reply);
  if (!pattern) co_return;
  if (!session.identity.may_somewhere(Right::read, "pubsub")) co_return reply.error(no_permission_for_channel);
  const Deadline deadline = session.deadline();
  Result<std::vector<std::string>> names =
      co_await call_store(session, [&](Deadline until) { return session.services.broker->counts().list(kind, until); });
  if (!names) co_return reply.error(store_error(names.error()));
  spend_turn_on_names(session, names->size());
  std::vector<std::string> shown;
  std::size_t work = 0;
  for (std::string& name : *names) {
    work += (name.size() + 1) * pattern->size();
    if (work > pattern_steps_max) {
      if (deadline.expired(MonotonicClock::now()))
        co_return reply.error(note_refusal("ERR too many channels for this pattern"));
      co_await others_first(&session.shares.turn());
      work = 0;
    }
    if (may_subscribe(session.identity.api_key(), kind, name) && matches_pattern(*pattern, name))
      shown.push_back(std::move(name));
  }
  reply.array(shown.size());
  for (const std::string& name : shown) reply.bulk(name);
}

Task<void> pubsub_numpat(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (!session.identity.may_somewhere(Right::read, "pubsub")) co_return reply.error(no_permission_for_channel);
  const Result<std::vector<std::string>> patterns = co_await call_store(session, [&](Deadline until) {
    return session.services.broker->counts().list(SubscriptionKind::pattern, until);
  });
  if (!patterns) co_return reply.error(store_error(patterns.error()));
  spend_turn_on_names(session, patterns->size());
  reply.integer(patterns->size());
}

// ---- PUBSUB in scripts

constexpr std::size_t channel_name_work = 256;

void forbid_channel(Call& call, std::string_view name) {
  call.script->forbidden = ScriptContext::Forbidden{needs::sight, std::string(name)};
  call.reply.error(no_permission_for_channel);
}

template <SubscriptionKind kind>
void numsub_in_script(Call& call) {
  const Arguments channels = call.arguments.subspan(2);
  for (const std::string_view channel : channels) {
    if (channel.size() > channel_bytes_max) return call.refuse(long_channel_error());
    if (!may_subscribe(call.script->api_key.get(), kind, channel)) {
      return forbid_channel(call, guarded_subscription(kind, channel).value_or(""));
    }
  }
  call.reply.array(2 * channels.size());
  for (const std::string_view channel : channels) {
    if (!call.spend(channel_name_work)) return;
    call.reply.bulk(channel);
    call.reply.integer(call.script->services->broker->counts().count_in(call.view, kind, channel));
  }
}

// Returns nullopt if the command must stop.
std::optional<std::vector<std::string>> subscribed_names(Call& call, SubscriptionKind kind) {
  if (call.script->api_key && !call.script->api_key->allows_somewhere(Right::read)) {
    forbid_channel(call, "");
    return std::nullopt;
  }
  std::vector<std::string> names = call.script->services->broker->counts().list_in(call.view, kind);
  if (!call.spend(names.size() * channel_name_work)) return std::nullopt;
  return names;
}

template <SubscriptionKind kind>
void channels_in_script(Call& call) {
  const std::optional<std::string_view> pattern = pattern_of_channels(call.arguments, call.reply);
  if (!pattern) return;
  const std::optional<std::vector<std::string>> names = subscribed_names(call, kind);
  if (!names) return;
  std::vector<std::string_view> shown;
  for (const std::string& name : *names) {
    if (!call.spend((name.size() + 1) * pattern->size())) return;
    if (may_subscribe(call.script->api_key.get(), kind, name) && matches_pattern(*pattern, name))
      shown.emplace_back(name);
  }
  call.reply.array(shown.size());
  for (const std::string_view name : shown) call.reply.bulk(name);
}

void numpat_in_script(Call& call) {
  if (const auto patterns = subscribed_names(call, SubscriptionKind::pattern)) call.reply.integer(patterns->size());
}

// ---- the rows

template <SubscriptionKind kind>
constexpr Subcommand channels_row(std::string_view name, std::string_view usage) {
  return {.name = name,
          .arity = -2,
          .usage = usage,
          .exclusive = pubsub_channels<kind>,
          .on_data = channels_in_script<kind>};
}

template <SubscriptionKind kind>
constexpr Subcommand numsub_row(std::string_view name, std::string_view usage) {
  return {
      .name = name, .arity = -2, .usage = usage, .exclusive = pubsub_numsub<kind>, .on_data = numsub_in_script<kind>};
}

constexpr auto pubsub_subcommand_rows = std::to_array<Subcommand>({
    channels_row<SubscriptionKind::channel>("channels", "CHANNELS [<pattern>]"),
    {.name = "numpat", .arity = 2, .usage = "NUMPAT", .exclusive = pubsub_numpat, .on_data = numpat_in_script},
    numsub_row<SubscriptionKind::channel>("numsub", "NUMSUB [<channel> ...]"),
    channels_row<SubscriptionKind::shard>("shardchannels", "SHARDCHANNELS [<pattern>]"),
    numsub_row<SubscriptionKind::shard>("shardnumsub", "SHARDNUMSUB [<channel> ...]"),
});

constexpr Command subscription_row(std::string_view name, int arity, decltype(Command::exclusive) function) {
  return {.name = name, .arity = arity, .exclusive = function, .flags = flags::while_subscribed};
}

constexpr auto pubsub_rows = std::to_array<Command>({
    subscription_row("psubscribe", -2, subscribe<SubscriptionKind::pattern>),
    {.name = "publish", .arity = 3, .on_data = publish<false>, .flags = flags::writes | flags::publishes},
    {.name = "pubsub",
     .arity = -2,
     .exclusive = run_exclusive_subcommand,
     .in_script = run_data_subcommand,
     .flags = flags::runs_when_queued,
     .subcommands = pubsub_subcommand_rows},
    subscription_row("punsubscribe", -1, unsubscribe<SubscriptionKind::pattern>),
    {.name = "spublish", .arity = 3, .on_data = publish<true>, .flags = flags::writes | flags::publishes},
    subscription_row("ssubscribe", -2, subscribe<SubscriptionKind::shard>),
    subscription_row("subscribe", -2, subscribe<SubscriptionKind::channel>),
    subscription_row("sunsubscribe", -1, unsubscribe<SubscriptionKind::shard>),
    subscription_row("unsubscribe", -1, unsubscribe<SubscriptionKind::channel>),
});

}  // namespace

std::span<const Command> pubsub_commands() { return pubsub_rows; }

}  // namespace armazem::resp
