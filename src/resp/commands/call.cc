#include "resp/commands/call.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "core/counter_text.h"
#include "core/redis_names.h"
#include "core/text.h"
#include "resp/commands/command.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

constexpr std::int64_t end_of_year_9999_ms = 253'402'300'799'999;  // HTTP writes times with four digits for the year

}  // namespace

void Call::execute(const Command& command, void (*function)(Call&)) noexcept {
  writes = command.writes();
  try {
    function(*this);
  } catch (const std::exception& failure) {
    meter.refuse("ERR '" + std::string(command.name) + "' has failed unexpectedly (" + failure.what() +
                 "); nothing was changed");
  }
  if (writes && effects != nullptr) note_effects(command);
  meter.add_work(std::exchange(view.workspace().work, 0));
  meter.hold(CostMeter::Memory::members, 0);
}

void Call::note_effects(const Command& command) const noexcept {
  const auto is_changed = [this](std::size_t key) { return view.is_uncommitted(key); };
  const bool removes_members = command.has(flags::pops | flags::trims | flags::removes);
  const bool deletes_keys = (command.keys.of_first & needs::removal) != 0;
  // In a script, Redis also counts a write that finds nothing to do.
  if (!effects->begins_by_adding.has_value() && !command.runs_script() &&
      (script != nullptr || std::ranges::any_of(keys_, is_changed))) {
    effects->begins_by_adding = !removes_members && !deletes_keys && !command.has(flags::follows_up);
  }
  if (removes_members) {
    effects->removes_members = true;
    if (std::ranges::none_of(keys_, is_changed)) return;
    effects->has_removed = true;
    if (!command.has(flags::pops | flags::trims)) return;
    (command.has(flags::pops) || script != nullptr ? effects->has_popped : effects->has_trimmed) = true;
  } else if (deletes_keys) {
    effects->deletes_keys = true;
  } else if (!command.runs_script()) {
    effects->writes_more = true;
  }
}

bool may_commit(TransactionView& view, CostMeter& meter) {
  if (!meter.goes_on()) return false;
  view.workspace().check_heads();
  const Obstacle obstacle = view.workspace().obstacle();
  if (obstacle == Obstacle::damaged) meter.refuse("ERR a stored record fails its checks; nothing was changed");
  if (obstacle == Obstacle::reads_too_much || view.writes_too_much()) {
    meter.exceed(std::to_string(view.bytes_max()) + " bytes of memory (--memory-budget)");
  }
  return meter.goes_on() && obstacle == Obstacle::none;
}

bool Call::affords(std::uint64_t count, std::size_t each) noexcept { return spend() && meter.affords(count, each); }

bool Call::expects(std::uint64_t elements) noexcept {
  constexpr std::size_t element_work = 24;
  return meter.affords(elements, element_work);
}

void Call::decline(std::string_view error) {
  reply.error(error);
  is_refused = true;
}

void Call::refuse(std::string error) {
  decline(error);
  // A script can meet a limit again and again.
  if (meter.answered_refusals.size() < run_steps_max) meter.answered_refusals.push_back(std::move(error));
}

void Call::fail_unlike_redis(std::string error) {
  refuse(error);
  unexpected_error = std::move(error);
}

std::optional<std::int64_t> Call::integer(std::size_t argument) {
  const std::optional<std::int64_t> number = parse_counter(arguments[argument]);
  if (!number) reply.error(not_an_integer);
  return number;
}

std::optional<Call::Entry> Call::entry_of(Shape shape, std::size_t i) {
  const Entry found = entry(i);
  if (!found.live || shape_of(found.content_type) == shape) return found;
  reply.error(wrong_type);
  return std::nullopt;
}

bool Call::fits(std::size_t value_bytes) {
  if (value_bytes <= meter.value_bytes_max()) {
    meter.add_work(value_bytes);
    return true;
  }
  fail_unlike_redis("ERR the value would have " + std::to_string(value_bytes) + " bytes, but --value-max allows " +
                    std::to_string(meter.value_bytes_max()));
  return false;
}

std::optional<std::int64_t> Call::expiry(std::size_t argument, TimeUnit unit, bool must_be_positive) {
  const std::optional<std::int64_t> given = integer(argument);
  if (!given) return std::nullopt;
  std::int64_t time_ms = 0;
  const bool overflows = __builtin_mul_overflow(*given, unit.ms, &time_ms) ||
                         __builtin_add_overflow(time_ms, unit.from_now ? view.now_ms() : 0, &time_ms);
  if (!overflows && (*given > 0 || !must_be_positive)) return std::min(time_ms, end_of_year_9999_ms);
  reply.error("ERR invalid expire time in '" + in_lower_case(arguments[0]) + "' command");
  return std::nullopt;
}

bool Call::has_passed(std::int64_t time_ms) const noexcept { return std::cmp_less_equal(time_ms, view.now_ms()); }

void Call::reply_value(const Entry& found) { found.live ? reply.bulk(found.bytes) : reply.null(); }

void Call::remove_key(std::size_t i) {
  const bool is_notified = notified != 0 && entry(i).live;
  view.remove_if_stored(key(i));
  if (is_notified) notify(events::generic, "del", i);
}

void Call::change_expiry(std::optional<std::int64_t> time_ms) {
  if (time_ms && has_passed(*time_ms)) return remove_key();
  view.set_expiry(key(0), time_ms ? std::optional(static_cast<std::uint64_t>(*time_ms)) : std::nullopt);
  notify(events::generic, time_ms ? "expire" : "persist");
}

StringType type_of_string(std::string_view bytes) noexcept {
  if (is_utf8(bytes)) return {"text/plain; charset=utf-8", ValueForm::text};
  return {"application/octet-stream", ValueForm::bytes};
}

Value string_value(std::string bytes) {
  const StringType type = type_of_string(bytes);
  return {std::move(bytes), std::string(type.content_type), type.form};
}

std::optional<int> parse_database(std::string_view argument, Reply& reply) {
  const std::optional<std::int64_t> number = parse_counter(argument);
  if (number && *number >= 0 && *number < redis_databases) return static_cast<int>(*number);
  if (number && !std::in_range<std::int32_t>(*number)) {
    reply.error("ERR value is out of range, value must between -2147483648 and 2147483647");
  } else {
    reply.error(number ? "ERR DB index is out of range" : not_an_integer);
  }
  return std::nullopt;
}

}  // namespace armazem::resp
