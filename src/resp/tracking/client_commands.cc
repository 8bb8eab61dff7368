#include "resp/tracking/client_commands.h"

#include <utility>

#include "core/counter_text.h"
#include "resp/commands/options.h"
#include "resp/limits.h"
#include "resp/session/store_wait.h"
#include "resp/tracking/session_tracking.h"
#include "resp/tracking/tracking_hub.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// The functions of this namespace return the error, if there is one. Libraries know Redis's words.

constexpr std::string_view no_redirect_target = "ERR The client ID you want redirect to does not exist";

std::optional<std::string> parse_tracking_options(Arguments arguments, TrackingOptions& parsed) {
  std::size_t prefix_bytes = 0;
  for (Options options(arguments, 3); options.has_more();) {
    if (options.take_flag("bcast", parsed.is_broadcast) || options.take_flag("noloop", parsed.skips_own_writes))
      continue;
    if (options.take_flag("optin", parsed.opts_in) || options.take_flag("optout", parsed.opts_out)) continue;
    if (const auto prefix = options.take_value("prefix")) {
      prefix_bytes += tracked_key_bytes + prefix->size();
      if (prefix_bytes > tracked_prefixes_bytes_max) return note_refusal(std::string(too_many_prefixes));
      parsed.prefixes.emplace_back(*prefix);
      continue;
    }
    const std::optional<std::string_view> target = options.take_value("redirect");
    if (!target) return std::string(syntax_error);
    if (parsed.redirect != 0) return "ERR A client can only redirect to a single other client";
    const std::optional<std::int64_t> id = parse_counter(*target);
    if (!id || *id <= 0) return std::string(id ? no_redirect_target : not_an_integer);
    parsed.redirect = static_cast<std::uint64_t>(*id);
  }
  return std::nullopt;
}

std::optional<std::string> check_tracking_mode(const TrackingOptions& wanted, const Tracker* present) {
  const auto cannot_switch = [](const std::string& mode) {
    return "ERR You can't switch " + mode +
           " before disabling tracking for this client, and then re-enabling it with a different mode.";
  };
  const TrackingOptions& before = present != nullptr ? present->options() : wanted;
  if (!wanted.is_broadcast && !wanted.prefixes.empty()) return "ERR PREFIX option requires BCAST mode to be enabled";
  if (wanted.is_broadcast != before.is_broadcast) return cannot_switch("BCAST mode on/off");
  if (wanted.is_broadcast && (wanted.opts_in || wanted.opts_out))
    return "ERR OPTIN and OPTOUT are not compatible with BCAST";
  if (wanted.opts_in && wanted.opts_out) return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  if ((wanted.opts_in && before.opts_out) || (wanted.opts_out && before.opts_in))
    return cannot_switch("OPTIN/OPTOUT mode");
  return std::nullopt;
}

std::optional<std::string> check_tracking_prefixes(const TrackingOptions& wanted, const Tracker* present) {
  const auto overlaps = [](std::string_view prefix, const std::string& kind, std::string_view other) {
    return "ERR Prefix '" + excerpt(prefix) + "' overlaps with " + kind + " prefix '" + excerpt(other) +
           "'. Prefixes for a single client must not overlap.";
  };
  Prefixes given;
  for (const std::string& prefix : wanted.prefixes) {
    if (const auto other = present != nullptr ? present->prefixes().overlap(prefix) : std::nullopt) {
      return overlaps(prefix, "an existing", *other);
    }
    if (const auto earlier = given.overlap(prefix)) return overlaps(*earlier, "another provided", prefix);
    given.add(prefix);
  }
  return std::nullopt;
}

Task<std::optional<std::string>> turn_tracking_on(Session& session, const TrackingOptions& options) {
  if (auto error = check_tracking_mode(options, session.tracker.get())) co_return error;
  if (auto error = check_tracking_prefixes(options, session.tracker.get())) co_return error;
  const FeedDemand demand(session.services.feed);
  const Result<void> listening =
      co_await call_store(session, [&](Deadline until) { return session.services.feed.ready(until); });
  if (!listening) co_return store_error(listening.error());
  if (options.redirect == 0) co_return start_tracker(session, session.tracker, options, inbox_of(session));

  Redirects& redirects = session.services.tracking->redirects;
  std::shared_ptr<Inbox> target = co_await redirects.find_here(session, options.redirect);
  if (!target) {
    if (session.services.is_alone) co_return std::string(no_redirect_target);
    const Result<bool> is_served = co_await redirects.ask_others(session, options);
    if (!is_served) co_return store_error(is_served.error());
    if (!*is_served) co_return std::string(no_redirect_target) + "; on a cluster, it must send SUBSCRIBE first";
  }
  co_return start_tracker(session, session.tracker, options, std::move(target));
}

}  // namespace

Task<void> client_tracking(Session& session, Arguments arguments, Reply& reply) {
  TrackingOptions options;
  if (const auto error = parse_tracking_options(arguments, options)) co_return reply.error(*error);
  if (is_word(arguments[2], "off")) {
    session.tracker.reset();
    co_return reply.ok();
  }
  if (!is_word(arguments[2], "on")) co_return reply.error(syntax_error);
  const std::optional<std::string> error = co_await turn_tracking_on(session, options);
  error ? reply.error(*error) : reply.ok();
}

void client_caching(Session& session, Arguments arguments, Reply& reply) {
  if (!session.tracker) {
    return reply.error(
        "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled");
  }
  const bool caches = is_word(arguments[2], "yes");
  if (!caches && !is_word(arguments[2], "no")) return reply.error(syntax_error);
  if (caches && !session.tracker->options().opts_in) {
    return reply.error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
  }
  if (!caches && !session.tracker->options().opts_out) {
    return reply.error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
  }
  session.tracker->make_exception();
  reply.ok();
}

void client_getredir(Session& session, Arguments /*arguments*/, Reply& reply) {
  session.tracker ? reply.integer(session.tracker->options().redirect) : reply.integer(-1);
}

void client_trackinginfo(Session& session, Arguments arguments, Reply& reply) {
  const Tracker* const tracker = session.tracker.get();
  std::vector<std::string_view> words{tracker != nullptr ? "on" : "off"};
  std::vector<std::string_view> prefixes;
  if (tracker != nullptr) {
    const TrackingOptions& options = tracker->options();
    if (options.is_broadcast) words.emplace_back("bcast");
    if (options.opts_in) words.emplace_back("optin");
    if (options.opts_out) words.emplace_back("optout");
    if (options.opts_in && tracker->has_exception()) words.emplace_back("caching-yes");
    if (options.opts_out && tracker->has_exception()) words.emplace_back("caching-no");
    if (options.skips_own_writes) words.emplace_back("noloop");
    if (tracker->has_lost_target()) words.emplace_back("broken_redirect");
    prefixes.assign(tracker->prefixes().all().begin(), tracker->prefixes().all().end());
  }
  reply.map(3);
  reply.bulk("flags");
  reply.set(words.size());
  for (const std::string_view word : words) reply.bulk(word);
  reply.bulk("redirect");
  client_getredir(session, arguments, reply);
  reply.bulk("prefixes");
  reply.array(prefixes.size());
  for (const std::string_view prefix : prefixes) reply.bulk(prefix);
}

}  // namespace armazem::resp
