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
  const auto part = found->bytes.substr(static_cast<std::size_t>(begin), static_cast<std::size_t>(end - begin));
  if (call.meter.hold_answer(call.reply.size() + part.size())) call.reply.bulk(part);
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
  if (!old || !write_part(call, *old, old->bytes.size(), call.arguments[2])) return;
  call.reply.integer(call.entry().bytes.size());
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
  if (!write_part(call, *old, static_cast<std::size_t>(*offset), part)) return;
  call.reply.integer(call.entry().bytes.size());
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
    {"getrange", 4, one_key(needs::part), getrange},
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
    {"strlen", 2, one_key(needs::part), string_length},
    {"substr", 4, one_key(needs::part), getrange},
});

// The form is found anew at each edit, because JSON need not be JSON any more. A type from HTTP stays.
StringType type_after_edit(const Call::Entry& old, bool is_text) noexcept {
  const bool has_own_type = old.live && old.content_type != text_type && old.content_type != bytes_type;
  const std::string_view usual = is_text ? text_type : bytes_type;
  return {has_own_type ? old.content_type : usual, is_text ? ValueForm::text : ValueForm::bytes};
}

void put_edited(Call& call, const Call::Entry& old, std::string bytes, StringType type) {
  call.view.put(call.key(0), {std::move(bytes), std::string(type.content_type), type.form}, old.expires_at_ms,
                Call::Write::edit);
}

// Returns the part, widened to whole characters of the text.
ValuePart whole_characters(std::string_view text, ValuePart part) noexcept {
  const auto is_within_character = [text](std::size_t at) {
    return at < text.size() && (static_cast<unsigned char>(text[at]) & 0xC0U) == 0x80U;
  };
  while (part.begin > 0 && is_within_character(part.begin)) --part.begin;
  while (is_within_character(part.end)) ++part.end;
  return part;
}

// In a text, only the characters that the part touches can become wrong. The check of other bytes ends at their first fault.
void overwrite_in_place(Call& call, const Call::Entry& old, std::size_t offset, std::string_view part) {
  constexpr std::size_t checked_bytes_per_work = 16;
  const ValuePart touched = whole_characters(old.bytes, {offset, offset + part.size()});
  call.view.overwrite(call.key(0), offset, part);
  const Call::Entry now = call.entry();
  const std::string_view checked =
      now.form == ValueForm::text ? now.bytes.substr(touched.begin, touched.end - touched.begin) : now.bytes;
  call.meter.add_work(part.size() + now.bytes.size() - old.bytes.size() + checked.size() / checked_bytes_per_work);
  const StringType type = type_after_edit(now, is_utf8(checked));
  if (type.form == now.form && type.content_type == now.content_type) return;
  call.meter.add_work(now.bytes.size());
  put_edited(call, now, std::string(now.bytes), type);
}

}  // namespace

std::string grown_copy(std::string_view bytes, std::size_t size) {
  std::string copy;
  copy.reserve(std::max(size, bytes.size()));
  copy.append(bytes).resize(std::max(size, bytes.size()));
  return copy;
}

void edit_string(Call& call, const Call::Entry& old, std::string bytes) {
  const StringType type = type_after_edit(old, is_utf8(bytes));
  put_edited(call, old, std::move(bytes), type);
}

// The change log gets all of a small value for each edit, so that must count as written each time.
bool write_part(Call& call, const Call::Entry& old, std::size_t offset, std::string_view part) {
  const std::size_t size = std::max(old.bytes.size(), offset + part.size());
  if (old.bytes.size() > limits::change_value_bytes_max && size <= call.meter.value_bytes_max()) {
    overwrite_in_place(call, old, offset, part);
    return true;
  }
  if (!call.fits(size)) return false;
  std::string bytes = grown_copy(old.bytes, size);
  part.copy(&bytes[offset], part.size());
  edit_string(call, old, std::move(bytes));
  return true;
}

std::span<const Command> string_commands() { return string_rows; }

}  // namespace armazem::resp
