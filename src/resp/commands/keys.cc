// Commands for keys of any type: deleting, renaming, their size and their expiry.
#include <algorithm>
#include <array>
#include <utility>

#include "collections/any_shape.h"
#include "collections/member_walk.h"
#include "collections/members.h"
#include "core/counter_text.h"
#include "core/redis_names.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/options.h"
#include "resp/commands/subcommands.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

constexpr std::string_view same_object = "ERR source and destination objects are the same";

// A key that does not exist gets no tombstone: a cache is asked to delete many of those.
void del(Call& call) {
  std::size_t deleted = 0;
  for (std::size_t i = 0; i < call.key_count(); ++i) {
    deleted += call.entry(i).live ? 1 : 0;
    call.remove_key(i);
  }
  call.reply.integer(deleted);
}

void exists(Call& call) {
  std::size_t found = 0;
  for (std::size_t i = 0; i < call.key_count(); ++i) found += call.entry(i).live ? 1 : 0;
  call.reply.integer(found);
}

void type(Call& call) {
  const Call::Entry found = call.entry();
  call.reply.status(found.live ? row_of(shape_of(found.content_type)).name : "none");
}

// ---- size

constexpr std::size_t size_samples_default = 5;  // as in Redis
constexpr std::size_t size_samples_max = 1'000;
constexpr std::size_t size_samples_bytes_max = 1'000'000;

// Returns nullopt if it has answered with an error.
std::optional<std::size_t> parse_size_samples(Call& call) {
  std::size_t samples = size_samples_default;
  for (Options options(call.arguments, 3); options.has_more();) {
    const std::optional<std::int64_t> count = options.take_value("samples") ? call.integer(options.position() - 1) : -1;
    if (!count) return std::nullopt;
    if (*count < 0) {
      call.reply.error(syntax_error);
      return std::nullopt;
    }
    samples = *count == 0 ? size_samples_max : std::min(static_cast<std::size_t>(*count), size_samples_max);
  }
  return samples;
}

// The members of a paged collection are taken to be as large as its first ones.
std::uint64_t estimated_member_bytes(Call& call, std::size_t samples) {
  const WalkRequest request{.members_max = samples, .bytes_max = size_samples_bytes_max, .only_entries = true};
  const std::optional<WalkedMembers> first = walk_members(call.view, call.key(0), request);
  if (!first) call.view.workspace().note(Obstacle::damaged);
  return first && !first->members.empty() ? first->bytes * first->count / first->members.size() : 0;
}

void memory_usage(Call& call) {
  const std::optional<std::size_t> samples = parse_size_samples(call);
  if (!samples) return;
  const Call::Entry found = call.entry();
  if (!found.live) return call.reply.null();
  const std::uint64_t bytes =
      found.form == ValueForm::paged ? estimated_member_bytes(call, *samples) : found.bytes.size();
  if (call.spend()) call.reply.integer(call.arguments[2].size() + bytes);
}

constexpr auto memory_rows = std::to_array<Subcommand>({
    {.name = "usage", .arity = -3, .usage = "USAGE key [SAMPLES count]", .on_data = memory_usage},
});

// ---- OBJECT

// The names are those of this store's forms. Redis's names would promise its sizes and costs.
void object_encoding(Call& call) {
  const Call::Entry found = call.entry();
  if (!found.live) return call.reply.null();
  if (shape_of(found.content_type) == Shape::string) return call.reply.bulk("raw");
  call.reply.bulk(found.form == ValueForm::paged ? "paged" : "flat");
}

void object_refcount(Call& call) { call.entry().live ? call.reply.integer(1) : call.reply.null(); }

// The time since the last write would not do: tools delete keys that seem idle.
void object_access(Call& call) {
  if (!call.entry().live) return call.reply.null();
  constexpr std::string_view error = "ERR Armazem keeps no idle time and no access frequency for a key";
  // By default, Redis has no frequency either.
  is_word(call.arguments[1], "freq") ? call.reply.error(error) : call.decline(error);
}

