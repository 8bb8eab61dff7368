// Lists. Direction::forward stands for the left end, where a walk in that direction begins.
#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <vector>

#include "resp/commands/blocking_pop.h"
#include "resp/commands/collections.h"
#include "resp/commands/options.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

// Returns nullopt if the index lies outside of the list. A negative one counts from the end.
std::optional<std::uint64_t> index_in(const List& list, std::int64_t index) noexcept {
  const auto size = static_cast<std::int64_t>(list.size());
  if (index < -size || index >= size) return std::nullopt;
  return static_cast<std::uint64_t>(index < 0 ? index + size : index);
}

// ---- reading

void llen(Call& call) {
  if (const auto list = list_of(call)) call.reply.integer(list->size());
}

void lindex(Call& call) {
  auto list = list_of(call);
  if (!list) return;
  if (list->empty()) return call.reply.null();
  const std::optional<std::int64_t> given = call.integer(2);
  if (!given) return;
  const std::optional<std::uint64_t> index = index_in(*list, *given);
  const Collection found = index ? list->read({*index, 1}) : Collection();
  found.empty() ? call.reply.null() : call.reply.bulk(found.front().name);
}

void reply_elements(Call& call, List& list, RankRange range, Direction direction) {
  const Collection elements = list.read(range, direction);
  call.reply.array(elements.size());
  reply_names(call, elements);
}

void lrange(Call& call) {
  const auto first = call.integer(2);
  const auto last = first ? call.integer(3) : std::nullopt;
  auto list = last ? list_of(call) : std::nullopt;
  if (!first || !last || !list) return;
  const RankRange range = range_between(*first, *last, list->size());
  if (call.expects(range.count)) reply_elements(call, *list, range, Direction::forward);
}

// ---- searching

// For the numbers, 0 means no limit.
struct ListSearch {
  std::string_view element;
  Direction direction = Direction::forward;
  std::uint64_t matches_max = 0;
  std::uint64_t skipped = 0;  // This many matches do not count.
  std::uint64_t compared_max = 0;
};

// Returns the indexes in the order in which it met them.
std::vector<std::uint64_t> find_in(Call& call, List& list, ListSearch search) {
  const std::uint64_t size = list.size();
  const RankRange range = range_at_end(search.direction, search.compared_max != 0 ? search.compared_max : size, size);
  std::vector<std::uint64_t> found;
  std::uint64_t compared = 0;
  list.walk(
      range, search.direction, search.matches_max != 0 ? Extent::may_stop_early : Extent::whole,
      [&](CollectionMember element) {
        const std::uint64_t index = search.direction == Direction::forward ? compared : size - 1 - compared;
        ++compared;
        if (element.name.size() != search.element.size()) return call.spend();
        if (!call.spend(element.name.size() / sizeof(std::uint64_t))) return false;
        if (element.name != search.element) return true;
        if (!call.affords(found.size() / 4, 0)) return false;  // An index is smaller than a member.
        if (search.skipped == 0) found.push_back(index);
        if (search.skipped > 0) --search.skipped;
        return search.matches_max == 0 || found.size() < search.matches_max;
      },
      Passed::released);
  return found;
}

std::uint64_t size_of_count(std::int64_t count) noexcept {
  return static_cast<std::uint64_t>(count < 0 ? -count : count);
}

// Returns false if it has answered with an error.
bool take_lpos_option(Call& call, Options& options, ListSearch& search, bool& has_count) {
  if (const auto given = options.take_value("rank")) {
    const std::optional<std::int64_t> rank = signed_count_in(call, *given);
    if (rank == 0) {
      call.reply.error(
          "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start "
          "from the end of the list");
    }
    if (!rank || *rank == 0) return false;
    search.direction = *rank < 0 ? Direction::backward : Direction::forward;
    search.skipped = size_of_count(*rank) - 1;
    return true;
  }
  std::optional<std::uint64_t> number;
  if (const auto count = options.take_value("count")) {
    number = count_in(call, *count, "ERR COUNT can't be negative");
    search.matches_max = number.value_or(0);
    has_count = true;
  } else if (const auto length = options.take_value("maxlen")) {
    number = count_in(call, *length, "ERR MAXLEN can't be negative");
    search.compared_max = number.value_or(0);
  } else {
    call.reply.error(syntax_error);
  }
  return number.has_value();
}

