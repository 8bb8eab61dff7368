// Hashes. Their fields are in bytewise order.
#include <array>
#include <cmath>
#include <limits>
#include <utility>

#include "core/counter_text.h"
#include "resp/commands/collections.h"
#include "resp/commands/command.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

// ---- reading

void reply_field(Call& call, const Collection& fields, std::string_view name) {
  const CollectionMember* const field = find_member(fields, name);
  field != nullptr ? call.reply.bulk(field->value) : call.reply.null();
}

void hget(Call& call) {
  if (const auto fields = call.collection(Shape::hash)) reply_field(call, *fields, call.arguments[2]);
}

void hmget(Call& call) {
  const auto fields = call.collection(Shape::hash);
  if (!fields) return;
  call.reply.array(call.arguments.size() - 2);
  for (const std::string_view name : call.arguments.subspan(2)) {
    if (call.spend()) reply_field(call, *fields, name);
  }
}

void hgetall(Call& call) {
  const auto fields = call.collection(Shape::hash);
  if (!fields) return;
  call.reply.map(fields->size());
  for (const CollectionMember& field : *fields) {
    call.reply.bulk(field.name);
    call.reply.bulk(field.value);
  }
}

template <std::string_view CollectionMember::* part>
void hash_parts(Call& call) {
  const auto fields = call.collection(Shape::hash);
  if (!fields) return;
  call.reply.array(fields->size());
  for (const CollectionMember& field : *fields) call.reply.bulk(field.*part);
}

void hstrlen(Call& call) {
  const auto fields = call.collection(Shape::hash);
  if (!fields) return;
  const CollectionMember* const field = find_member(*fields, call.arguments[2]);
  call.reply.integer(field != nullptr ? field->value.size() : 0);
}

void hrandfield(Call& call) {
  const bool has_count = call.arguments.size() > 2;
  const std::optional<std::int64_t> count = has_count ? random_count(call) : 1;
  if (!count) return;
  const bool with_values = call.arguments.size() == 4 && is_word(call.arguments[3], "withvalues");
  if (call.arguments.size() > 3 && !with_values) return call.reply.error(syntax_error);
  if (with_values && *count > std::numeric_limits<std::int64_t>::max() / 2) {
    return call.reply.error("ERR value is out of range");
  }
  const auto fields = call.collection(Shape::hash);
  if (!fields) return;
  const Collection picked = pick_members(*fields, *count);
  if (!has_count) return picked.empty() ? call.reply.null() : call.reply.bulk(picked.front().name);
  const bool in_pairs = with_values && call.reply.is_resp3();
  call.reply.array(picked.size() * (with_values && !in_pairs ? 2 : 1));
  for (const CollectionMember& field : picked) {
    if (!call.spend()) return;
    if (in_pairs) call.reply.array(2);
    call.reply.bulk(field.name);
    if (with_values) call.reply.bulk(field.value);
  }
}

// ---- writing

// Returns how many fields are new; nullopt: it has answered with an error.
std::optional<std::size_t> set_fields(Call& call) {
  if (call.arguments.size() % 2 != 0) {
    call.reply.error(arity_error(in_lower_case(call.arguments[0])));
    return std::nullopt;
  }
  auto fields = call.collection(Shape::hash);
  if (!fields) return std::nullopt;
  Collection given;
  given.reserve(call.arguments.size() / 2);
  for (std::size_t i = 2; i < call.arguments.size(); i += 2)
    given.push_back({call.arguments[i], call.arguments[i + 1]});
  const std::size_t added = merge_members(*fields, std::move(given));
  return call.store(*fields, Shape::hash) ? std::optional(added) : std::nullopt;
}

void hset(Call& call) {
  if (const auto added = set_fields(call)) call.reply.integer(*added);
}

void hmset(Call& call) {
  if (set_fields(call)) call.reply.ok();
}

void hsetnx(Call& call) {
  const auto fields = call.collection(Shape::hash);
  if (fields) find_member(*fields, call.arguments[2]) != nullptr ? call.reply.integer(0) : hset(call);
}

bool set_field(Call& call, Collection& fields, std::string_view value) {
  merge_members(fields, {{call.arguments[2], value}});
  return call.store(fields, Shape::hash);
}

void hincrby(Call& call) {
  const auto amount = call.integer(3);
  auto fields = amount ? call.collection(Shape::hash) : std::nullopt;
  if (!amount || !fields) return;
  const CollectionMember* const field = find_member(*fields, call.arguments[2]);
  const std::optional<std::int64_t> before = field != nullptr ? parse_counter(field->value) : 0;
  std::int64_t sum = 0;
  if (!before) return call.reply.error("ERR hash value is not an integer");
  if (__builtin_add_overflow(*before, *amount, &sum)) return call.reply.error(would_overflow);
  if (set_field(call, *fields, std::to_string(sum))) call.reply.integer(sum);
}

void hincrbyfloat(Call& call) {
  const std::optional<long double> amount = parse_decimal(call.arguments[3]);
  if (!amount) return call.reply.error(not_a_float);
  if (!std::isfinite(*amount)) return call.reply.error("ERR value is NaN or Infinity");
  auto fields = call.collection(Shape::hash);
  if (!fields) return;
  const CollectionMember* const field = find_member(*fields, call.arguments[2]);
  const std::optional<long double> before = field != nullptr ? parse_decimal(field->value) : 0.0L;
  if (!before) return call.reply.error("ERR hash value is not a float");
  if (!std::isfinite(*before + *amount)) return call.reply.error(not_finite);
  const std::string sum = decimal_text(*before + *amount);
  if (set_field(call, *fields, sum)) call.reply.bulk(sum);
}

template <void (*function)(Call&, Shape)>
void on_hash(Call& call) {
  function(call, Shape::hash);
}

constexpr auto hash_rows = std::to_array<Command>({
    {"hdel", -3, one_key(needs::edit), on_hash<remove_members>},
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