constexpr auto object_rows = std::to_array<Subcommand>({
    {.name = "encoding", .arity = 3, .usage = "ENCODING <key>", .on_data = object_encoding},
    {.name = "freq", .arity = 3, .on_data = object_access},
    {.name = "idletime", .arity = 3, .on_data = object_access},
    {.name = "refcount", .arity = 3, .usage = "REFCOUNT <key>", .on_data = object_refcount},
});

// ---- from the first key to the second

// The copy gets its own pages, so this takes time for each member.
void copy_pages(Call& call) {
  const Call::Entry source = call.entry(0);
  const Shape shape = shape_of(source.content_type);
  const std::optional<std::uint64_t> count = count_of_page_entries(source.bytes);
  if (!count) return call.view.workspace().note(Obstacle::damaged);
  if (!call.affords(*count)) return;
  // The order of names does not matter here.
  Collection members =
      is_ordered_by_name(shape) ? Members(call.view, call.key(0), shape).all() : all_members(call.view, call.key(0));
  if (!call.spend() || !add_members(call.view, call.key(1), shape, std::move(members), Container::Start::empty)) return;
  if (call.entry(1).live) call.view.set_expiry(call.key(1), source.expires_at_ms);
}

void copy_value(Call& call) {
  const Call::Entry source = call.entry(0);
  if (source.form == ValueForm::paged) return copy_pages(call);
  call.meter.add_work(source.bytes.size());
  call.view.put(call.key(1), source.value(), source.expires_at_ms, Call::Write::replacement);
}

void move_value(Call& call, std::string_view source_event, std::string_view target_event) {
  call.meter.add_work(call.entry(0).bytes.size());
  call.view.move(call.key(0), call.key(1));
  call.notify(events::generic, source_event, 0);
  call.notify(events::generic, target_event, 1);
}

void rename(Call& call) {
  if (!call.entry(0).live) return call.reply.error("ERR no such key");
  if (!call.names_one_key_twice()) move_value(call, "rename_from", "rename_to");
  call.reply.ok();
}

void renamenx(Call& call) {
  if (!call.entry(0).live) return call.reply.error("ERR no such key");
  const bool is_free = !call.entry(1).live;
  if (is_free) move_value(call, "rename_from", "rename_to");
  call.reply.integer(is_free);
}

std::optional<int> database_or_none(std::string_view argument) noexcept {
  const std::int64_t number = parse_counter(argument).value_or(-1);
  return number >= 0 && number < redis_databases ? std::optional(static_cast<int>(number)) : std::nullopt;
}

void keys_of_copy(Arguments arguments, KeyUses& uses) {
  for (Options options(arguments, 3); options.has_more();) {
    if (const auto database = options.take_value("db")) {
      uses.back().database = database_or_none(*database);
    } else {
      options.take_any();
    }
  }
}

void copy(Call& call) {
  bool replaces = false;
  for (Options options(call.arguments, 3); options.has_more();) {
    if (options.take_flag("replace", replaces)) continue;
    const std::optional<std::string_view> database = options.take_value("db");
    if (!database) return call.reply.error(syntax_error);
    if (!parse_database(*database, call.reply)) return;
  }
  if (call.names_one_key_twice()) return call.reply.error(same_object);
  const bool copies = call.entry(0).live && (replaces || !call.entry(1).live);
  if (copies) {
    copy_value(call);
    call.notify(events::generic, "copy_to", 1);
  }
  call.reply.integer(copies);
}

void keys_of_move(Arguments arguments, KeyUses& uses) {
  uses.push_back({1, needs::write, database_or_none(arguments[2])});
}

void move_to_database(Call& call) {
  const std::optional<int> database = parse_database(call.arguments[2], call.reply);
  if (!database) return;
  if (*database == call.database) return call.reply.error(same_object);
  const bool moves = call.entry(0).live && !call.entry(1).live;
  if (moves) move_value(call, "move_from", "move_to");
  call.reply.integer(moves);
}

// ---- expiry

struct ExpireOptions {
  bool if_none = false;
  bool if_any = false;
  bool if_later = false;
  bool if_earlier = false;

  // A key without an expiry counts as one that expires later than all.
  [[nodiscard]] bool allow(std::optional<std::uint64_t> old_ms, std::int64_t new_ms) const noexcept {
    if (!old_ms) return !if_any && !if_later;
    return !if_none && (!if_later || std::cmp_greater(new_ms, *old_ms)) &&
           (!if_earlier || std::cmp_less(new_ms, *old_ms));
  }
};