void lpos(Call& call) {
  ListSearch search{call.arguments[2], Direction::forward, 1};
  bool has_count = false;
  for (Options options(call.arguments, 3); options.has_more();) {
    if (!take_lpos_option(call, options, search, has_count)) return;
  }
  auto list = list_of(call);
  if (!list) return;
  const std::vector<std::uint64_t> found = find_in(call, *list, search);
  if (has_count) call.reply.array(found.size());
  if (!has_count && found.empty()) call.reply.null();
  for (const std::uint64_t index : found) call.reply.integer(index);
}

// ---- changing the middle

void lset(Call& call) {
  auto list = list_of(call);
  if (!list) return;
  if (list->empty()) return call.reply.error("ERR no such key");
  const std::optional<std::int64_t> given = call.integer(2);
  if (!given || !call.fits(call.arguments[3].size())) return;
  const std::optional<std::uint64_t> index = index_in(*list, *given);
  if (!index) return call.reply.error("ERR index out of range");
  list->replace(*index, call.arguments[3]);
  list->save();
  call.notify(events::list, "lset");
  call.reply.ok();
}

void linsert(Call& call) {
  const bool is_after = is_word(call.arguments[2], "after");
  if (!is_after && !is_word(call.arguments[2], "before")) return call.reply.error(syntax_error);
  auto list = list_of(call);
  if (!list || !call.fits(call.arguments[4].size())) return;
  if (list->empty()) return call.reply.integer(0);
  const std::vector<std::uint64_t> found = find_in(call, *list, {call.arguments[3], Direction::forward, 1});
  if (found.empty()) return call.reply.integer(-1);
  list->insert(found.front() + (is_after ? 1 : 0), call.arguments[4]);
  list->save();
  call.notify(events::list, "linsert");
  call.reply.integer(list->size());
}

// It erases from the right, so that the other indexes stay valid, and neighbours go together.
void lrem(Call& call) {
  const std::optional<std::int64_t> count = signed_count_in(call, call.arguments[2]);
  auto list = count ? list_of(call) : std::nullopt;
  if (!count || !list) return;
  const Direction direction = *count < 0 ? Direction::backward : Direction::forward;
  std::vector<std::uint64_t> found = find_in(call, *list, {call.arguments[3], direction, size_of_count(*count)});
  if (direction == Direction::forward) std::ranges::reverse(found);
  for (std::size_t i = 0; i < found.size();) {
    RankRange run{found[i++], 1};
    for (; i < found.size() && found[i] + 1 == run.first; ++i) run = {found[i], run.count + 1};
    list->erase(run);
    if (!call.spend()) return;
  }
  list->save();
  if (!found.empty()) call.notify(events::list, "lrem");
  call.reply.integer(found.size());
}

void ltrim(Call& call) {
  const auto first = call.integer(2);
  const auto last = first ? call.integer(3) : std::nullopt;
  auto list = last ? list_of(call) : std::nullopt;
  if (!first || !last || !list) return;
  if (list->empty()) return call.reply.ok();
  list->touch();  // As in Redis, a WATCH notices it even if nothing is removed.
  const RankRange kept = range_between(*first, *last, list->size());
  list->erase({kept.first + kept.count, list->size() - kept.first - kept.count});
  list->erase({0, kept.first});
  list->save();
  call.notify(events::list, "ltrim");
  call.reply.ok();
}

// ---- the ends

void notify_push(Call& call, Direction end, std::size_t key = 0) {
  call.notify(events::list, end == Direction::forward ? "lpush" : "rpush", key);
}

void notify_pop(Call& call, Direction end, std::size_t key = 0) {
  call.notify(events::list, end == Direction::forward ? "lpop" : "rpop", key);
}

void push_to(List& list, Direction end, std::string_view element) {
  list.insert(end == Direction::forward ? 0 : list.size(), element);
}

