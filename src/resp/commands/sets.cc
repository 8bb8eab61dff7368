// Sets. The members of a small one are in bytewise or numeric order. Commands on several sets are in combinations.cc.
#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "resp/commands/collections.h"
#include "resp/commands/command.h"

namespace armazem::resp {
namespace {

void sadd(Call& call) {
  auto members = members_of(call, Shape::set);
  if (!members || !elements_fit(call, call.arguments.subspan(2))) return;
  Collection given;
  for (const std::string_view name : call.arguments.subspan(2)) given.push_back({name});
  const std::size_t added = members->put(std::move(given));
  members->save();
  if (added > 0) call.notify(events::set, "sadd");
  call.reply.integer(added);
}

void smembers(Call& call) {
  auto members = members_of(call, Shape::set);
  if (!members || !call.expects(members->size())) return;
  Collection all = members->all_in_order();
  sort_if_few_integers(all);
  call.reply.set(all.size());
  reply_names(call, all);
}

void smismember(Call& call) {
  auto members = members_of(call, Shape::set);
  if (!members) return;
  call.reply.array(call.arguments.size() - 2);
  for (const std::string_view name : call.arguments.subspan(2)) {
    if (call.spend()) call.reply.integer(members->find(name).has_value());
  }
}

void smove(Call& call) {
  if (!call.entry(0).live) return call.reply.integer(0);
  auto source = members_of(call, Shape::set, 0);
  auto target = source ? members_of(call, Shape::set, 1) : std::nullopt;
  if (!source || !target) return;
  const bool found = source->find(call.arguments[3]).has_value();
  if (found && !call.names_one_key_twice()) {
    const bool is_new = target->put({{call.arguments[3]}}) > 0;
    target->save();
    source->erase(call.arguments.subspan(3));
    source->save();
    call.notify(events::set, "srem", 0);
    if (is_new) call.notify(events::set, "sadd", 1);
  }
  call.reply.integer(found);
}

void srandmember(Call& call) { random_members(call, Shape::set, {}); }

void spop(Call& call) {
  if (call.arguments.size() > 3) return call.reply.error(syntax_error);
  const bool has_count = call.arguments.size() == 3;
  const std::optional<std::uint64_t> given = has_count ? count_in(call, call.arguments[2], must_be_positive) : 1;
  auto members = given ? members_of(call, Shape::set) : std::nullopt;
  if (!given || !members) return;
  const std::uint64_t count = std::min(*given, members->size());
  const bool takes_all = count > 0 && count == members->size();
  if (!call.expects(count) || (!takes_all && !call.affords(count))) return;
  Collection picked = members->pick(static_cast<std::int64_t>(count));
  if (takes_all) sort_if_few_integers(picked);
  if (has_count) call.reply.set(picked.size());
  if (!has_count && picked.empty()) call.reply.null();
  reply_names(call, picked);
  if (takes_all) {
    call.view.remove(call.key(0), Call::Write::edit);
    return call.notify(events::set, "spop");
  }
  std::vector<std::string> copies;  // Erasing one member moves others in its page.
  for (const CollectionMember& member : picked) copies.emplace_back(member.name);
  members->erase(std::vector<std::string_view>(copies.begin(), copies.end()));
  members->save();
  if (count > 0) call.notify(events::set, "spop");
}

template <void (*function)(Call&, Shape)>
void on_set(Call& call) {
  function(call, Shape::set);
}

constexpr auto set_rows = std::to_array<Command>({
    {"sadd", -3, one_key(needs::edit), sadd},
    {"scard", 2, one_key(needs::read), on_set<count_members>},
    {"sismember", 3, one_key(needs::read), on_set<has_member>},
    {"smembers", 2, one_key(needs::read), smembers},
    {"smismember", -3, one_key(needs::read), smismember},
    {.name = "smove",
     .arity = 4,
     .keys = two_keys(needs::update, needs::edit),
     .on_data = smove,
     .flags = flags::removes},
    {.name = "spop", .arity = -2, .keys = one_key(needs::update), .on_data = spop, .flags = flags::pops},
    {"srandmember", -2, one_key(needs::read), srandmember},
    {.name = "srem",
     .arity = -3,
     .keys = one_key(needs::edit),
     .on_data = on_set<remove_members>,
     .flags = flags::removes},
    {"sscan", -3, one_key(needs::read), on_set<scan_members>},
});

}  // namespace

std::span<const Command> set_commands() { return set_rows; }

}  // namespace armazem::resp
