// XINFO.
#include <algorithm>
#include <array>
#include <utility>

#include "collections/stream_progress.h"
#include "resp/commands/options.h"
#include "resp/commands/poll_times.h"
#include "resp/commands/streams.h"
#include "resp/commands/subcommands.h"

namespace armazem::resp {
namespace {

constexpr std::uint64_t full_info_count_default = 10;

std::optional<Stream> stream_for_info(Call& call) {
  std::optional<Stream> stream = stream_of(call);
  if (!stream || stream->exists()) return stream;
  call.reply.error(no_such_stream);
  return std::nullopt;
}

// ---- one name and its value

template <class Number>
void info_number(Call& call, std::string_view name, Number number) {
  call.reply.bulk(name);
  call.reply.integer(number);
}

template <class Number>
void info_if_known(Call& call, std::string_view name, std::optional<Number> number) {
  call.reply.bulk(name);
  number ? call.reply.integer(*number) : call.reply.null();
}

void info_text(Call& call, std::string_view name, std::string_view text) {
  call.reply.bulk(name);
  call.reply.bulk(text);
}

void info_entry(Call& call, std::string_view name, const std::optional<StreamEntry>& entry) {
  call.reply.bulk(name);
  entry ? reply_entry(call, *entry) : call.reply.null();
}

// ---- groups and consumers

void info_progress(Call& call, const StreamGroup& group, const StreamProgress& progress) {
  info_text(call, "last-delivered-id", group.last_id.text());
  info_if_known(call, "entries-read", group.entries_read);
  info_if_known(call, "lag", progress.lag_of(group));
}

void xinfo_groups(Call& call) {
  auto stream = stream_for_info(call);
  if (!stream || !call.affords(stream->group_count(), delivery_work)) return;
  const StreamProgress progress(*stream);
  const std::vector<StreamGroup> groups = stream->groups();
  call.reply.array(groups.size());
  for (const StreamGroup& group : groups) {
    if (!call.spend()) return;
    call.reply.map(6);
    info_text(call, "name", group.name);
    info_number(call, "consumers", stream->consumer_count(group.name));
    info_number(call, "pending", stream->pending_count({group.name}));
    info_progress(call, group, progress);
  }
}

void xinfo_consumers(Call& call) {
  auto stream = stream_for_info(call);
  if (!stream || !group_of_subcommand(call, *stream)) return;
  const std::string_view group = call.arguments[3];
  if (!call.affords(stream->consumer_count(group), delivery_work)) return;
  const std::vector<StreamConsumer> consumers = stream->consumers(group);
  call.reply.array(consumers.size());
  for (const StreamConsumer& consumer : consumers) {
    if (!call.spend()) return;
    call.reply.map(4);
    info_text(call, "name", consumer.name);
    info_number(call, "pending", stream->pending_count({group, consumer.name}));
    info_number(call, "idle", idle_since(call, last_seen_ms(call, consumer)));
    info_number(call, "inactive",
                consumer.active_ms ? static_cast<std::int64_t>(idle_since(call, *consumer.active_ms)) : -1);
  }
}

// ---- XINFO STREAM. `count` limits each list of entries.

void info_pending(Call& call, Stream& stream, Stream::Holder holder, std::uint64_t count) {
  const std::uint64_t total = stream.pending_count(holder);
  if (!call.expects(std::min(total, count))) return;
  std::vector<PendingEntry> found;
  stream.walk_pending(holder, {}, count, Extent::whole, [&](PendingEntry pending) {
    found.push_back(std::move(pending));
    return call.spend();
  });
  info_number(call, "pel-count", total);
  call.reply.bulk("pending");
  call.reply.array(found.size());
  for (const PendingEntry& pending : found) {
    if (!call.spend()) return;
    call.reply.array(holder.consumer ? 3 : 4);
    reply_id(call, pending.id);
    if (!holder.consumer) call.reply.bulk(pending.consumer);
    call.reply.integer(pending.delivered_ms);
    call.reply.integer(pending.deliveries);
  }
}

void info_full_consumers(Call& call, Stream& stream, std::string_view group, std::uint64_t count) {
  if (!call.affords(stream.consumer_count(group), delivery_work)) return;
  const std::vector<StreamConsumer> consumers = stream.consumers(group);
  call.reply.bulk("consumers");
  call.reply.array(consumers.size());
  for (const StreamConsumer& consumer : consumers) {
    if (!call.spend()) return;
    call.reply.map(5);
    info_text(call, "name", consumer.name);
    info_number(call, "seen-time", last_seen_ms(call, consumer));
    info_number(call, "active-time", consumer.active_ms ? static_cast<std::int64_t>(*consumer.active_ms) : -1);
    info_pending(call, stream, {group, consumer.name}, count);
  }
}

void info_full(Call& call, Stream& stream, const StreamProgress& progress, std::uint64_t count) {
  call.reply.bulk("entries");
  reply_entries(call, stream, {0, std::min(count, stream.length())});
  if (!call.affords(stream.group_count(), delivery_work)) return;
  const std::vector<StreamGroup> groups = stream.groups();
  call.reply.bulk("groups");
  call.reply.array(groups.size());
  for (const StreamGroup& group : groups) {
    if (!call.spend()) return;
    call.reply.map(7);
    info_text(call, "name", group.name);
    info_progress(call, group, progress);
    info_pending(call, stream, {group.name}, count);
    info_full_consumers(call, stream, group.name, count);
  }
}

// Reads FULL and its COUNT.
std::optional<std::uint64_t> parse_full_info(Call& call) {
  Options options(call.arguments, 3);
  const bool is_full = options.take("full");
  const std::optional<std::string_view> given = options.take_value("count");
  if (!is_full || options.has_more()) {
    call.reply.error(subcommand_syntax_error("XINFO", call.arguments[1]));
    return std::nullopt;
  }
  const std::optional<std::int64_t> count = given ? integer_in(call, *given) : -1;
  if (!count) return std::nullopt;
  if (*count < 0) return full_info_count_default;
  return *count == 0 ? stream_number_max : static_cast<std::uint64_t>(*count);
}

void xinfo_stream(Call& call) {
  auto stream = stream_for_info(call);
  if (!stream) return;
  const bool is_full = call.arguments.size() > 3;
  const std::optional<std::uint64_t> count = is_full ? parse_full_info(call) : 0;
  if (!count) return;
  const StreamProgress progress(*stream);
  const std::uint64_t length = stream->length();
  call.reply.map(is_full ? 9 : 10);
  info_number(call, "length", length);
  // There is no radix tree, but clients expect these two.
  info_number(call, "radix-tree-keys", 0);
  info_number(call, "radix-tree-nodes", 0);
  info_text(call, "last-generated-id", stream->state().last_id.text());
  info_text(call, "max-deleted-entry-id", stream->state().max_deleted_id.text());
  info_number(call, "entries-added", stream->state().entries_added);
  info_text(call, "recorded-first-entry-id", progress.first_id().text());
  if (is_full) return info_full(call, *stream, progress, *count);
  info_number(call, "groups", stream->group_count());
  info_entry(call, "first-entry", stream->entry_at(0));
  info_entry(call, "last-entry", length > 0 ? stream->entry_at(length - 1) : std::nullopt);
}

constexpr auto xinfo_rows = std::to_array<Subcommand>({
    {.name = "consumers", .arity = 4, .usage = "CONSUMERS key group", .on_data = xinfo_consumers},
    {.name = "groups", .arity = 3, .usage = "GROUPS key", .on_data = xinfo_groups},
    {.name = "stream", .arity = -3, .usage = "STREAM key [FULL [COUNT count]]", .on_data = xinfo_stream},
});

constexpr auto stream_info_rows = std::to_array<Command>({
    {.name = "xinfo",
     .arity = -2,
     .on_data = run_data_subcommand,
     .adjust_keys = key_of_subcommand<needs::read>,
     .subcommands = xinfo_rows},
});

}  // namespace

std::span<const Command> stream_info_commands() { return stream_info_rows; }

}  // namespace armazem::resp