template <Direction end, bool creates>
void push(Call& call) {
  auto list = list_of(call);
  if (!list || !elements_fit(call, call.arguments.subspan(2))) return;
  if (list->empty() && !creates) return call.reply.integer(0);
  for (const std::string_view element : call.arguments.subspan(2)) push_to(*list, end, element);
  list->save();
  notify_push(call, end);
  call.reply.integer(list->size());
}

void pop_many(Call& call, List& list, Direction end, std::uint64_t count, std::size_t key = 0) {
  const RankRange range = range_at_end(end, count, list.size());
  if (!call.expects(range.count)) return;
  reply_elements(call, list, range, end);
  list.erase(range);
  list.save();
  if (range.count > 0) notify_pop(call, end, key);
}

// The list must not be empty.
std::string pop_one(List& list, Direction end) {
  const RankRange range = range_at_end(end, 1, list.size());
  std::string element;
  list.walk(range, end, Extent::whole, [&element](CollectionMember found) {
    element = found.name;
    return false;
  });
  list.erase(range);
  return element;
}

template <Direction end>
void pop(Call& call) {
  if (call.arguments.size() > 3) return call.reply.error(arity_error(in_lower_case(call.arguments[0])));
  const bool has_count = call.arguments.size() == 3;
  const std::optional<std::uint64_t> count = has_count ? count_in(call, call.arguments[2], must_be_positive) : 1;
  auto list = count ? list_of(call) : std::nullopt;
  if (!count || !list) return;
  if (list->empty()) return has_count ? call.reply.null_array() : call.reply.null();
  if (has_count) return pop_many(call, *list, end, *count);
  call.reply.bulk(pop_one(*list, end));
  list->save();
  notify_pop(call, end);
}

void lmpop(Call& call) {
  const std::optional<MultiPop> given = parse_multi_pop(call, "left", "right");
  if (!given) return;
  for (std::size_t i = 0; i < call.key_count(); ++i) {
    auto list = list_of(call, i);
    if (!list) return;
    if (list->empty()) continue;
    call.reply.array(2);
    call.reply.bulk(call.arguments[2 + i]);
    return pop_many(call, *list, given->direction, given->count, i);
  }
  call.reply.null_array();
}

void move_element(Call& call, Direction from, Direction to) {
  auto source = list_of(call, 0);
  if (!source) return;
  if (source->empty()) return call.reply.null();
  std::optional<List> other;
  if (!call.names_one_key_twice()) {
    other = list_of(call, 1);
    if (!other) return;
  }
  const std::string element = pop_one(*source, from);
  push_to(other ? *other : *source, to, element);
  source->save();
  if (other) other->save();
  notify_push(call, to, 1);
  notify_pop(call, from, 0);
  call.reply.bulk(element);
}

std::optional<Direction> end_named(std::string_view word) noexcept {
  if (is_word(word, "left")) return Direction::forward;
  return is_word(word, "right") ? std::optional(Direction::backward) : std::nullopt;
}

void lmove(Call& call) {
  const std::optional<Direction> from = end_named(call.arguments[3]);
  const std::optional<Direction> to = end_named(call.arguments[4]);
  if (!from || !to) return call.reply.error(syntax_error);
  move_element(call, *from, *to);
}

void rpoplpush(Call& call) { move_element(call, Direction::backward, Direction::forward); }

// ---- waiting for an element

template <Direction end>
void blocking_pop(Call& call) {
  if (!read_timeout_in_seconds(call, call.arguments.back())) return;
  pop_or_wait(call, {Shape::list, end, 1}, list_of, [&call](List& list, std::size_t key) {
    call.reply.array(2);
    call.reply.bulk(call.arguments[1 + key]);
    call.reply.bulk(pop_one(list, end));
    list.save();
    notify_pop(call, end, key);
  });
}

void blmpop(Call& call) {
  const std::optional<MultiPop> given = parse_multi_pop(call, "left", "right", 2);
  if (!given || !read_timeout_in_seconds(call, call.arguments[1])) return;
  const BlockingPop wanted{Shape::list, given->direction, given->count};
  pop_or_wait(call, wanted, list_of, [&](List& list, std::size_t key) {
    call.reply.array(2);
    call.reply.bulk(call.arguments[3 + key]);
    pop_many(call, list, wanted.end, wanted.count, key);
  });
}

