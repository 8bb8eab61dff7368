// Strings as rows of bits (algorithms/bitmap.h).
#include <algorithm>
#include <array>
#include <limits>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "algorithms/bitmap.h"
#include "core/counter_text.h"
#include "resp/commands/command.h"
#include "resp/commands/options.h"
#include "resp/commands/strings.h"

namespace armazem::resp {
namespace {

constexpr std::int64_t bit_offset_end = std::int64_t{1} << 32;  // Redis has the same limit.
constexpr std::size_t bit_field_work = 256;
constexpr std::uint64_t bits_searched_at_once = std::uint64_t{1} << 17;
constexpr std::string_view wrong_bit_offset = "ERR bit offset is not an integer or out of range";

// The text counts in units of `bits`.
std::optional<std::uint64_t> parse_bit_offset(std::string_view text, unsigned bits = 1) noexcept {
  const std::int64_t count = parse_counter(text).value_or(-1);
  if (count < 0 || count >= bit_offset_end || count * bits >= bit_offset_end) return std::nullopt;
  return count * bits;
}

// ---- single bits

void getbit(Call& call) {
  const std::optional<std::uint64_t> offset = parse_bit_offset(call.arguments[2]);
  if (!offset) return call.reply.error(wrong_bit_offset);
  if (const auto found = call.entry_of(Shape::string)) call.reply.integer(bitmap::Field{*offset}.read(found->bytes));
}

// A copy of the bytes that a command's fields lie in. Those after the end of the value are zeros.
class FieldBytes {
 public:
  FieldBytes(const Call::Entry& old, ValuePart part)
      : old_(old), begin_(part.begin), bytes_(grown_copy(part_of(old.bytes, part), part.end - part.begin)) {}

  [[nodiscard]] std::int64_t read(bitmap::Field field) const noexcept { return moved(field).read(bytes_); }
  void write(bitmap::Field field, std::int64_t value) noexcept { moved(field).write(bytes_, value); }

  // It writes nothing if the part is as it was. Returns false if it has answered with an error.
  [[nodiscard]] bool save(Call& call, ValuePart written) const {
    const std::string_view part = part_of(bytes_, {written.begin - begin_, written.end - begin_});
    if (part == part_of(old_.bytes, written)) return true;
    if (!write_part(call, old_, written.begin, part)) return false;
    call.notify(events::string, "setbit");
    return true;
  }

 private:
  [[nodiscard]] static std::string_view part_of(std::string_view bytes, ValuePart part) noexcept {
    return bytes.substr(std::min(part.begin, bytes.size()), part.end - part.begin);
  }
  [[nodiscard]] bitmap::Field moved(bitmap::Field field) const noexcept {
    field.offset -= 8 * begin_;
    return field;
  }

