// XGROUP.
#include <array>

#include "resp/commands/options.h"
#include "resp/commands/streams.h"
#include "resp/commands/subcommands.h"

namespace armazem::resp {
namespace {

struct GroupOptions {
  bool makes_stream = false;
  std::optional<std::uint64_t> entries_read;
};

void refuse_group_syntax(Call& call) { call.reply.error(subcommand_syntax_error("XGROUP", call.arguments[1])); }

std::optional<GroupOptions> parse_group_options(Call& call, bool creates) {
  GroupOptions parsed;
  for (Options options(call.arguments, 5); options.has_more();) {
    if (creates && options.take_flag("mkstream", parsed.makes_stream)) continue;
    const std::optional<std::string_view> given = options.take_value("entriesread");
    if (!given) refuse_group_syntax(call);
    const std::optional<std::int64_t> read = given ? integer_in(call, *given) : std::nullopt;
    if (!read) return std::nullopt;
    if (*read < -1) {
      call.reply.error("ERR value for ENTRIESREAD must be positive or -1");
      return std::nullopt;
    }
    parsed.entries_read = *read >= 0 ? std::optional<std::uint64_t>(*read) : std::nullopt;
  }
  return parsed;
}

std::optional<Stream> stream_for_group(Call& call, bool may_be_absent = false) {
  std::optional<Stream> stream = stream_of(call);
  if (!stream || stream->exists() || may_be_absent) return stream;
  call.reply.error(
      "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM "
      "option to create an empty stream automatically.");
  return std::nullopt;
}

void xgroup_create(Call& call) {
  constexpr std::size_t arguments_max = 8;
  const std::optional<GroupOptions> options = parse_group_options(call, true);
  if (!options) return;
  auto stream = stream_for_group(call, options->makes_stream);
  if (!stream) return;
  if (call.arguments.size() > arguments_max) return refuse_group_syntax(call);
  const std::string_view name = call.arguments[3];
  const std::optional<StreamId> id =
      call.arguments[4] == "$" ? stream->state().last_id : id_in(call, call.arguments[4]);
  if (!id || !name_fits(call, name)) return;
  if (stream->find_group(name)) return call.reply.error("BUSYGROUP Consumer Group name already exists");
  stream->put_group({std::string(name), *id, options->entries_read});
  stream->save();
  call.notify(events::stream, "xgroup-create");
  call.reply.ok();
}

void xgroup_setid(Call& call) {
  constexpr std::size_t arguments_max = 7;
  const std::optional<GroupOptions> options = parse_group_options(call, false);
  if (!options) return;
  auto stream = stream_for_group(call);
  if (!stream) return;
  const std::optional<StreamGroup> group = group_of_subcommand(call, *stream);
  if (!group) return;
  if (call.arguments.size() > arguments_max) return refuse_group_syntax(call);
  const std::optional<StreamId> id =
      call.arguments[4] == "$" ? stream->state().last_id : bound_in(call, call.arguments[4]);
  if (!id) return;
  stream->put_group({group->name, *id, options->entries_read});
  stream->save();
  call.notify(events::stream, "xgroup-setid");
  call.reply.ok();
}

void xgroup_destroy(Call& call) {
  auto stream = stream_for_group(call);
  if (!stream) return;
  const bool was_there = stream->erase_group(call.arguments[3]);
  stream->save();
  if (was_there) call.notify(events::stream, "xgroup-destroy");
  call.reply.integer(was_there);
}

void xgroup_createconsumer(Call& call) {
  auto stream = stream_for_group(call);
  if (!stream || !group_of_subcommand(call, *stream) || !name_fits(call, call.arguments[4])) return;
  const bool is_new = note_consumer(call, *stream, call.arguments[3], call.arguments[4], ConsumerUse::named);
  stream->save();
  if (is_new) call.notify(events::stream, "xgroup-createconsumer");
  call.reply.integer(is_new);
}

void xgroup_delconsumer(Call& call) {
  auto stream = stream_for_group(call);
  if (!stream || !group_of_subcommand(call, *stream)) return;
  const std::string_view group = call.arguments[3];
  const std::string_view name = call.arguments[4];
  if (!stream->find_consumer(group, name)) return call.reply.integer(0);
  const std::uint64_t pending = stream->pending_count({group, name});
  if (!call.affords(pending, delivery_work)) return;
  stream->erase_consumer(group, name);
  stream->save();
  call.notify(events::stream, "xgroup-delconsumer");
  call.reply.integer(pending);
}

constexpr auto xgroup_rows = std::to_array<Subcommand>({
    {.name = "create",
     .arity = -5,
     .usage = "CREATE key group id|$ [MKSTREAM] [ENTRIESREAD count]",
     .on_data = xgroup_create},
    {.name = "createconsumer",
     .arity = 5,
     .usage = "CREATECONSUMER key group consumer",
     .on_data = xgroup_createconsumer},
    {.name = "delconsumer", .arity = 5, .usage = "DELCONSUMER key group consumer", .on_data = xgroup_delconsumer},
    {.name = "destroy", .arity = 4, .usage = "DESTROY key group", .on_data = xgroup_destroy},
    {.name = "setid", .arity = -5, .usage = "SETID key group id|$ [ENTRIESREAD count]", .on_data = xgroup_setid},
});

constexpr auto stream_group_rows = std::to_array<Command>({
    {.name = "xgroup",
     .arity = -2,
     .on_data = run_data_subcommand,
     .adjust_keys = key_of_subcommand<needs::edit>,
     .flags = flags::writes,
     .subcommands = xgroup_rows},
});

}  // namespace

std::span<const Command> stream_group_commands() { return stream_group_rows; }

}  // namespace armazem::resp