void move_or_wait(Call& call, Direction from, Direction to) {
  if (!read_timeout_in_seconds(call, call.arguments.back())) return;
  if (is_worth_opening(call, Shape::list, 0)) {
    const auto source = list_of(call);
    if (!source) return;
    if (!source->empty()) {
      if (call.blocking != nullptr && call.blocking->only_looks) return;
      if (call.blocking != nullptr) call.blocking->outcome.taken = {0, source->size() - 1};
      return move_element(call, from, to);
    }
  }
  // Redis has two kinds of nil here: one after a timeout, and one where the command cannot wait.
  call.blocking != nullptr ? call.reply.null_array() : call.reply.null();
  wait_for_keys(call);
}

void blmove(Call& call) {
  const std::optional<Direction> from = end_named(call.arguments[3]);
  const std::optional<Direction> to = end_named(call.arguments[4]);
  if (!from || !to) return call.reply.error(syntax_error);
  move_or_wait(call, *from, *to);
}

void brpoplpush(Call& call) { move_or_wait(call, Direction::backward, Direction::forward); }

constexpr Flags blocking_move_flags = flags::blocks | flags::waits_for_first_key | flags::removes;

constexpr auto list_rows = std::to_array<Command>({
    {.name = "blmove",
     .arity = 6,
     .keys = two_keys(needs::update, needs::edit),
     .on_data = blmove,
     .flags = blocking_move_flags},
    {.name = "blmpop",
     .arity = -5,
     .on_data = blmpop,
     .adjust_keys = keys_of_blocking_multi_pop,
     .flags = blocking_pop_flags},
    {.name = "blpop",
     .arity = -3,
     .keys = keys_before_timeout,
     .on_data = blocking_pop<Direction::forward>,
     .flags = blocking_pop_flags},
    {.name = "brpop",
     .arity = -3,
     .keys = keys_before_timeout,
     .on_data = blocking_pop<Direction::backward>,
     .flags = blocking_pop_flags},
    {.name = "brpoplpush",
     .arity = 4,
     .keys = two_keys(needs::update, needs::edit),
     .on_data = brpoplpush,
     .flags = blocking_move_flags},
    {"lindex", 3, one_key(needs::read), lindex},
    {"linsert", 5, one_key(needs::edit), linsert},
    {"llen", 2, one_key(needs::read), llen},
    {.name = "lmove",
     .arity = 5,
     .keys = two_keys(needs::update, needs::edit),
     .on_data = lmove,
     .flags = flags::removes},
    {.name = "lmpop",
     .arity = -4,
     .on_data = lmpop,
     .adjust_keys = keys_of_multi_pop,
     .flags = flags::writes | flags::pops},
    {.name = "lpop",
     .arity = -2,
     .keys = one_key(needs::update),
     .on_data = pop<Direction::forward>,
     .flags = flags::pops},
    {"lpos", -3, one_key(needs::read), lpos},
    {"lpush", -3, one_key(needs::edit), push<Direction::forward, true>},
    {"lpushx", -3, one_key(needs::edit), push<Direction::forward, false>},
    {"lrange", 4, one_key(needs::read), lrange},
    {.name = "lrem", .arity = 4, .keys = one_key(needs::edit), .on_data = lrem, .flags = flags::removes},
    {"lset", 4, one_key(needs::edit), lset},
    {.name = "ltrim", .arity = 4, .keys = one_key(needs::edit), .on_data = ltrim, .flags = flags::trims},
    {.name = "rpop",
     .arity = -2,
     .keys = one_key(needs::update),
     .on_data = pop<Direction::backward>,
     .flags = flags::pops},
    {.name = "rpoplpush",
     .arity = 3,
     .keys = two_keys(needs::update, needs::edit),
     .on_data = rpoplpush,
     .flags = flags::removes},
    {"rpush", -3, one_key(needs::edit), push<Direction::backward, true>},
    {"rpushx", -3, one_key(needs::edit), push<Direction::backward, false>},
});

}  // namespace

std::span<const Command> list_commands() { return list_rows; }

}  // namespace armazem::resp
