// Strings and counters.
#include "resp/commands/strings.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <utility>

#include "core/counter_text.h"
#include "core/text.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/options.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

// These are the types that `string_value` gives.
constexpr std::string_view text_type = "text/plain; charset=utf-8";
constexpr std::string_view bytes_type = "application/octet-stream";

// ---- reading

void get(Call& call) {
  if (const auto found = call.entry_of(Shape::string)) call.reply_value(*found);
}

void mget(Call& call) {
  std::size_t bytes = call.reply.size();
  for (std::size_t i = 0; i < call.key_count(); ++i) bytes += call.entry(i).bytes.size();
  if (!call.meter.hold_answer(bytes)) return;
  call.reply.array(call.key_count());
  for (std::size_t i = 0; i < call.key_count() && call.spend(); ++i) {
    const Call::Entry found = call.entry(i);
    call.reply_value(shape_of(found.content_type) == Shape::string ? found : Call::Entry());
  }
}

void string_length(Call& call) {
  if (const auto found = call.entry_of(Shape::string)) call.reply.integer(found->bytes.size());
}

void getrange(Call& call) {
  const auto first = call.integer(2);
  const auto last = first ? call.integer(3) : std::nullopt;
  const auto found = last ? call.entry_of(Shape::string) : std::nullopt;
  if (!first || !last || !found) return;
  const auto size = static_cast<std::int64_t>(found->bytes.size());
  const auto from_front = [size](std::int64_t at) { return std::max<std::int64_t>(at < 0 ? at + size : at, 0); };
  const std::int64_t begin = from_front(*first);
  const std::int64_t end = std::min(from_front(*last), size - 1) + 1;
  if (begin >= end || (*first < 0 && *last < 0 && *first > *last)) return call.reply.bulk("");
  call.reply.bulk(found->bytes.substr(static_cast<std::size_t>(begin), static_cast<std::size_t>(end - begin)));
}

// ---- replacing

struct SetOptions {
  bool if_absent = false;
  bool if_present = false;
  bool returns_old = false;
  bool keeps_expiry = false;
  bool persists = false;
  std::size_t time_argument = 0;  // 0: none
  Call::TimeUnit unit = {};
};

// Takes an option such as EX with its time.
std::optional<Call::TimeUnit> take_expiry(Options& given) noexcept {
  if (given.take_value("ex")) return in_seconds;
  if (given.take_value("px")) return in_milliseconds;
  if (given.take_value("exat")) return at_second;
  if (given.take_value("pxat")) return at_millisecond;
  return std::nullopt;
}

// Reads the options of SET or GETEX. Returns nullopt if it has answered with an error.
std::optional<SetOptions> parse_set_options(Call& call, bool of_set) {
  SetOptions options;
  bool valid = true;
  for (Options given(call.arguments, of_set ? 3 : 2); given.has_more() && valid;) {
    if (const auto unit = take_expiry(given)) {
      const bool same_unit = unit->ms == options.unit.ms && unit->from_now == options.unit.from_now;
      valid = options.time_argument == 0 || same_unit;
      options.unit = *unit;
      options.time_argument = given.position() - 1;
    } else if (of_set) {
      valid = given.take_flag("nx", options.if_absent) || given.take_flag("xx", options.if_present) ||
              given.take_flag("get", options.returns_old) || given.take_flag("keepttl", options.keeps_expiry);
    } else {
      valid = given.take_flag("persist", options.persists);
    }
  }
  const bool two_expiries = options.time_argument != 0 && (options.keeps_expiry || options.persists);
  if (valid && !two_expiries && !(options.if_absent && options.if_present)) return options;
  call.reply.error(syntax_error);
  return std::nullopt;
}

void replace(Call& call, std::size_t i, std::string_view bytes, std::optional<std::uint64_t> expires_at_ms = {}) {
  call.view.put(call.key(i), string_value(std::string(bytes)), expires_at_ms, Call::Write::replacement);
  call.notify(events::string, "set", i);
}

void set_with(Call& call, const SetOptions& options, std::string_view bytes) {
  std::optional<std::int64_t> time_ms;
  if (options.time_argument != 0) {
    time_ms = call.expiry(options.time_argument, options.unit, true);
    if (!time_ms) return;
  }
  const auto old = options.returns_old ? call.entry_of(Shape::string) : call.entry();
  if (!old || !call.fits(bytes.size())) return;
  const bool applies = old->live ? !options.if_absent : !options.if_present;
  if (options.returns_old) {
    call.reply_value(*old);
  } else {
    applies ? call.reply.ok() : call.reply.null();
  }
  if (!applies) return;
  if (!time_ms) return replace(call, 0, bytes, options.keeps_expiry ? old->expires_at_ms : std::nullopt);
  if (call.has_passed(*time_ms)) return call.remove_key();
  replace(call, 0, bytes, static_cast<std::uint64_t>(*time_ms));
  call.notify(events::generic, "expire");
}