  const Call::Entry& old_;
  std::size_t begin_;
  std::string bytes_;
};

void setbit(Call& call) {
  const std::optional<std::uint64_t> offset = parse_bit_offset(call.arguments[2]);
  if (!offset) return call.reply.error(wrong_bit_offset);
  const std::int64_t value = parse_counter(call.arguments[3]).value_or(-1);
  if (value != 0 && value != 1) return call.reply.error("ERR bit is not an integer or out of range");
  const bitmap::Field bit{*offset};
  const auto old = call.entry_of(Shape::string);
  if (!old) return;
  const ValuePart part{bit.offset / 8, bit.bytes_needed()};
  FieldBytes bytes(*old, part);
  const std::int64_t before = bytes.read(bit);
  bytes.write(bit, value);
  if (bytes.save(call, part)) call.reply.integer(before);
}

// ---- ranges

// Returns the bits of the unit, which is the byte if the argument is missing. Otherwise it has answered with an error.
std::optional<std::int64_t> parse_bit_unit(Call& call, std::size_t argument) {
  if (argument >= call.arguments.size() || is_word(call.arguments[argument], "byte")) return 8;
  if (is_word(call.arguments[argument], "bit")) return 1;
  call.reply.error(syntax_error);
  return std::nullopt;
}

// Negative positions count from the end. As in Redis, those before the beginning stand for the first unit.
bitmap::Range bit_range(std::string_view bytes, std::int64_t first, std::int64_t last, std::int64_t unit) noexcept {
  const std::int64_t size = static_cast<std::int64_t>(bytes.size()) * 8 / unit;
  const auto from_front = [size](std::int64_t at) { return std::max<std::int64_t>(at < 0 ? at + size : at, 0); };
  const std::int64_t begin = from_front(first);
  const std::int64_t end = std::min(from_front(last), size - 1) + 1;
  if (begin >= end) return {};
  return {static_cast<std::uint64_t>(begin * unit), static_cast<std::uint64_t>(end * unit)};
}

void bitcount(Call& call) {
  const auto found = call.entry_of(Shape::string);
  if (!found) return;
  if (!found->live) return call.reply.integer(0);
  const bool has_range = call.arguments.size() > 2;
  if (call.arguments.size() == 3 || call.arguments.size() > 5) return call.reply.error(syntax_error);
  const std::optional<std::int64_t> first = has_range ? call.integer(2) : 0;
  if (!first) return;
  const std::optional<std::int64_t> last = has_range ? call.integer(3) : -1;
  if (!last) return;
  if (*first < 0 && *first > *last) return call.reply.integer(0);
  const std::optional<std::int64_t> unit = parse_bit_unit(call, 4);
  if (!unit) return;
  const bitmap::Range range = bit_range(found->bytes, *first, *last, *unit);
  if (call.spend((range.end - range.begin) / 8)) call.reply.integer(bitmap::count_ones(found->bytes, range));
}

void bitpos(Call& call) {
  const std::optional<std::int64_t> value = call.integer(2);
  if (!value) return;
  if (*value != 0 && *value != 1) return call.reply.error("ERR The bit argument must be 1 or 0.");
  const auto found = call.entry_of(Shape::string);
  if (!found) return;
  if (!found->live) return call.reply.integer(*value == 1 ? -1 : 0);
  if (call.arguments.size() > 6) return call.reply.error(syntax_error);
  const std::optional<std::int64_t> first = call.arguments.size() > 3 ? call.integer(3) : 0;
  const std::optional<std::int64_t> unit = first ? parse_bit_unit(call, 5) : std::nullopt;
  if (!first || !unit) return;
  const bool has_end = call.arguments.size() > 4;
  const std::optional<std::int64_t> last = has_end ? call.integer(4) : -1;
  if (!last) return;
  const bitmap::Range range = bit_range(found->bytes, *first, *last, *unit);
  for (std::uint64_t begin = range.begin; begin < range.end; begin += bits_searched_at_once) {
    const bitmap::Range slice{begin, std::min(range.end, begin + bits_searched_at_once)};
    if (!call.spend((slice.end - slice.begin) / 8)) return;
    if (const auto position = bitmap::find(found->bytes, slice, *value == 1)) return call.reply.integer(*position);
  }
  // Without an end, the zeros after the string count.
  *value == 0 && !has_end && range.end > 0 ? call.reply.integer(range.end) : call.reply.integer(-1);
}

// ---- BITOP

std::optional<bitmap::Operation> bit_operation_named(std::string_view name) noexcept {
  if (is_word(name, "and")) return bitmap::Operation::conjunction;
  if (is_word(name, "or")) return bitmap::Operation::disjunction;
  if (is_word(name, "xor")) return bitmap::Operation::exclusive_or;
  return std::nullopt;
}

void bitop(Call& call) {
  const std::optional<bitmap::Operation> operation = bit_operation_named(call.arguments[1]);
  if (!operation && !is_word(call.arguments[1], "not")) return call.reply.error(syntax_error);
  if (!operation && call.key_count() != 2) {
    return call.reply.error("ERR BITOP NOT must be called with a single source key.");
  }
  std::size_t size = 0;
  for (std::size_t i = 1; i < call.key_count(); ++i) {
    const auto operand = call.entry_of(Shape::string, i);
    if (!operand) return;
    size = std::max(size, operand->bytes.size());
  }
  if (!call.fits(size)) return;
  std::string result = grown_copy(call.entry(1).bytes, size);
  if (!operation) bitmap::invert(result);
  for (std::size_t i = 2; operation && i < call.key_count(); ++i) {
    if (!call.spend(size)) return;
    bitmap::combine(result, call.entry(i).bytes, *operation);
  }
  call.reply.integer(size);
  if (size == 0) return call.remove_key();
  call.view.put(call.key(0), string_value(std::move(result)), std::nullopt, Call::Write::replacement);
  call.notify(events::string, "set");
}

// ---- BITFIELD

struct FieldStep {
  enum class Kind : std::uint8_t { read, replace, increment };
  Kind kind = Kind::read;
  bitmap::Overflow overflow = bitmap::Overflow::wrap;
  bitmap::Field field = {};
  std::int64_t number = 0;
};

std::optional<bitmap::Overflow> overflow_named(std::string_view name) noexcept {
  if (is_word(name, "wrap")) return bitmap::Overflow::wrap;
  if (is_word(name, "sat")) return bitmap::Overflow::saturate;
  if (is_word(name, "fail")) return bitmap::Overflow::fail;
  return std::nullopt;
}

// Takes GET, SET or INCRBY with its arguments. Returns the error, if there is one.
std::optional<std::string_view> take_field_step(Options& given, FieldStep& step) {
  std::optional<Arguments> values = given.take_values("get", 2);
  if (!values) {
    values = given.take_values("set", 3);
    step.kind = values ? FieldStep::Kind::replace : FieldStep::Kind::increment;
  }
  if (!values) values = given.take_values("incrby", 3);
  if (!values) return syntax_error;
  const std::string_view type = (*values)[0];
  const bool is_signed = type.starts_with('i');
  const std::int64_t bits = is_signed || type.starts_with('u') ? parse_counter(type.substr(1)).value_or(0) : 0;
  if (bits < 1 || bits > (is_signed ? 64 : 63)) {
    return "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.";
  }
  const auto width = static_cast<unsigned>(bits);
  const std::string_view place = (*values)[1];
  const auto offset = place.starts_with('#') ? parse_bit_offset(place.substr(1), width) : parse_bit_offset(place);
  if (!offset) return wrong_bit_offset;
  const std::optional<std::int64_t> number = values->size() > 2 ? parse_counter((*values)[2]) : 0;
  if (!number) return not_an_integer;
  step.field = {*offset, width, is_signed};
  step.number = *number;
  return std::nullopt;
}

std::optional<std::string_view> parse_field_steps(Arguments arguments, std::vector<FieldStep>& steps) {
  bitmap::Overflow overflow = bitmap::Overflow::wrap;
  for (Options given(arguments, 2); given.has_more();) {
    if (const std::optional<std::string_view> name = given.take_value("overflow")) {
      const std::optional<bitmap::Overflow> named = overflow_named(*name);
      if (!named) return "ERR Invalid OVERFLOW type specified";
      overflow = *named;
    } else if (const auto error = take_field_step(given, steps.emplace_back(FieldStep{.overflow = overflow}))) {
      return error;
    }
  }
  return std::nullopt;
}

// Returns the answer, or nullopt after an overflow that fails.
std::optional<std::int64_t> perform_field_step(const FieldStep& step, FieldBytes& bytes) {
  const bitmap::Field& field = step.field;
  const std::int64_t old = bytes.read(field);
  if (step.kind == FieldStep::Kind::read) return old;
  const bool replaces = step.kind == FieldStep::Kind::replace;
  std::optional<std::int64_t> next = field.sum(replaces ? 0 : old, step.number, step.overflow);
  // Redis takes a negative value for an unsigned field as a very large one.
  if (replaces && !field.is_signed && step.number < 0 && step.overflow == bitmap::Overflow::saturate) {
    next = field.sum(0, std::numeric_limits<std::int64_t>::max(), step.overflow);
  }
  if (!next) return std::nullopt;
  bytes.write(field, *next);
  return replaces ? old : *next;
}

// Returns the bytes from the first to the last field of all steps, or only of those that write. Its end is 0 without any.
ValuePart part_of_fields(std::span<const FieldStep> steps, bool only_written) noexcept {
  ValuePart part{std::numeric_limits<std::size_t>::max(), 0};
  for (const FieldStep& step : steps) {
    if (only_written && step.kind == FieldStep::Kind::read) continue;
    part = {std::min(part.begin, step.field.offset / 8), std::max(part.end, step.field.bytes_needed())};
  }
  return part;
}

void write_fields(Call& call, const Call::Entry& old, std::span<const FieldStep> steps, ValuePart written) {
  const std::size_t size = std::max(old.bytes.size(), written.end);
  if (size > call.meter.value_bytes_max() && !call.fits(size)) return;
  ValuePart used = part_of_fields(steps, false);
  used.end = std::min(used.end, size);
  call.meter.add_work(used.end - used.begin);
  FieldBytes bytes(old, used);
  call.reply.array(steps.size());
  for (const FieldStep& step : steps) {
    const std::optional<std::int64_t> answer = perform_field_step(step, bytes);
    answer ? call.reply.integer(*answer) : call.reply.null();
  }
  std::ignore = bytes.save(call, written);  // The value fits.
}

void bitfield(Call& call) {
  std::vector<FieldStep> steps;
  if (const auto error = parse_field_steps(call.arguments, steps)) return call.reply.error(*error);
  const ValuePart written = part_of_fields(steps, true);
  if (written.end > 0 && !call.writes) return call.reply.error("ERR BITFIELD_RO only supports the GET subcommand");
  const auto old = call.entry_of(Shape::string);
  if (!old || !call.spend(steps.size() * bit_field_work)) return;
  if (written.end > 0) return write_fields(call, *old, steps, written);
  call.reply.array(steps.size());
  for (const FieldStep& step : steps) call.reply.integer(step.field.read(old->bytes));
}

constexpr auto bitmap_rows = std::to_array<Command>({
    {"bitcount", -2, one_key(needs::part), bitcount},
    {"bitfield", -2, one_key(needs::update), bitfield},
    {"bitfield_ro", -2, one_key(needs::part), bitfield},
    {"bitop", -4, {2, -1, 1, needs::write, needs::read}, bitop},
    {"bitpos", -3, one_key(needs::part), bitpos},
    {"getbit", 3, one_key(needs::part), getbit},
    {"setbit", 4, one_key(needs::update), setbit},
});

}  // namespace

std::span<const Command> bitmap_commands() { return bitmap_rows; }

}  // namespace armazem::resp
