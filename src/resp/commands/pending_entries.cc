// The commands that list, acknowledge and claim the pending entries of a consumer group.
#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "core/counter_text.h"
#include "resp/commands/options.h"
#include "resp/commands/streams.h"

namespace armazem::resp {
namespace {

std::uint64_t not_below_zero(std::int64_t number) noexcept {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(number, 0));
}

void xack(Call& call) {
  auto stream = stream_of(call);
  if (!stream) return;
  const std::string_view group = call.arguments[2];
  if (!stream->find_group(group)) return call.reply.integer(0);
  const auto ids = ids_in(call, call.arguments.subspan(3));
  if (!ids || !call.affords(ids->size(), delivery_work)) return;
  std::size_t acknowledged = 0;
  for (const StreamId id : *ids) acknowledged += stream->erase_pending(group, id) ? 1 : 0;
  stream->save();
  call.reply.integer(acknowledged);
}

// ---- XPENDING

void summarize_pending(Call& call, Stream& stream, std::string_view group) {
  const std::uint64_t count = stream.pending_count({group});
  call.reply.array(4);
  call.reply.integer(count);
  if (count == 0) {
    call.reply.null();
    call.reply.null();
    return call.reply.null_array();
  }
  StreamId first;
  stream.walk_pending({group}, {}, 1, Extent::whole, [&first](const PendingEntry& pending) {
    first = pending.id;
    return false;
  });
  reply_id(call, first);
  reply_id(call, stream.last_pending(group).value_or(PendingEntry()).id);
  if (!call.affords(stream.consumer_count(group), delivery_work)) return;
  std::vector<std::pair<std::string, std::uint64_t>> holders;
  for (StreamConsumer& consumer : stream.consumers(group)) {
    const std::uint64_t own = stream.pending_count({group, consumer.name});
    if (own > 0) holders.emplace_back(std::move(consumer.name), own);
  }
  call.reply.array(holders.size());
  for (const auto& [name, own] : holders) {
    call.reply.array(2);
    call.reply.bulk(name);
    call.reply.bulk(std::to_string(own));
  }
}

struct PendingQuery {
  std::uint64_t idle_min_ms = 0;
  IdRange ids;
  std::uint64_t count = 0;
  std::optional<std::string_view> consumer;
};

std::optional<PendingQuery> parse_pending_query(Call& call) {
  constexpr std::size_t arguments_max = 9;
  const auto refuse = [&call] {
    call.reply.error(syntax_error);
    return std::nullopt;
  };
  Arguments rest = call.arguments.subspan(3);
  if (rest.size() < 3 || call.arguments.size() > arguments_max) return refuse();
  PendingQuery query;
  if (is_word(rest[0], "idle")) {
    const std::optional<std::int64_t> idle = integer_in(call, rest[1]);
    if (!idle) return std::nullopt;
    query.idle_min_ms = not_below_zero(*idle);
    rest = rest.subspan(2);
    if (rest.size() < 3) return refuse();
  }
  const std::optional<std::int64_t> count = integer_in(call, rest[2]);
  const std::optional<IdRange> ids = count ? range_in(call, rest[0], rest[1]) : std::nullopt;
  if (!count || !ids) return std::nullopt;
  query.ids = *ids;
  query.count = not_below_zero(*count);
  if (rest.size() > 3) query.consumer = rest[3];
  return query;
}

void list_pending(Call& call, Stream& stream, std::string_view group, const PendingQuery& query) {
  std::vector<PendingEntry> found;
  const auto take = [&](PendingEntry pending) {
    if (idle_since(call, pending.delivered_ms) >= query.idle_min_ms) found.push_back(std::move(pending));
    return found.size() < query.count && call.spend() && call.expects(found.size());
  };
  const bool skips_some = query.idle_min_ms > 0 && query.count > 0;
  stream.walk_pending({group, query.consumer}, query.ids, skips_some ? stream_number_max : query.count,
                      skips_some ? Extent::may_stop_early : Extent::whole, take);
  call.reply.array(found.size());
  for (const PendingEntry& pending : found) {
    if (!call.spend()) return;
    call.reply.array(4);
    reply_id(call, pending.id);
    call.reply.bulk(pending.consumer);
    call.reply.integer(idle_since(call, pending.delivered_ms));
    call.reply.integer(pending.deliveries);
  }
}

void xpending(Call& call) {
  const bool is_summary = call.arguments.size() == 3;
  const std::optional<PendingQuery> query = is_summary ? PendingQuery() : parse_pending_query(call);
  if (!query) return;
  auto stream = stream_of(call);
  if (!stream || !group_of_command(call, *stream)) return;
  const std::string_view group = call.arguments[2];
  is_summary ? summarize_pending(call, *stream, group) : list_pending(call, *stream, group, *query);
}

// ---- claiming

struct ClaimRule {
  std::uint64_t idle_min_ms = 0;
  std::uint64_t delivered_ms = 0;
  std::optional<std::uint64_t> deliveries = {};
  bool only_ids = false;  // Then the claim does not count as a delivery.
};

// Gives pending entries to the consumer that the argument 3 names.
class Claimer {
 public:
  Claimer(Call& call, Stream& stream, const ClaimRule& rule) noexcept : call_(call), stream_(stream), rule_(rule) {}