void set(Call& call) {
  if (const auto options = parse_set_options(call, true)) set_with(call, *options, call.arguments[2]);
}

void keys_of_set(Arguments arguments, KeyUses& uses) {
  if (arguments.size() == 3) uses.front().needs = needs::overwrite;
  const auto is_get = [](std::string_view option) { return is_word(option, "get"); };
  if (std::ranges::any_of(arguments.subspan(3), is_get)) uses.front().needs = needs::update;
}

void setex(Call& call) { set_with(call, {.time_argument = 2, .unit = in_seconds}, call.arguments[3]); }
void psetex(Call& call) { set_with(call, {.time_argument = 2, .unit = in_milliseconds}, call.arguments[3]); }
void getset(Call& call) { set_with(call, {.returns_old = true}, call.arguments[2]); }

// Returns whether it has written; nullopt: it has answered with an error.
std::optional<bool> set_pairs(Call& call, bool if_all_absent) {
  if (call.arguments.size() % 2 == 0) {
    call.reply.error(arity_error(in_lower_case(call.arguments[0])));
    return std::nullopt;
  }
  const auto bytes_of_key = [&call](std::size_t i) { return call.arguments[2 * i + 2]; };
  for (std::size_t i = 0; i < call.key_count(); ++i) {
    if (if_all_absent && call.entry(i).live) return false;
    if (!call.fits(bytes_of_key(i).size())) return std::nullopt;
  }
  for (std::size_t i = 0; i < call.key_count(); ++i) replace(call, i, bytes_of_key(i));
  return true;
}

void mset(Call& call) {
  if (set_pairs(call, false).has_value()) call.reply.ok();
}

void msetnx(Call& call) {
  if (const auto written = set_pairs(call, true)) call.reply.integer(*written);
}

void getdel(Call& call) {
  const auto found = call.entry_of(Shape::string);
  if (!found) return;
  call.reply_value(*found);
  call.remove_key();
}

// ---- editing

void getex(Call& call) {
  const auto options = parse_set_options(call, false);
  const auto found = options ? call.entry_of(Shape::string) : std::nullopt;
  if (!options || !found) return;
  if (!found->live) return call.reply.null();
  if (options->time_argument == 0) {
    call.reply_value(*found);
    if (options->persists && found->expires_at_ms) call.change_expiry(std::nullopt);
    return;
  }
  const auto time_ms = call.expiry(options->time_argument, options->unit, true);
  if (!time_ms) return;
  call.reply_value(*found);
  call.change_expiry(time_ms);
}

void append(Call& call) {
  const auto old = call.entry_of(Shape::string);
  if (!old || !call.fits(old->bytes.size() + call.arguments[2].size())) return;
  const EditedBytes added{old->bytes.size(), old->bytes.size() + call.arguments[2].size()};
  std::string bytes = grown_copy(old->bytes, added.end);
  call.arguments[2].copy(&bytes[added.begin], call.arguments[2].size());
  call.reply.integer(bytes.size());
  edit_string(call, *old, std::move(bytes), added);
  call.notify(events::string, "append");
}

void setrange(Call& call) {
  const auto offset = call.integer(2);
  if (!offset) return;
  if (*offset < 0) return call.reply.error("ERR offset is out of range");
  const auto old = call.entry_of(Shape::string);
  if (!old) return;
  const std::string_view part = call.arguments[3];
  if (part.empty()) return call.reply.integer(old->bytes.size());
  const auto at = static_cast<std::size_t>(*offset);
  const std::size_t size = std::max(old->bytes.size(), at + part.size());
  if (!call.fits(size)) return;
  std::string bytes = grown_copy(old->bytes, size);
  bytes.replace(at, part.size(), part);
  call.reply.integer(size);
  edit_string(call, *old, std::move(bytes), {at, at + part.size()});
  call.notify(events::string, "setrange");
}

// As `add` of HTTP: a new counter is a JSON number.
void add(Call& call, std::int64_t amount) {
  const auto old = call.entry_of(Shape::string);
  if (!old) return;
  const std::optional<std::int64_t> before = old->live ? parse_counter(old->bytes) : 0;
  std::int64_t sum = 0;
  if (!before) return call.reply.error(not_an_integer);
  if (__builtin_add_overflow(*before, amount, &sum)) return call.reply.error(would_overflow);
  Value value{std::to_string(sum), std::string(old->live ? old->content_type : "application/json"),
              old->live ? old->form : ValueForm::json};
  call.view.put(call.key(0), std::move(value), old->expires_at_ms, Call::Write::edit);
  call.notify(events::string, "incrby");
  call.reply.integer(sum);
}

