// XREAD and XREADGROUP.
#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "collections/stream_progress.h"
#include "core/limits.h"
#include "resp/commands/blocking.h"
#include "resp/commands/options.h"
#include "resp/commands/streams.h"

namespace armazem::resp {
namespace {

constexpr std::size_t kept_id_bytes = 2 * sizeof(std::uint64_t);

struct StreamRead {
  std::uint64_t count = stream_number_max;
  bool may_wait = false;
  std::string_view group;
  std::string_view consumer;
  bool has_group = false;
  bool needs_no_ack = false;
  Arguments keys;
  Arguments ids;
};

// The part of the answer that one key has.
struct ServedKey {
  std::size_t key = 0;
  RankRange ranks;
  std::optional<std::vector<StreamId>> history;  // If it is set, it replaces the ranks.
};

// ---- arguments

// It skips the options as `parse_stream_read` does. A group or a consumer may be called "streams".
template <Needs wanted>
void keys_of_stream_read(Arguments arguments, KeyUses& uses) {
  Options options(arguments, 1);
  while (options.take_value("count") || options.take_value("block") || options.take_values("group", 2) ||
         options.take("noack")) {
  }
  if (!options.take("streams")) return;
  const std::size_t rest = arguments.size() - options.position();
  for (std::size_t i = 0; rest % 2 == 0 && i < rest / 2; ++i) uses.push_back({options.position() + i, wanted});
}

// Returns false if it has answered with an error.
bool take_read_option(Call& call, Options& options, bool is_for_group, StreamRead& read) {
  if (const std::optional<std::string_view> timeout = options.take_value("block")) {
    read.may_wait = true;
    return read_timeout_in_milliseconds(call, *timeout);
  }
  if (const std::optional<std::string_view> given = options.take_value("count")) {
    const std::optional<std::int64_t> count = integer_in(call, *given);
    if (count) read.count = *count > 0 ? static_cast<std::uint64_t>(*count) : stream_number_max;
    return count.has_value();
  }
  const std::optional<Arguments> names = options.take_values("group", 2);
  if (names) {
    read.has_group = true;
    read.group = names->front();
    read.consumer = names->back();
  } else if (!options.take_flag("noack", read.needs_no_ack)) {
    call.reply.error(syntax_error);
    return false;
  }
  if (is_for_group) return true;
  call.reply.error("ERR The " + std::string(names ? "GROUP" : "NOACK") +
                   " option is only supported by XREADGROUP. You called XREAD instead.");
  return false;
}

std::optional<StreamRead> parse_stream_read(Call& call, bool is_for_group) {
  const auto refuse = [&call](std::string_view error) {
    call.reply.error(error);
    return std::nullopt;
  };
  StreamRead read;
  Options options(call.arguments, 1);
  while (!options.take("streams")) {
    if (!take_read_option(call, options, is_for_group, read)) return std::nullopt;
  }
  const Arguments rest = call.arguments.subspan(options.position());
  if (rest.empty()) return refuse(syntax_error);
  if (rest.size() % 2 != 0) {
    return refuse(
        is_for_group
            ? "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."
            : "ERR Unbalanced 'xread' list of streams: for each stream key an ID or '$' must be specified.");
  }
  if (is_for_group && !read.has_group) return refuse("ERR Missing GROUP option for XREADGROUP");
  read.keys = rest.first(rest.size() / 2);
  read.ids = rest.last(rest.size() / 2);
  return read;
}

// ---- both commands

RankRange entries_after(Stream& stream, StreamId id, std::uint64_t count_max) {
  const std::optional<StreamId> first = id.next();
  const RankRange ranks = first ? stream.ranks_of({*first}) : RankRange();
  return {ranks.first, std::min(ranks.count, count_max)};
}

// Neither command changes entries, so the ranks are still valid.
void reply_served(Call& call, const StreamRead& read, const std::vector<ServedKey>& served, std::string kept = {}) {
  if (served.empty()) {
    call.reply.null_array();
    if (read.may_wait) wait_for_keys(call, std::move(kept));
    return;
  }
  call.reply.is_resp3() ? call.reply.map(served.size()) : call.reply.array(served.size());
  for (const ServedKey& one : served) {
    if (!call.reply.is_resp3()) call.reply.array(2);
    call.reply.bulk(read.keys[one.key]);
    auto stream = stream_of(call, one.key);
    if (!stream) return;
    one.history ? reply_entries(call, *stream, *one.history) : reply_entries(call, *stream, one.ranks);
  }
}

// ---- without a group

std::optional<StreamId> start_of_read(Call& call, std::string_view given, Stream& stream) {
  if (const std::uint64_t length = given == "+" ? stream.length() : 0; length > 0) {
    const std::optional<StreamEntry> before = length > 1 ? stream.entry_at(length - 2) : std::nullopt;
    return before ? before->id : StreamId();
  }
  if (given == "$" || given == "+") return stream.state().last_id;
  if (given != ">") return id_in(call, given);
  call.reply.error(
      "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.");
  return std::nullopt;
}

// Later tries keep the ids of the first one, because "$" moves on.
void xread(Call& call) {
  const std::optional<StreamRead> read = parse_stream_read(call, false);
  if (!read) return;
  const std::optional<std::string_view> kept = kept_of_last_try(call);
  std::string starts(kept.value_or(""));
  std::vector<ServedKey> served;
  for (std::size_t i = 0; i < read->keys.size(); ++i) {
    // As in Redis, a reader goes on waiting if its key gets another type.
    if (kept && call.entry(i).content_type != stream_content_type) continue;
    auto stream = stream_of(call, i);
    if (!stream) return;
    const std::optional<StreamId> start = kept ? StreamId::of_bytes(kept->substr(i * kept_id_bytes, kept_id_bytes))
                                               : start_of_read(call, read->ids[i], *stream);
    if (!start) return;
    if (!kept) start->append_to(starts);
    const RankRange ranks = entries_after(*stream, *start, read->count);
    if (ranks.count > 0) served.push_back({i, ranks, std::nullopt});
  }
  reply_served(call, *read, served, std::move(starts));
}

// ---- with a group

std::uint64_t room_for_pending(Stream& stream, const StreamRead& read) {
  if (read.needs_no_ack) return stream_number_max;
  const std::uint64_t pending = stream.pending_count({read.group, read.consumer});
  return limits::consumer_pending_max - std::min<std::uint64_t>(pending, limits::consumer_pending_max);
}

// Returns the id after which the consumer's history begins, or the highest id for new entries. Returns nullopt if the
// command must stop.
std::optional<StreamId> check_group_read(Call& call, const StreamRead& read, std::size_t key) {
  const auto refuse = [&call](std::string_view error) {
    call.reply.error(error);
    return std::nullopt;
  };
  auto stream = stream_of(call, key);
  if (!stream) return std::nullopt;
  const std::optional<StreamGroup> group = stream->find_group(read.group);
  if (!group) return refuse(no_key_or_group_error(read.keys[key], read.group) + " in XREADGROUP with GROUP option");
  if (read.ids[key] == "$") {
    return refuse(
        "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by "
        "specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.");
  }
  const std::optional<StreamId> start = read.ids[key] == ">" ? highest_stream_id : id_in(call, read.ids[key]);
  if (start != highest_stream_id || room_for_pending(*stream, read) > 0) return start;
  return refuse("ERR the consumer has " + std::to_string(limits::consumer_pending_max) +
                " pending entries, which is the limit; acknowledge them with XACK, or read with NOACK");
}

RankRange deliver_new_entries(Call& call, Stream& stream, const StreamRead& read) {
  std::optional<StreamGroup> group = stream.find_group(read.group);
  if (!group) return {};
  const RankRange ranks = entries_after(stream, group->last_id, std::min(read.count, room_for_pending(stream, read)));
  if (ranks.count == 0 || (!read.needs_no_ack && !call.affords(ranks.count, delivery_work))) return {};
  std::vector<StreamId> ids;
  stream.walk_entries(ranks, Direction::forward, [&ids](const StreamEntry& entry) {
    ids.push_back(entry.id);
    return true;
  });
  const StreamProgress progress(stream);
  PendingEntry pending{group->name, {}, std::string(read.consumer), call.view.now_ms(), 1};
  for (const StreamId id : ids) {
    if (!call.spend() || call.view.writes_too_much()) return {};
    progress.advance(*group, id);
    pending.id = id;
    if (!read.needs_no_ack) stream.put_pending(pending);
  }
  stream.put_group(*group);
  return ranks;
}

std::vector<StreamId> deliver_history(Call& call, Stream& stream, const StreamRead& read, StreamId first) {
  std::vector<PendingEntry> history;
  stream.walk_pending({read.group, read.consumer}, {first}, read.count, Extent::whole, [&](PendingEntry pending) {
    history.push_back(std::move(pending));
    return call.spend();
  });
  std::vector<StreamId> ids;
  for (PendingEntry& pending : history) {
    if (!call.spend()) break;
    ids.push_back(pending.id);
    if (!stream.find_entry(pending.id)) continue;
    pending.delivered_ms = call.view.now_ms();
    pending.deliveries = std::min(pending.deliveries + 1, stream_number_max);
    stream.put_pending(pending);
  }
  return ids;
}

// Returns false if a limit is exceeded.
bool deliver_from(Call& call, const StreamRead& read, std::size_t key, StreamId start, std::vector<ServedKey>& served) {
  auto stream = stream_of(call, key);
  if (!stream) return false;
  // A waiter that was woken in vain has noted its poll with the first try.
  ConsumerUse use = kept_of_last_try(call) ? ConsumerUse::named : ConsumerUse::in_vain;
  if (const std::optional<StreamId> first = start.next()) {
    std::vector<StreamId> history = deliver_history(call, *stream, read, *first);
    if (!history.empty()) use = ConsumerUse::seen;
    served.push_back({key, {}, std::move(history)});
  } else if (const RankRange ranks = deliver_new_entries(call, *stream, read); ranks.count > 0) {
    use = read.needs_no_ack ? ConsumerUse::seen : ConsumerUse::active;
    served.push_back({key, ranks, std::nullopt});
  }
  const bool is_new = note_consumer(call, *stream, read.group, read.consumer, use, key);
  stream->save();
  if (is_new) call.notify(events::stream, "xgroup-createconsumer", key);
  return call.spend() && !call.view.writes_too_much();
}

void xreadgroup(Call& call) {
  const std::optional<StreamRead> read = parse_stream_read(call, true);
  if (!read || !name_fits(call, read->consumer)) return;
  std::vector<StreamId> starts;
  for (std::size_t i = 0; i < read->keys.size(); ++i) {
    const std::optional<StreamId> start = check_group_read(call, *read, i);
    if (!start) return;
    starts.push_back(*start);
  }
  std::vector<ServedKey> served;
  for (std::size_t i = 0; i < starts.size(); ++i) {
    if (!deliver_from(call, *read, i, starts[i], served)) return;
  }
  if (served.empty()) wait_in_line(call, read->group);
  reply_served(call, *read, served);
}

constexpr auto stream_read_rows = std::to_array<Command>({
    {.name = "xread",
     .arity = -4,
     .on_data = xread,
     .adjust_keys = keys_of_stream_read<needs::read>,
     .flags = flags::blocks | flags::wakes_all},
    {.name = "xreadgroup",
     .arity = -7,
     .on_data = xreadgroup,
     .adjust_keys = keys_of_stream_read<needs::update>,
     .flags = flags::writes | flags::blocks | flags::removes},
});

}  // namespace

std::span<const Command> stream_read_commands() { return stream_read_rows; }

}  // namespace armazem::resp