  [[nodiscard]] const std::vector<StreamId>& deleted() const noexcept { return deleted_; }
  [[nodiscard]] std::size_t changes() const noexcept { return claimed_.size() + deleted_.size(); }
  [[nodiscard]] bool may_go_on() const noexcept { return call_.spend() && !call_.view.writes_too_much(); }

  // A pending entry whose entry is gone is removed instead. One that is forced was not pending before.
  void claim(PendingEntry pending, bool is_forced = false) {
    if (!stream_.find_entry(pending.id)) {
      if (stream_.erase_pending(pending.group, pending.id)) deleted_.push_back(pending.id);
      return;
    }
    if (!is_forced && idle_since(call_, pending.delivered_ms) < rule_.idle_min_ms) return;
    pending.consumer = call_.arguments[3];
    pending.delivered_ms = rule_.delivered_ms;
    const std::uint64_t counted = std::min(pending.deliveries + (rule_.only_ids ? 0 : 1), stream_number_max);
    pending.deliveries = rule_.deliveries.value_or(counted);
    stream_.put_pending(pending);
    claimed_.push_back(pending.id);
  }

  // Answers with the array of what was claimed, and saves the stream.
  void finish() {
    const ConsumerUse use = claimed_.empty() ? ConsumerUse::in_vain : ConsumerUse::active;
    const bool is_new = note_consumer(call_, stream_, call_.arguments[2], call_.arguments[3], use);
    rule_.only_ids ? reply_ids(call_, claimed_) : reply_entries(call_, stream_, claimed_);
    stream_.save();
    if (is_new) call_.notify(events::stream, "xgroup-createconsumer");
  }

