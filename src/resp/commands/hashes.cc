// Hashes. The fields of a small one are in bytewise order.
#include <array>
#include <cmath>
#include <utility>

#include "core/counter_text.h"
#include "resp/commands/collections.h"
#include "resp/commands/command.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

// ---- reading

void reply_field(Call& call, Members& fields, std::string_view name) {
  const std::optional<std::string_view> value = fields.find(name);
  value ? call.reply.bulk(*value) : call.reply.null();
}

void hget(Call& call) {
  if (auto fields = members_of(call, Shape::hash)) reply_field(call, *fields, call.arguments[2]);
}

void hmget(Call& call) {
  auto fields = members_of(call, Shape::hash);
  if (!fields) return;
  call.reply.array(call.arguments.size() - 2);
  for (const std::string_view name : call.arguments.subspan(2)) {
    if (call.spend()) reply_field(call, *fields, name);
  }
}

void hgetall(Call& call) {
  auto fields = members_of(call, Shape::hash);
  if (!fields || !call.expects(2 * fields->size())) return;
  const Collection all = fields->all_in_order();
  call.reply.map(all.size());
  for (const CollectionMember& field : all) {
    if (!call.spend()) return;
    call.reply.bulk(field.name);
    call.reply.bulk(field.value);
  }
}

template <std::string_view CollectionMember::* part>
void hash_parts(Call& call) {
  auto fields = members_of(call, Shape::hash);
  if (!fields || !call.expects(fields->size())) return;
  const Collection all = fields->all_in_order();
  call.reply.array(all.size());
  for (const CollectionMember& field : all) {
    if (call.spend()) call.reply.bulk(field.*part);
  }
}

void hstrlen(Call& call) {
  if (auto fields = members_of(call, Shape::hash))
    call.reply.integer(fields->find(call.arguments[2]).value_or("").size());
}

void hrandfield(Call& call) { random_members(call, Shape::hash, "withvalues"); }

// ---- writing

// Returns how many fields are new; nullopt: it has answered with an error.
std::optional<std::size_t> set_fields(Call& call) {
  if (call.arguments.size() % 2 != 0) {
    call.reply.error(arity_error(in_lower_case(call.arguments[0])));
    return std::nullopt;
  }
  auto fields = members_of(call, Shape::hash);
  if (!fields || !elements_fit(call, call.arguments.subspan(2))) return std::nullopt;
  Collection given;
  given.reserve(call.arguments.size() / 2);
  for (std::size_t i = 2; i < call.arguments.size(); i += 2)
    given.push_back({call.arguments[i], call.arguments[i + 1]});
  const std::size_t added = fields->put(std::move(given));
  fields->save();
  call.notify(events::hash, "hset");
  return added;
}

void hset(Call& call) {
  if (const auto added = set_fields(call)) call.reply.integer(*added);
}

void hmset(Call& call) {
  if (set_fields(call)) call.reply.ok();
}

bool set_field(Call& call, Members& fields, std::string_view value, std::string_view event) {
  if (!call.fits(call.arguments[2].size()) || !call.fits(value.size())) return false;
  fields.put({{call.arguments[2], value}});
  fields.save();
  call.notify(events::hash, event);
  return true;
}

void hsetnx(Call& call) {
  auto fields = members_of(call, Shape::hash);
  if (!fields) return;
  const bool is_new = !fields->find(call.arguments[2]);
  if (!is_new || set_field(call, *fields, call.arguments[3], "hset")) call.reply.integer(is_new);
}

void hincrby(Call& call) {
  const auto amount = call.integer(3);
  auto fields = amount ? members_of(call, Shape::hash) : std::nullopt;
  if (!amount || !fields) return;
  const std::optional<std::int64_t> before = parse_counter(fields->find(call.arguments[2]).value_or("0"));
  std::int64_t sum = 0;
  if (!before) return call.reply.error("ERR hash value is not an integer");
  if (__builtin_add_overflow(*before, *amount, &sum)) return call.reply.error(would_overflow);
  if (set_field(call, *fields, std::to_string(sum), "hincrby")) call.reply.integer(sum);
}

void hincrbyfloat(Call& call) {
  const std::optional<long double> amount = parse_decimal(call.arguments[3]);
  if (!amount) return call.reply.error(not_a_float);
  if (!std::isfinite(*amount)) return call.reply.error("ERR value is NaN or Infinity");
  auto fields = members_of(call, Shape::hash);
  if (!fields) return;
  const std::optional<long double> before = parse_decimal(fields->find(call.arguments[2]).value_or("0"));
  if (!before) return call.reply.error("ERR hash value is not a float");
  if (!std::isfinite(*before + *amount)) return call.reply.error(not_finite);
  const std::string sum = decimal_text(*before + *amount);
  if (set_field(call, *fields, sum, "hincrbyfloat")) call.reply.bulk(sum);
}

template <void (*function)(Call&, Shape)>
void on_hash(Call& call) {
  function(call, Shape::hash);
}

constexpr auto hash_rows = std::to_array<Command>({
    {.name = "hdel",
     .arity = -3,
     .keys = one_key(needs::edit),
     .on_data = on_hash<remove_members>,
     .flags = flags::removes},
    {"hexists", 3, one_key(needs::read), on_hash<has_member>},
    {"hget", 3, one_key(needs::read), hget},
    {"hgetall", 2, one_key(needs::read), hgetall},
    {"hincrby", 4, one_key(needs::update), hincrby},
    {"hincrbyfloat", 4, one_key(needs::update), hincrbyfloat},
    {"hkeys", 2, one_key(needs::read), hash_parts<&CollectionMember::name>},
    {"hlen", 2, one_key(needs::read), on_hash<count_members>},
    {"hmget", -3, one_key(needs::read), hmget},
    {"hmset", -4, one_key(needs::edit), hmset},
    {"hrandfield", -2, one_key(needs::read), hrandfield},
    {"hscan", -3, one_key(needs::read), on_hash<scan_members>},
    {"hset", -4, one_key(needs::edit), hset},
    {"hsetnx", 4, one_key(needs::edit), hsetnx},
    {"hstrlen", 3, one_key(needs::read), hstrlen},
    {"hvals", 2, one_key(needs::read), hash_parts<&CollectionMember::value>},
});

}  // namespace

std::span<const Command> hash_commands() { return hash_rows; }

}  // namespace armazem::resp
