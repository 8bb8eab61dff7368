// The commands that add, remove and list the entries of a stream.
#include <algorithm>
#include <array>

#include "resp/commands/collections.h"
#include "resp/commands/options.h"
#include "resp/commands/stream_nodes.h"
#include "resp/commands/streams.h"

namespace armazem::resp {
namespace {

constexpr std::uint64_t approximate_trim_limit = 100 * node_entries_max;

// ---- trimming

struct TrimRule {
  std::optional<std::uint64_t> length_max;
  std::optional<StreamId> id_min;
  bool is_approximate = false;
  std::optional<std::uint64_t> limit;  // 0 means none.

  [[nodiscard]] bool is_given() const noexcept { return length_max || id_min; }
};

enum class TrimOption : std::uint8_t { none, taken, refused };

std::optional<std::uint64_t> trim_number_in(Call& call, std::string_view argument, std::string_view option) {
  const std::optional<std::int64_t> number = integer_in(call, argument);
  if (number && *number >= 0) return *number;
  if (number) call.reply.error("ERR The " + std::string(option) + " argument must be >= 0.");
  return std::nullopt;
}

TrimOption take_trim_option(Call& call, Options& options, TrimRule& rule) {
  if (const std::optional<std::string_view> limit = options.take_value("limit")) {
    rule.limit = trim_number_in(call, *limit, "LIMIT");
    return rule.limit ? TrimOption::taken : TrimOption::refused;
  }
  const std::optional<std::string_view> length = options.take_value("maxlen");
  const std::optional<std::string_view> given = length ? length : options.take_value("minid");
  if (!given) return TrimOption::none;
  if (rule.is_given()) {
    call.reply.error("ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
    return TrimOption::refused;
  }
  const bool has_operator = (*given == "~" || *given == "=") && options.has_more();
  const std::string_view threshold = has_operator ? options.take_any() : *given;
  rule.is_approximate = has_operator && *given == "~";
  if (length) {
    rule.length_max = trim_number_in(call, threshold, "MAXLEN");
  } else {
    rule.id_min = id_in(call, threshold);
  }
  return rule.is_given() ? TrimOption::taken : TrimOption::refused;
}

// Returns false if it has answered with an error.
bool check_trim_rule(Call& call, const TrimRule& rule, bool is_required) {
  std::string_view error;
  if (rule.limit.value_or(0) > 0 && !rule.is_given()) {
    error = "LIMIT cannot be used without specifying a trimming strategy";
  } else if (is_required && !rule.is_given()) {
    error = "XTRIM must be called with a trimming strategy";
  } else if (rule.limit && !rule.is_approximate) {
    error = "LIMIT cannot be used without the special ~ option";
  }
  if (!error.empty()) call.reply.error("ERR syntax error, " + std::string(error));
  return error.empty();
}

std::uint64_t count_to_trim(Stream& stream, const TrimRule& rule) {
  const std::uint64_t length = stream.length();
  std::uint64_t count = length - std::min(length, rule.length_max.value_or(length));
  if (rule.id_min) count = stream.ranks_of({*rule.id_min}).first;
  if (!rule.is_approximate || count == 0) return count;
  if (const std::uint64_t limit = rule.limit.value_or(approximate_trim_limit); limit > 0)
    count = std::min(count, limit);
  return count == length ? count : entries_in_whole_nodes(stream, count);
}

void xtrim(Call& call) {
  TrimRule rule;
  for (Options options(call.arguments, 2); options.has_more();) {
    const TrimOption option = take_trim_option(call, options, rule);
    if (option == TrimOption::none) call.reply.error(syntax_error);
    if (option != TrimOption::taken) return;
  }
  auto stream = check_trim_rule(call, rule, true) ? stream_of(call) : std::nullopt;
  if (!stream) return;
  const std::uint64_t count = count_to_trim(*stream, rule);
  stream->trim(count);
  stream->save();
  if (count > 0) call.notify(events::stream, "xtrim");
  call.reply.integer(count);
}

// ---- adding

struct StreamAddition {
  TrimRule trim;
  bool needs_stream = false;
  std::optional<StreamId> id;  // Without one, the time gives it.
  bool has_sequence = true;
  Arguments fields;
};

// Returns false if it has answered with an error.
bool take_new_id(Call& call, std::string_view argument, StreamAddition& addition) {
  if (argument == "*") return true;
  const std::size_t dash = argument.find('-');
  addition.has_sequence = dash == std::string_view::npos || argument.substr(dash) != "-*";
  addition.id = id_in(call, addition.has_sequence ? argument : argument.substr(0, dash));
  return addition.id.has_value();
}

std::optional<StreamAddition> parse_addition(Call& call) {
  StreamAddition addition;
  Options options(call.arguments, 2);
  while (options.has_more()) {
    const TrimOption option = take_trim_option(call, options, addition.trim);
    if (option == TrimOption::refused) return std::nullopt;
    if (option == TrimOption::taken || options.take_flag("nomkstream", addition.needs_stream)) continue;
    if (!take_new_id(call, options.take_any(), addition)) return std::nullopt;
    break;
  }
  if (!check_trim_rule(call, addition.trim, false)) return std::nullopt;
  addition.fields = call.arguments.subspan(options.position());
  if (addition.fields.empty() || addition.fields.size() % 2 != 0) {
    call.reply.error(arity_error("xadd"));
    return std::nullopt;
  }
  if (addition.id == StreamId() && addition.has_sequence) {
    call.reply.error("ERR The ID specified in XADD must be greater than 0-0");
    return std::nullopt;
  }
  return addition;
}

// Returns nullopt if the given id is not above the last one.
std::optional<StreamId> id_of_addition(const StreamAddition& addition, StreamId last, std::uint64_t now_ms) noexcept {
  if (!addition.id) return now_ms > last.ms ? StreamId{now_ms, 0} : last.next();
  StreamId id = *addition.id;
  if (!addition.has_sequence && id.ms == last.ms) id.sequence = last.sequence + 1;  // At its end, this gives 0.
  return id > last ? std::optional(id) : std::nullopt;
}

void xadd(Call& call) {
  const std::optional<StreamAddition> addition = parse_addition(call);
  if (!addition) return;
  auto stream = stream_of(call);
  if (!stream) return;
  if (addition->needs_stream && !stream->exists()) return call.reply.null();
  const StreamId last = stream->state().last_id;
  if (last == highest_stream_id) {
    return call.reply.error("ERR The stream has exhausted the last possible ID, unable to add more items");
  }
  const std::optional<StreamId> id = id_of_addition(*addition, last, call.view.now_ms());
  if (!id) return call.reply.error("ERR The ID specified in XADD is equal or smaller than the target stream top item");
  const std::string fields = encode_fields(addition->fields);
  if (!call.fits(fields.size())) return;
  stream->append({*id, fields});
  const std::uint64_t trimmed = count_to_trim(*stream, addition->trim);
  stream->trim(trimmed);
  stream->save();
  call.notify(events::stream, "xadd");
  if (trimmed > 0) call.notify(events::stream, "xtrim");
  reply_id(call, *id);
}

// ---- other changes

void xdel(Call& call) {
  auto stream = stream_of(call);
  if (!stream) return;
  if (!stream->exists()) return call.reply.integer(0);
  const auto ids = ids_in(call, call.arguments.subspan(2));
  if (!ids || !call.affords(ids->size())) return;
  std::size_t deleted = 0;
  for (const StreamId id : *ids) deleted += stream->erase_entry(id) ? 1 : 0;
  stream->save();
  if (deleted > 0) call.notify(events::stream, "xdel");
  call.reply.integer(deleted);
}

struct NewStreamState {
  StreamId last_id;
  std::optional<std::uint64_t> entries_added;
  StreamId max_deleted_id;  // 0-0 leaves it as it is.
};

std::optional<NewStreamState> parse_new_state(Call& call) {
  const auto refuse = [&call](std::string_view error) {
    call.reply.error(error);
    return std::nullopt;
  };
  const std::optional<StreamId> last_id = id_in(call, call.arguments[2]);
  if (!last_id) return std::nullopt;
  NewStreamState wanted{*last_id, std::nullopt, {}};
  for (Options options(call.arguments, 3); options.has_more();) {
    if (const std::optional<std::string_view> given = options.take_value("entriesadded")) {
      const std::optional<std::int64_t> added = integer_in(call, *given);
      if (!added) return std::nullopt;
      if (*added < 0) return refuse("ERR entries_added must be positive");
      wanted.entries_added = *added;
      continue;
    }
    const std::optional<std::string_view> given = options.take_value("maxdeletedid");
    const std::optional<StreamId> deleted = given ? id_in(call, *given) : refuse(syntax_error);
    if (!deleted) return std::nullopt;
    if (*last_id < *deleted) {
      return refuse("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
    }
    wanted.max_deleted_id = *deleted;
  }
  return wanted;
}

void xsetid(Call& call) {
  const std::optional<NewStreamState> wanted = parse_new_state(call);
  if (!wanted) return;
  auto stream = stream_of(call);
  if (!stream) return;
  if (!stream->exists()) return call.reply.error(no_such_stream);
  const StreamState old = stream->state();
  const std::uint64_t length = stream->length();
  if (wanted->last_id < old.max_deleted_id) {
    return call.reply.error("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id");
  }
  if (length > 0 && wanted->last_id < stream->entry_at(length - 1).value_or(StreamEntry()).id) {
    return call.reply.error("ERR The ID specified in XSETID is smaller than the target stream top item");
  }
  if (wanted->entries_added.value_or(length) < length) {
    return call.reply.error("ERR The entries_added specified in XSETID is smaller than the target stream length");
  }
  stream->set_state({wanted->last_id,
                     wanted->max_deleted_id != StreamId() ? wanted->max_deleted_id : old.max_deleted_id,
                     wanted->entries_added.value_or(old.entries_added)});
  stream->save();
  call.notify(events::stream, "xsetid");
  call.reply.ok();
}

// ---- reading

void xlen(Call& call) {
  if (auto stream = stream_of(call)) call.reply.integer(stream->length());
}

template <Direction direction>
void xrange(Call& call) {
  constexpr bool is_forward = direction == Direction::forward;
  const std::optional<IdRange> ids =
      range_in(call, call.arguments[is_forward ? 2 : 3], call.arguments[is_forward ? 3 : 2]);
  if (!ids) return;
  std::uint64_t count = stream_number_max;
  for (Options options(call.arguments, 4); options.has_more();) {
    const std::optional<std::string_view> given = options.take_value("count");
    if (!given) return call.reply.error(syntax_error);
    const std::optional<std::int64_t> number = integer_in(call, *given);
    if (!number) return;
    count = static_cast<std::uint64_t>(std::max<std::int64_t>(*number, 0));
  }
  auto stream = stream_of(call);
  if (!stream) return;
  if (count == 0 && stream->exists()) return call.reply.null_array();
  const RankRange all = stream->ranks_of(*ids);
  const RankRange some = range_at_end(direction, count, all.count);
  reply_entries(call, *stream, {all.first + some.first, some.count}, direction);
}

constexpr auto stream_entry_rows = std::to_array<Command>({
    {"xadd", -5, one_key(needs::edit), xadd},
    {.name = "xdel", .arity = -3, .keys = one_key(needs::edit), .on_data = xdel, .flags = flags::removes},
    {"xlen", 2, one_key(needs::read), xlen},
    {"xrange", -4, one_key(needs::read), xrange<Direction::forward>},
    {"xrevrange", -4, one_key(needs::read), xrange<Direction::backward>},
    {"xsetid", -3, one_key(needs::edit), xsetid},
    {"xtrim", -4, one_key(needs::edit), xtrim},
});

}  // namespace

std::span<const Command> stream_commands() { return stream_entry_rows; }

}  // namespace armazem::resp