void incr(Call& call) { add(call, 1); }
void decr(Call& call) { add(call, -1); }

void incrby(Call& call) {
  if (const auto amount = call.integer(2)) add(call, *amount);
}

void decrby(Call& call) {
  const auto amount = call.integer(2);
  if (amount == std::numeric_limits<std::int64_t>::min()) return call.reply.error("ERR decrement would overflow");
  if (amount) add(call, -*amount);
}

void incrbyfloat(Call& call) {
  const auto old = call.entry_of(Shape::string);
  if (!old) return;
  const std::optional<long double> before = old->live ? parse_decimal(old->bytes) : 0.0L;
  const std::optional<long double> amount = parse_decimal(call.arguments[2]);
  if (!before || !amount) return call.reply.error(not_a_float);
  if (!std::isfinite(*before + *amount)) return call.reply.error(not_finite);
  std::string sum = decimal_text(*before + *amount);
  if (!call.fits(sum.size())) return;
  call.reply.bulk(sum);
  edit_string(call, *old, std::move(sum));
  call.notify(events::string, "incrbyfloat");
}

constexpr KeyPositions keys_of_pairs{1, -1, 2, needs::write, needs::write};
constexpr KeyPositions overwritten_keys_of_pairs{1, -1, 2, needs::overwrite, needs::overwrite};

constexpr auto string_rows = std::to_array<Command>({
    {"append", 3, one_key(needs::edit), append},
    {"decr", 2, one_key(needs::update), decr},
    {"decrby", 3, one_key(needs::update), decrby},
    {"get", 2, one_key(needs::read), get},
    {"getdel", 2, one_key(needs::read | needs::removal), getdel},
    {"getex", -2, one_key(needs::update), getex},
    {"getrange", 4, one_key(needs::read), getrange},
    {"getset", 3, one_key(needs::update), getset},
    {"incr", 2, one_key(needs::update), incr},
    {"incrby", 3, one_key(needs::update), incrby},
    {"incrbyfloat", 3, one_key(needs::update), incrbyfloat},
    {"mget", -2, all_keys(needs::read), mget},
    {"mset", -3, overwritten_keys_of_pairs, mset},
    {"msetnx", -3, keys_of_pairs, msetnx},
    {"psetex", 4, one_key(needs::write), psetex},
    {.name = "set", .arity = -3, .keys = one_key(needs::write), .on_data = set, .adjust_keys = keys_of_set},
    {"setex", 4, one_key(needs::write), setex},
    {"setnx", 3, one_key(needs::write), msetnx},
    {"setrange", 4, one_key(needs::edit), setrange},
    {"strlen", 2, one_key(needs::read), string_length},
    {"substr", 4, one_key(needs::read), getrange},
});

// The old text is whole characters before and after the edit, so only those that the edit touches can be wrong.
bool is_text_after_edit(const Call::Entry& old, std::string_view bytes, EditedBytes edited) noexcept {
  if (old.form != ValueForm::text) return is_utf8(bytes);
  const auto is_within_character = [&old](std::size_t at) {
    return at < old.bytes.size() && (static_cast<unsigned char>(old.bytes[at]) & 0xC0U) == 0x80U;
  };
  std::size_t begin = std::min(edited.begin, old.bytes.size());
  std::size_t end = edited.end;
  while (begin > 0 && is_within_character(begin)) --begin;
  while (is_within_character(end)) ++end;
  return is_utf8(bytes.substr(begin, end - begin));
}

}  // namespace

std::string grown_copy(std::string_view bytes, std::size_t size) {
  std::string copy;
  copy.reserve(std::max(size, bytes.size()));
  copy.append(bytes).resize(std::max(size, bytes.size()));
  return copy;
}

void edit_string(Call& call, const Call::Entry& old, std::string bytes) {
  const EditedBytes all{0, bytes.size()};
  edit_string(call, old, std::move(bytes), all);
}

// The form is found anew, because JSON need not be JSON any more.
void edit_string(Call& call, const Call::Entry& old, std::string bytes, EditedBytes edited) {
  const bool is_text = is_text_after_edit(old, bytes, edited);
  Value value{std::move(bytes), std::string(is_text ? text_type : bytes_type),
              is_text ? ValueForm::text : ValueForm::bytes};
  const bool has_own_type = old.live && old.content_type != text_type && old.content_type != bytes_type;
  if (has_own_type) value.content_type = old.content_type;
  call.view.put(call.key(0), std::move(value), old.expires_at_ms, Call::Write::edit);
}

std::span<const Command> string_commands() { return string_rows; }

}  // namespace armazem::resp
