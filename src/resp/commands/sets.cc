// Sets. Their members are in bytewise order.
#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "core/counter_text.h"
#include "resp/commands/collections.h"
#include "resp/commands/command.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

void reply_set(Call& call, const Collection& members) {
  call.reply.set(members.size());
  reply_names(call, members);
}

void sadd(Call& call) {
  auto members = call.collection(Shape::set);
  if (!members) return;
  Collection given;
  for (const std::string_view name : call.arguments.subspan(2)) given.push_back({name});
  const std::size_t added = merge_members(*members, std::move(given));
  if (added == 0 || call.store(*members, Shape::set)) call.reply.integer(added);
}

void smembers(Call& call) {
  if (const auto members = call.collection(Shape::set)) reply_set(call, *members);
}

void smismember(Call& call) {
  const auto members = call.collection(Shape::set);
  if (!members) return;
  call.reply.array(call.arguments.size() - 2);
  for (const std::string_view name : call.arguments.subspan(2)) {
    call.reply.integer(find_member(*members, name) != nullptr);
  }
}

void smove(Call& call) {
  if (!call.entry(0).live) return call.reply.integer(0);
  auto source = call.collection(Shape::set, 0);
  auto target = source ? call.collection(Shape::set, 1) : std::nullopt;
  if (!source || !target) return;
  const bool found = erase_members(*source, call.arguments.subspan(3)) > 0;
  if (found && !call.names_one_key_twice()) {
    const bool is_new = merge_members(*target, {{call.arguments[3]}}) > 0;
    // The target first: it may become too large, and then nothing has changed.
    if ((is_new && !call.store(*target, Shape::set, 1)) || !call.store(*source, Shape::set, 0)) return;
  }
  call.reply.integer(found);
}

// ---- at random

void srandmember(Call& call) {
  if (call.arguments.size() > 3) return call.reply.error(syntax_error);
  const bool has_count = call.arguments.size() == 3;
  const std::optional<std::int64_t> count = has_count ? random_count(call) : 1;
  const auto members = count ? call.collection(Shape::set) : std::nullopt;
  if (!count || !members) return;
  const Collection picked = pick_members(*members, *count);
  if (has_count) call.reply.array(picked.size());
  if (!has_count && picked.empty()) call.reply.null();
  reply_names(call, picked);
}

void spop(Call& call) {
  if (call.arguments.size() > 3) return call.reply.error(syntax_error);
  const bool has_count = call.arguments.size() == 3;
  const std::int64_t count = has_count ? parse_counter(call.arguments[2]).value_or(-1) : 1;
  if (count < 0) return call.reply.error("ERR value is out of range, must be positive");
  const auto members = call.collection(Shape::set);
  if (!members) return;
  const Collection picked = pick_members(*members, count);  // in order
  Collection rest;
  std::ranges::set_difference(*members, picked, std::back_inserter(rest), {}, &CollectionMember::name,
                              &CollectionMember::name);
  // The answer comes first, because it points into the value. A smaller value than that fits.
  if (!call.fits(picked.empty() ? 0 : call.entry().bytes.size())) return;
  if (has_count) call.reply.set(picked.size());
  if (!has_count && picked.empty()) call.reply.null();
  reply_names(call, picked);
  if (!picked.empty()) (void)call.store(rest, Shape::set);
}

// ---- of several sets

enum class Combination : std::uint8_t { intersection, set_union, difference };

// Of the keys from `first` on. nullopt: it has answered with an error.
std::optional<Collection> combine(Call& call, Combination how, std::size_t first) {
  constexpr auto name = &CollectionMember::name;
  std::optional<Collection> result = call.collection(Shape::set, first);
  for (std::size_t i = first + 1; i < call.key_count() && result; ++i) {
    const auto other = call.collection(Shape::set, i);
    if (!other || !call.spend(work_of(*result))) return std::nullopt;
    Collection next;
    const auto into = std::back_inserter(next);
    if (how == Combination::intersection) std::ranges::set_intersection(*result, *other, into, {}, name, name);
    if (how == Combination::set_union) std::ranges::set_union(*result, *other, into, {}, name, name);
    if (how == Combination::difference) std::ranges::set_difference(*result, *other, into, {}, name, name);
    result = std::move(next);
  }
  return result;
}