 private:
  Call& call_;
  Stream& stream_;
  ClaimRule rule_;
  std::vector<StreamId> claimed_;
  std::vector<StreamId> deleted_;
};

struct ClaimRequest {
  ClaimRule rule;
  std::vector<StreamId> ids = {};
  bool forces = false;
  StreamId last_id = {};
};

// Returns false if it has answered with an error.
bool take_claim_option(Call& call, Options& options, ClaimRequest& request) {
  if (options.take_flag("force", request.forces) || options.take_flag("justid", request.rule.only_ids)) return true;
  if (const std::optional<std::string_view> given = options.take_value("lastid")) {
    const std::optional<StreamId> id = id_in(call, *given);
    request.last_id = id.value_or(StreamId());
    return id.has_value();
  }
  if (const std::optional<std::string_view> given = options.take_value("retrycount")) {
    const auto count = integer_in(call, *given, "ERR Invalid RETRYCOUNT option argument for XCLAIM");
    request.rule.deliveries = count && *count >= 0 ? std::optional<std::uint64_t>(*count) : std::nullopt;
    return count.has_value();
  }
  const std::optional<std::string_view> idle = options.take_value("idle");
  const std::optional<std::string_view> given = idle ? idle : options.take_value("time");
  if (!given) {
    call.reply.error("ERR Unrecognized XCLAIM option '" + excerpt(options.take_any()) + "'");
    return false;
  }
  const std::optional<std::int64_t> ms =
      integer_in(call, *given,
                 idle ? "ERR Invalid IDLE option argument for XCLAIM" : "ERR Invalid TIME option argument for XCLAIM");
  if (!ms) return false;
  // A time before 1970 or in the future counts as now.
  const std::uint64_t now_ms = call.view.now_ms();
  const auto number = static_cast<std::uint64_t>(*ms);
  request.rule.delivered_ms = number > now_ms ? now_ms : idle ? now_ms - number : number;
  return true;
}

std::optional<ClaimRequest> parse_claim(Call& call) {
  const auto idle = integer_in(call, call.arguments[4], "ERR Invalid min-idle-time argument for XCLAIM");
  if (!idle) return std::nullopt;
  ClaimRequest request{{not_below_zero(*idle), call.view.now_ms()}};
  for (const std::string_view argument : call.arguments.subspan(5)) {
    const std::optional<StreamId> id = parse_stream_id(argument);
    if (!id) break;
    request.ids.push_back(*id);
  }
  for (Options options(call.arguments, 5 + request.ids.size()); options.has_more();) {
    if (!take_claim_option(call, options, request)) return std::nullopt;
  }
  return request;
}

void xclaim(Call& call) {
  auto stream = stream_of(call);
  if (!stream) return;
  std::optional<StreamGroup> group = group_of_command(call, *stream);
  const std::optional<ClaimRequest> request = group ? parse_claim(call) : std::nullopt;
  if (!group || !request || !name_fits(call, call.arguments[3])) return;
  if (!call.affords(request->ids.size(), delivery_work)) return;
  if (request->last_id > group->last_id) {
    group->last_id = request->last_id;
    stream->put_group(*group);
  }
  Claimer claimer(call, *stream, request->rule);
  for (const StreamId id : request->ids) {
    if (!claimer.may_go_on()) return;
    if (std::optional<PendingEntry> pending = stream->find_pending(group->name, id)) {
      claimer.claim(std::move(*pending));
    } else if (request->forces) {
      claimer.claim({group->name, id, {}, 0, 1}, true);
    }
  }
  claimer.finish();
}

// XAUTOCLAIM looks at this many pending entries for each that it may claim.
constexpr std::uint64_t looks_per_claim = 10;

struct AutoClaimRequest {
  ClaimRule rule;
  IdRange ids;
  std::uint64_t count = 100;
};

std::optional<AutoClaimRequest> parse_auto_claim(Call& call) {
  constexpr std::int64_t count_max = std::numeric_limits<std::int64_t>::max() / 16;  // It is the limit of Redis.
  const auto idle = integer_in(call, call.arguments[4], "ERR Invalid min-idle-time argument for XAUTOCLAIM");
  const std::optional<IdRange> ids = idle ? range_in(call, call.arguments[5], "+") : std::nullopt;
  if (!idle || !ids) return std::nullopt;
  AutoClaimRequest request{{not_below_zero(*idle), call.view.now_ms()}, *ids};
  for (Options options(call.arguments, 6); options.has_more();) {
    if (options.take_flag("justid", request.rule.only_ids)) continue;
    const std::optional<std::string_view> given = options.take_value("count");
    const std::int64_t count = given ? parse_counter(*given).value_or(0) : 0;
    if (count < 1 || count > count_max) {
      call.reply.error(given ? "ERR COUNT must be > 0" : syntax_error);
      return std::nullopt;
    }
    request.count = static_cast<std::uint64_t>(count);
  }
  return request;
}

void xautoclaim(Call& call) {
  const std::optional<AutoClaimRequest> request = parse_auto_claim(call);
  if (!request) return;
  auto stream = stream_of(call);
  if (!stream || !group_of_command(call, *stream) || !name_fits(call, call.arguments[3])) return;
  // The candidates include one more, which is the cursor of the next call.
  const std::uint64_t looks_max = request->count * looks_per_claim;
  std::vector<PendingEntry> candidates;
  std::uint64_t idle_ones = 0;
  stream->walk_pending({call.arguments[2]}, request->ids, looks_max + 1, Extent::whole, [&](PendingEntry pending) {
    const bool has_enough = idle_ones >= request->count;
    idle_ones += idle_since(call, pending.delivered_ms) >= request->rule.idle_min_ms ? 1 : 0;
    candidates.push_back(std::move(pending));
    return !has_enough && call.spend(Tree::operation_work);
  });
  Claimer claimer(call, *stream, request->rule);
  std::size_t looks = 0;
  for (; looks < std::min(candidates.size(), looks_max) && claimer.changes() < request->count; ++looks) {
    if (!claimer.may_go_on()) return;
    claimer.claim(candidates[looks]);
  }
  call.reply.array(3);
  reply_id(call, looks < candidates.size() ? candidates[looks].id : StreamId());
  claimer.finish();
  reply_ids(call, claimer.deleted());
}

constexpr auto pending_entry_rows = std::to_array<Command>({
    {.name = "xack", .arity = -4, .keys = one_key(needs::edit), .on_data = xack, .flags = flags::follows_up},
    {.name = "xautoclaim",
     .arity = -6,
     .keys = one_key(needs::update),
     .on_data = xautoclaim,
     .flags = flags::follows_up},
    {.name = "xclaim", .arity = -6, .keys = one_key(needs::update), .on_data = xclaim, .flags = flags::follows_up},
    {"xpending", -3, one_key(needs::read), xpending},
});

}  // namespace

std::span<const Command> pending_entry_commands() { return pending_entry_rows; }

}  // namespace armazem::resp