std::optional<ExpireOptions> parse_expire_options(Call& call) {
  const auto refuse = [&call](const std::string& error) {
    call.reply.error(error);
    return std::nullopt;
  };
  ExpireOptions options;
  for (Options given(call.arguments, 3); given.has_more();) {
    const bool is_known = given.take_flag("nx", options.if_none) || given.take_flag("xx", options.if_any) ||
                          given.take_flag("gt", options.if_later) || given.take_flag("lt", options.if_earlier);
    if (!is_known) return refuse("ERR Unsupported option " + excerpt(given.take_any()));
  }
  if (options.if_none && (options.if_any || options.if_later || options.if_earlier)) {
    return refuse("ERR NX and XX, GT or LT options at the same time are not compatible");
  }
  if (options.if_later && options.if_earlier)
    return refuse("ERR GT and LT options at the same time are not compatible");
  return options;
}

template <Call::TimeUnit unit>
void expire(Call& call) {
  const auto options = parse_expire_options(call);
  const auto time_ms = options ? call.expiry(2, unit, false) : std::nullopt;
  if (!options || !time_ms) return;
  const Call::Entry found = call.entry();
  const bool applies = found.live && options->allow(found.expires_at_ms, *time_ms);
  call.reply.integer(applies);
  if (applies) call.change_expiry(time_ms);
}

void persist(Call& call) {
  const bool expires = call.entry().expires_at_ms.has_value();
  if (expires) call.change_expiry(std::nullopt);
  call.reply.integer(expires);
}

template <Call::TimeUnit unit>
void time_to_live(Call& call) {
  const Call::Entry found = call.entry();
  if (!found.expires_at_ms) return call.reply.integer(found.live ? -1 : -2);
  const auto ms = static_cast<std::int64_t>(*found.expires_at_ms - (unit.from_now ? call.view.now_ms() : 0));
  call.reply.integer((ms + unit.ms / 2) / unit.ms);
}

constexpr Needs takes_away = needs::read | needs::removal;

constexpr auto key_rows = std::to_array<Command>({
    {.name = "copy",
     .arity = -3,
     .keys = two_keys(needs::read, needs::write),
     .on_data = copy,
     .adjust_keys = keys_of_copy},
    {"del", -2, all_keys(needs::removal), del},
    {"exists", -2, all_keys(needs::sight), exists},
    {"expire", -3, one_key(needs::edit), expire<in_seconds>},
    {"expireat", -3, one_key(needs::edit), expire<at_second>},
    {"expiretime", 2, one_key(needs::sight), time_to_live<at_second>},
    {.name = "memory",
     .arity = -2,
     .on_data = run_data_subcommand,
     .adjust_keys = key_of_subcommand<needs::read>,
     .subcommands = memory_rows},
    {.name = "move", .arity = 3, .keys = one_key(takes_away), .on_data = move_to_database, .adjust_keys = keys_of_move},
    {.name = "object",
     .arity = -2,
     .on_data = run_data_subcommand,
     .adjust_keys = key_of_subcommand<needs::sight>,
     .subcommands = object_rows},
    {"persist", 2, one_key(needs::edit), persist},
    {"pexpire", -3, one_key(needs::edit), expire<in_milliseconds>},
    {"pexpireat", -3, one_key(needs::edit), expire<at_millisecond>},
    {"pexpiretime", 2, one_key(needs::sight), time_to_live<at_millisecond>},
    {"pttl", 2, one_key(needs::sight), time_to_live<in_milliseconds>},
    {"rename", 3, two_keys(takes_away, needs::write), rename},
    {"renamenx", 3, two_keys(takes_away, needs::write), renamenx},
    {"touch", -2, all_keys(needs::sight), exists},
    {"ttl", 2, one_key(needs::sight), time_to_live<in_seconds>},
    {"type", 2, one_key(needs::sight), type},
    {"unlink", -2, all_keys(needs::removal), del},
});

}  // namespace

std::span<const Command> key_commands() { return key_rows; }

}  // namespace armazem::resp