template <Combination how>
void reply_combined(Call& call) {
  if (const auto members = combine(call, how, 0)) reply_set(call, *members);
}

template <Combination how>
void store_combined(Call& call) {
  const auto members = combine(call, how, 1);
  if (!members) return;
  if (!members->empty()) {
    Value value = encode_collection(*members, Shape::set);
    if (!call.fits(value.bytes.size())) return;
    call.view.put(call.key(0), std::move(value), std::nullopt, Call::Write::replacement);
  } else {
    call.view.remove_if_stored(call.key(0));
  }
  call.reply.integer(members->size());
}

void keys_of_sintercard(Arguments arguments, KeyUses& uses) {
  const std::int64_t count = parse_counter(arguments[1]).value_or(0);
  if (std::cmp_greater(count, arguments.size() - 2)) return;
  for (std::size_t i = 0; std::cmp_less(i, count); ++i) uses.push_back({2 + i, needs::read});
}

void sintercard(Call& call) {
  if (parse_counter(call.arguments[1]).value_or(0) <= 0)
    return call.reply.error("ERR numkeys should be greater than 0");
  if (call.key_count() == 0) return call.reply.error("ERR Number of keys can't be greater than number of args");
  std::int64_t limit = 0;
  for (std::size_t i = 2 + call.key_count(); i < call.arguments.size(); i += 2) {
    if (!is_word(call.arguments[i], "limit") || i + 1 == call.arguments.size()) return call.reply.error(syntax_error);
    limit = parse_counter(call.arguments[i + 1]).value_or(-1);
    if (limit < 0) return call.reply.error("ERR LIMIT can't be negative");
  }
  const auto members = combine(call, Combination::intersection, 0);
  if (!members) return;
  const auto size = static_cast<std::int64_t>(members->size());
  call.reply.integer(limit == 0 ? size : std::min(size, limit));
}

template <void (*function)(Call&, Shape)>
void on_set(Call& call) {
  function(call, Shape::set);
}

constexpr KeyPositions target_and_sources{1, -1, 1, needs::write, needs::read};

constexpr auto set_rows = std::to_array<Command>({
    {"sadd", -3, one_key(needs::edit), sadd},
    {"scard", 2, one_key(needs::read), on_set<count_members>},
    {"sdiff", -2, all_keys(needs::read), reply_combined<Combination::difference>},
    {"sdiffstore", -3, target_and_sources, store_combined<Combination::difference>},
    {"sinter", -2, all_keys(needs::read), reply_combined<Combination::intersection>},
    {.name = "sintercard", .arity = -3, .on_data = sintercard, .adjust_keys = keys_of_sintercard},
    {"sinterstore", -3, target_and_sources, store_combined<Combination::intersection>},
    {"sismember", 3, one_key(needs::read), on_set<has_member>},
    {"smembers", 2, one_key(needs::read), smembers},
    {"smismember", -3, one_key(needs::read), smismember},
    {"smove", 4, two_keys(needs::update, needs::edit), smove},
    {"spop", -2, one_key(needs::update), spop},
    {"srandmember", -2, one_key(needs::read), srandmember},
    {"srem", -3, one_key(needs::edit), on_set<remove_members>},
    {"sscan", -3, one_key(needs::read), on_set<scan_members>},
    {"sunion", -2, all_keys(needs::read), reply_combined<Combination::set_union>},
    {"sunionstore", -3, target_and_sources, store_combined<Combination::set_union>},
});

}  // namespace

std::span<const Command> set_commands() { return set_rows; }

}  // namespace armazem::resp
