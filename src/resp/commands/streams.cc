#include "resp/commands/streams.h"

#include <algorithm>
#include <charconv>

#include "core/counter_text.h"
#include "core/limits.h"
#include "resp/commands/poll_times.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

constexpr std::size_t stream_id_bytes_max = 127;

// Redis reads these with strtoull, which allows blanks and a sign in front.
std::optional<std::uint64_t> parse_id_part(std::string_view text) noexcept {
  text.remove_prefix(std::min(text.find_first_not_of(" \t\n\v\f\r"), text.size()));
  if (text.starts_with('+') || text == "-0") text.remove_prefix(1);
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  return error == std::errc() && end == text.end() ? std::optional(number) : std::nullopt;
}

std::optional<StreamId> id_or_error(Call& call, std::optional<StreamId> id, std::string_view error) {
  if (!id) call.reply.error(error);
  return id;
}

std::optional<StreamId> end_of_range_in(Call& call, std::string_view argument, bool is_last) {
  const std::uint64_t sequence = is_last ? StreamId::part_max : 0;
  if (!argument.starts_with('(')) return bound_in(call, argument, sequence);
  const std::optional<StreamId> id = parse_stream_id(argument.substr(1), sequence);
  if (!id) return id_or_error(call, id, invalid_stream_id);
  if (is_last) return id_or_error(call, id->previous(), "ERR invalid end ID for the interval");
  return id_or_error(call, id->next(), "ERR invalid start ID for the interval");
}

}  // namespace

// ---- arguments

std::optional<StreamId> parse_stream_id(std::string_view argument, std::uint64_t sequence) {
  if (argument.size() > stream_id_bytes_max) return std::nullopt;
  const std::size_t dash = argument.find('-');
  const std::optional<std::uint64_t> first = parse_id_part(argument.substr(0, dash));
  const std::optional<std::uint64_t> second =
      dash == std::string_view::npos ? sequence : parse_id_part(argument.substr(dash + 1));
  return first && second ? std::optional(StreamId{*first, *second}) : std::nullopt;
}

std::optional<StreamId> id_in(Call& call, std::string_view argument) {
  return id_or_error(call, parse_stream_id(argument), invalid_stream_id);
}

std::optional<std::vector<StreamId>> ids_in(Call& call, Arguments arguments) {
  std::vector<StreamId> ids;
  for (const std::string_view argument : arguments) {
    const std::optional<StreamId> id = id_in(call, argument);
    if (!id) return std::nullopt;
    ids.push_back(*id);
  }
  return ids;
}

std::optional<StreamId> bound_in(Call& call, std::string_view argument, std::uint64_t sequence) {
  if (argument == "-") return StreamId();
  if (argument == "+") return highest_stream_id;
  return id_or_error(call, parse_stream_id(argument, sequence), invalid_stream_id);
}

std::optional<IdRange> range_in(Call& call, std::string_view first, std::string_view last) {
  const std::optional<StreamId> from = end_of_range_in(call, first, false);
  const std::optional<StreamId> to = from ? end_of_range_in(call, last, true) : std::nullopt;
  return from && to ? std::optional(IdRange{*from, *to}) : std::nullopt;
}

std::optional<std::int64_t> integer_in(Call& call, std::string_view argument, std::string_view error) {
  const std::optional<std::int64_t> number = parse_counter(argument);
  if (!number) call.reply.error(error);
  return number;
}

bool name_fits(Call& call, std::string_view name) {
  if (name.size() <= limits::stream_name_bytes_max) return true;
  call.fail_unlike_redis("ERR the name of a group or a consumer may have " +
                         std::to_string(limits::stream_name_bytes_max) + " bytes, but this one has " +
                         std::to_string(name.size()));
  return false;
}

// ---- groups

std::optional<StreamGroup> group_of_command(Call& call, Stream& stream) {
  std::optional<StreamGroup> group = stream.find_group(call.arguments[2]);
  if (!group) call.reply.error(no_key_or_group_error(call.arguments[1], call.arguments[2]));
  return group;
}

std::optional<StreamGroup> group_of_subcommand(Call& call, Stream& stream) {
  std::optional<StreamGroup> group = stream.find_group(call.arguments[3]);
  if (!group) {
    call.reply.error("NOGROUP No such consumer group '" + excerpt(call.arguments[3]) + "' for key name '" +
                     excerpt(call.arguments[2]) + "'");
  }
  return group;
}

std::string no_key_or_group_error(std::string_view key, std::string_view group) {
  return "NOGROUP No such key '" + excerpt(key) + "' or consumer group '" + excerpt(group) + "'";
}

std::string subcommand_syntax_error(std::string_view command, std::string_view subcommand) {
  return "ERR unknown subcommand or wrong number of arguments for '" + excerpt(subcommand) + "'. Try " +
         std::string(command) + " HELP.";
}

bool note_consumer(Call& call, Stream& stream, std::string_view group, std::string_view name, ConsumerUse use,
                   std::size_t key) {
  const std::optional<StreamConsumer> old = stream.find_consumer(group, name);
  if (old && use == ConsumerUse::in_vain) note_empty_poll(call, *old, key);
  if (old && (use == ConsumerUse::named || use == ConsumerUse::in_vain)) return false;
  StreamConsumer consumer = old.value_or(StreamConsumer{std::string(group), std::string(name), 0, std::nullopt});
  consumer.seen_ms = call.view.now_ms();
  if (use == ConsumerUse::active) consumer.active_ms = consumer.seen_ms;
  stream.put_consumer(consumer);
  return !old;
}

std::uint64_t idle_since(const Call& call, std::uint64_t time_ms) noexcept {
  return call.view.now_ms() - std::min(time_ms, call.view.now_ms());
}

// ---- answers

void reply_id(Call& call, StreamId id) { call.reply.bulk(id.text()); }

void reply_entry(Call& call, const StreamEntry& entry) {
  call.reply.array(2);
  reply_id(call, entry.id);
  if (entry.fields.empty()) return call.reply.null_array();
  const std::vector<std::string_view> texts = decode_fields(entry.fields);
  call.reply.array(texts.size());
  for (const std::string_view text : texts) call.reply.bulk(text);
}

// A void pass may find fewer entries than the range has, and a script must still be able to read its answer.
void reply_entries(Call& call, Stream& stream, RankRange ranks, Direction direction) {
  constexpr std::uint64_t elements_of_entry_min = 4;
  if (!call.expects(ranks.count * elements_of_entry_min)) return;
  std::vector<StreamEntry> entries;
  stream.walk_entries(ranks, direction, [&entries](const StreamEntry& entry) {
    entries.push_back(entry);
    return true;
  });
  call.reply.array(entries.size());
  for (const StreamEntry& entry : entries) {
    if (!call.spend()) return;
    reply_entry(call, entry);
  }
}

void reply_entries(Call& call, Stream& stream, std::span<const StreamId> ids) {
  call.reply.array(ids.size());
  for (const StreamId id : ids) {
    if (!call.spend()) return;
    reply_entry(call, stream.find_entry(id).value_or(StreamEntry{id, {}}));
  }
}

void reply_ids(Call& call, std::span<const StreamId> ids) {
  call.reply.array(ids.size());
  for (const StreamId id : ids) reply_id(call, id);
}

}  // namespace armazem::resp
